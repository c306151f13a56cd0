# Types a line and Tab into a shell on a terminal, and prints the arguments that come of it: zsh press_tab.zsh SHELL FOLDER LINE...
# FOLDER has the files for completion. The vortex-lua on the path prints "got: ARGUMENTS;".
zmodload zsh/zpty
export TERM=dumb
case $1 in
  bash) zpty shell bash --norc -i; setup="source ${(q)2}/vortex-lua" ;;
  zsh) zpty shell zsh -fi; setup="fpath=(${(q)2} \$fpath); autoload compinit; compinit -uD" ;;
  fish) zpty shell fish --no-config -i; setup="source ${(q)2}/vortex-lua.fish" ;;
esac
zpty -w shell "$setup; vortex-lua"
zpty -r shell screen '*got: *;*'
for line in $@[3,-1]; do
  zpty -w shell "vortex-lua $line"$'\t'
  zpty -r shell screen '*got: *;*'
  print -r -- ${${${screen##*got: }%%;*}%/}
done
zpty -d shell
