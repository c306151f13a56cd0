/* Writes a new project from the embedded library (lua/vortex/template). The editor gets a copy of the annotations instead of their
 * installed path: the folder then works on every machine that checks it out. */
#include "app/new_command.h"

#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "app/command_line.h"
#include "lab/campaign/report.h"
#include "lab/run/print.h"
#include "script/library.h"

enum {
  EXIT_OK = 0,
  EXIT_FAILED = 1,
  EXIT_WRONG = 2,
};

static const struct option_row rows[] = {
    {.help = "Usage: vortex-lua new NAME\n"
             "\n"
             "Makes the folder NAME, with a small replicated service to begin with:\n"
             "\n"
             "  service.lua   a counter on Raft\n"
             "  workload.lua  its test: what clients ask, and which answers are right\n"
             "  .luarc.json   settings for editors that use the Lua language server\n"
             "  .vortex/      the library's annotations, for completion in the editor\n"
             "\n"
             "Options:"},
    OPTION_HELP("this text"),
    {.help = "\nExit status: 0, 1 if NAME exists or cannot be written, 2 if the command line is wrong."},
    {0},
};
static const struct command_line command_line = {"vortex-lua new --help", rows, .help_column = 16};

static const char settings[] = "{\n"
                               "  \"runtime.version\": \"Lua 5.4\",\n"
                               "  \"workspace.library\": [\".vortex\"]\n"
                               "}\n";

/* Makes the file's folders, too. False with errno. */
static bool write_file(const char *folder, const char *name, struct slice text)
{
  struct buf path = {0};
  buf_printf(&path, "%s/%s%c", folder, name, '\0');
  char *slash = strrchr(path.data, '/');
  *slash = '\0';
  bool good = lab_make_folder(path.data);
  *slash = '/';
  good = good && lab_write_file(path.data, text);
  buf_free(&path);
  return good;
}

/* Into the current folder. False with errno. */
static bool write_project(void)
{
  bool good = write_file(".", ".luarc.json", SLICE(settings));
  for (const struct script_library_file *f = script_library; good && f->module != NULL; f++) {
    const char *path = f->chunk + 1;
    if (strstr(path, "/template/") != NULL) {
      good = write_file(".", strrchr(path, '/') + 1, slice_of(f->source, f->len));
    } else if (strstr(path, "/lab/") == NULL && strstr(path, "/cluster") == NULL && strstr(path, "/workload/") == NULL) {
      good = write_file(".vortex", path, slice_of(f->source, f->len));
    }
  }
  struct stat folder; /* has the permissions of a program, less the user's umask */
  return good && stat(".", &folder) == 0 && chmod("service.lua", folder.st_mode & 0777) == 0;
}

int app_new(int argc, char **argv)
{
  int rest;
  enum options_result parsed = command_line_parse(&command_line, NULL, argc, argv, &rest);
  if (parsed != OPTIONS_RUN) {
    return parsed == OPTIONS_DONE ? EXIT_OK : EXIT_WRONG;
  }
  const char *name = argv[rest];
  if (argc - rest != 1 || name[0] == '\0') {
    lab_print(stderr, "vortex-lua: new: one name expected (%s shows how)", command_line.help_command);
    return EXIT_WRONG;
  }
  if (mkdir(name, 0777) != 0 || chdir(name) != 0 || !write_project()) {
    lab_print(stderr, "vortex-lua: new: %s: %s", name, errno == EEXIST ? "it exists; choose another name" : strerror(errno));
    return EXIT_FAILED;
  }
  struct buf text = {0};
  buf_append_str(&text, "Wrote service.lua, its test workload.lua, and the editor's settings. To test it under faults:\ncd ");
  lab_quote(name, &text);
  buf_append_str(&text, " && vortex-lua test --nemesis kill,partition --seeds 20 service.lua\n");
  lab_print_text(stdout, buf_slice(&text));
  buf_free(&text);
  return EXIT_OK;
}
