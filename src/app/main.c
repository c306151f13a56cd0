/* Runs the command that the first argument names. Any other first word is a script; a script with the name of a command needs a path:
 * ./test. */
#include <string.h>
#include <sys/stat.h>

#include "app/call_command.h"
#include "app/check_command.h"
#include "app/cluster_command.h"
#include "app/log_command.h"
#include "app/new_command.h"
#include "app/options.h"
#include "app/run.h"
#include "app/serve_command.h"
#include "app/test_command.h"

int main(int argc, char **argv)
{
  if (argc > 1 && strcmp(argv[1], "test") == 0) {
    return app_test(argc, argv);
  }
  if (argc > 1 && strcmp(argv[1], "check") == 0) {
    return app_check(argc - 1, argv + 1);
  }
  if (argc > 1 && strcmp(argv[1], "serve") == 0) {
    return app_serve(argc - 1, argv + 1);
  }
  if (argc > 1 && strcmp(argv[1], "cluster") == 0) {
    return app_cluster(argc - 1, argv + 1);
  }
  if (argc > 1 && strcmp(argv[1], "call") == 0) {
    return app_call(argc - 1, argv + 1);
  }
  if (argc > 1 && strcmp(argv[1], "log") == 0) {
    return app_log(argc - 1, argv + 1);
  }
  struct stat script; /* command lines that run a script named "new" keep working */
  if (argc > 1 && strcmp(argv[1], "new") == 0 && (stat("new", &script) != 0 || !S_ISREG(script.st_mode))) {
    return app_new(argc - 1, argv + 1);
  }
  struct options o;
  switch (options_parse(&o, argc, argv)) {
  case OPTIONS_RUN:
    return app_run(&o, NULL);
  case OPTIONS_DONE:
    return 0;
  default:
    return 1;
  }
}
