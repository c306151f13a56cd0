/* confine container|no-ptrace COMMAND...: runs a command as an ordinary user under a filter of system calls. "container" forbids what
 * Docker's default profile forbids, or did in older versions, among the calls that a tracer might use. */
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#define NOBODY         65534
#define FORBID(number) BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, number, 0, 1), BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM)

int main(int argc, char **argv)
{
  struct sock_filter code[] = {
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, 0),
      FORBID(argc > 1 && strcmp(argv[1], "no-ptrace") == 0 ? SYS_ptrace : SYS_kcmp),
      FORBID(SYS_pidfd_getfd),
      FORBID(SYS_process_vm_readv),
      FORBID(SYS_process_vm_writev),
      FORBID(SYS_personality),
      FORBID(SYS_unshare),
      FORBID(SYS_perf_event_open),
      FORBID(SYS_close_range),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
  };
  struct sock_fprog program = {sizeof code / sizeof *code, code};
  if (argc > 2 && (getuid() != 0 || (setgid(NOBODY) == 0 && setuid(NOBODY) == 0)) && prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 &&
      prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program) == 0) {
    execv(argv[2], argv + 2);
  }
  perror("confine");
  return 127;
}
