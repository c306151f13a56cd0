/* The command line of `vortex-lua [options] SCRIPT [ARGS…]`. */
#ifndef VORTEX_APP_OPTIONS_H
#define VORTEX_APP_OPTIONS_H

#include "app/command_line.h"
#include "cluster/tls.h"
#include "node/node.h"

#define OPTIONS_LINE_MAX (1u << 30) /* bytes */

struct options {
  enum log_level log_level;
  bool log_json;
  const char *check; /* workload; "" = infer it; NULL = no check */
  uint64_t rpc_timeout_ns;
  uint64_t late_reply_ns;
  unsigned line_max_bytes;
  const char *data;               /* folder for Raft's log; NULL = in the temporary directory, while the parent process runs */
  bool no_disk;                   /* keep Raft's log in memory only */
  const char *library;            /* folder searched before the embedded library, or NULL */
  const struct node_skips *skips; /* log entries to skip; NULL = the command has no such option */
  const char *script;
  char stdin_copy[32];     /* its path, if it is "-" */
  const char *const *argv; /* the script's arguments; borrowed from main's */
  int argc;
};

/* Sets the defaults. */
void options_init(struct options *o);

/* Parse function for an enum log_level. */
bool options_log_level(const struct option_row *row, const char *text, void *field);

/* Parses the script and its arguments: the words after the options. False: the script is missing, and a message is on stderr. */
bool options_parse_script(struct options *o, int argc, char **argv, const char *help_command);

/* Both ends of a connection need a certificate (cluster/tls.h), so the three files of TLS come together. False: one is missing, and a
 * message is on stderr. */
bool options_tls_complete(const struct tls_files *files);

enum options_result options_parse(struct options *o, int argc, char **argv);

#endif
