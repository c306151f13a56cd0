/* `vortex-lua cluster`: sends each command as a request to a member, which creates the whole answer (lua/vortex/cluster.lua). */
#include "app/cluster_command.h"

#include <stdio.h>
#include <string.h>

#include "app/backup.h"
#include "app/call_command.h"
#include "app/options.h"
#include "base/buf.h"
#include "cluster/membership.h"
#include "lab/run/print.h"
#include "json/iter.h"

enum {
  EXIT_OK = 0,
  EXIT_REFUSED = 1,
  EXIT_WRONG = 2,
};

static const char help_command[] = "vortex-lua cluster --help";
static const struct option_row rows[] = {
    {.help = "Usage: vortex-lua cluster [options] status HOST:PORT[,HOST:PORT...]\n"
             "       vortex-lua cluster add HOST:PORT ID=HOST:PORT\n"
             "       vortex-lua cluster remove HOST:PORT ID\n"
             "       vortex-lua cluster transfer HOST:PORT [ID]\n"
             "       vortex-lua cluster snapshot HOST:PORT\n"
             "       vortex-lua cluster backup HOST:PORT FILE\n"
             "       vortex-lua cluster accept HOST:PORT ID\n"
             "\n"
             "Looks at and changes a cluster that `vortex-lua serve` runs. The first HOST:PORT is where a\n"
             "member listens for clients (--client), on this machine; of several, the first that can answer\n"
             "is asked.\n"
             "\n"
             "  status    members, Raft groups, who leads them, how far everybody is\n"
             "  add       another address for a member; or a new one, which then enters from its own machine:\n"
             "            vortex-lua serve --join\n"
             "  remove    removes a member from the Raft groups, then from the cluster; its process exits. If the\n"
             "            script sets a group's voters, the member stays (leaving) until the script removes it there\n"
             "  transfer  makes that member, or the one that is furthest, lead what the asked one leads;\n"
             "            if that is nothing, says who leads\n"
             "  snapshot  has the asked member take a snapshot of each of its Raft groups now, and waits until\n"
             "            they are durable: the next start is quick, and the log short\n"
             "  backup    writes the state of all Raft groups to FILE: vortex-lua serve --restore\n"
             "            begins a new cluster with it\n"
             "  accept    for a member that is refused after copies of its folder were started: the asked member\n"
             "            forgets them, and takes the next process that comes with that folder. Each member that\n"
             "            refuses it has to be asked, by itself; no majority is needed. DANGER: only the newest\n"
             "            folder may come back. An old one has forgotten votes, and answered writes can be lost\n"
             "\n"
             "Options, before the command:\n"
             "  --tls-cert FILE, --tls-key FILE, --tls-ca FILE  as for vortex-lua call, if the cluster has TLS\n"
             "\n"
             "Exit status: 0, 1 if it was refused, 2 if the command line was wrong."},
    {"--tls-cert", "FILE", option_text, .offset = offsetof(struct tls_files, cert)},
    {"--tls-key", "FILE", option_text, .offset = offsetof(struct tls_files, key)},
    {"--tls-ca", "FILE", option_text, .offset = offsetof(struct tls_files, ca)},
    OPTION_HELP(NULL),
    OPTION_VERSION(NULL),
    {0},
};

static const struct command_line command_line = {help_command, .rows = rows};

/* A request, and the field of its reply to print. */
struct member_request {
  struct buf request;
  const char *printed; /* NULL = nothing */
  bool is_long;        /* it may take much work: app_request_long() */
};

static bool complain(const char *what, const char *text)
{
  lab_print(stderr, "vortex-lua: cluster: %s: \"%s\" (%s shows how)", what, text, help_command);
  return false;
}

static bool take_id(struct member_request *o, const char *type, const char *id)
{
  if (!membership_valid_id(id)) {
    return complain("a member's id expected", id);
  }
  buf_printf(&o->request, "{\"type\":\"%s\",\"id\":\"%s\"}", type, id);
  return true;
}

/* Creates a request to add a member, from "n1=host:port". */
static bool take_member(struct member_request *o, const char *text)
{
  char id[MEMBERSHIP_ID_MAX + 1];
  struct address address;
  const char *why = "ID=HOST:PORT expected";
  const char *equals = strchr(text, '=');
  if (equals == NULL || (size_t)(equals - text) > MEMBERSHIP_ID_MAX || !address_parse(equals + 1, &address, &why)) {
    return complain(why, text);
  }
  memcpy(id, text, (size_t)(equals - text));
  id[equals - text] = '\0';
  if (!membership_valid_id(id)) {
    return complain("a member's id expected", id);
  }
  buf_printf(&o->request, "{\"type\":\"vortex.cluster.add\",\"id\":\"%s\",\"address\":\"", id);
  address_write(&address, &o->request);
  buf_append_str(&o->request, "\"}");
  return true;
}

/* `argument`: NULL = none. */
static bool make_member_request(struct member_request *o, const char *command, const char *argument)
{
  if (strcmp(command, "status") == 0 && argument == NULL) {
    buf_append_str(&o->request, "{\"type\":\"vortex.cluster.describe\"}");
    o->printed = "text";
    return true;
  }
  if (strcmp(command, "snapshot") == 0 && argument == NULL) {
    buf_append_str(&o->request, "{\"type\":\"vortex.cluster.snapshot\"}");
    o->is_long = true;
    return true;
  }
  if (strcmp(command, "transfer") == 0 && argument == NULL) {
    buf_append_str(&o->request, "{\"type\":\"vortex.cluster.transfer\"}");
    return true;
  }
  if (strcmp(command, "transfer") == 0) {
    return take_id(o, "vortex.cluster.transfer", argument);
  }
  if (strcmp(command, "remove") == 0 && argument != NULL) {
    return take_id(o, "vortex.cluster.remove", argument);
  }
  if (strcmp(command, "accept") == 0 && argument != NULL) {
    o->printed = "text";
    return take_id(o, "vortex.cluster.accept", argument);
  }
  if (strcmp(command, "add") == 0 && argument != NULL) {
    return take_member(o, argument);
  }
  return complain("no such command, or not with these words", command);
}

static bool ask(const struct member_request *o, const char *members, const struct tls_files *tls, struct buf *reply)
{
  struct buf who = {0};
  bool good = o->is_long ? app_request_long(members, tls, o->request.data, reply, &who) : app_request(members, tls, o->request.data, reply);
  buf_free(&who);
  return good;
}

static void print_member(struct slice reply, const char *name)
{
  struct buf text = {0};
  if (json_value_string(json_member(reply, slice_of(name, strlen(name))), &text)) {
    lab_print_text(stdout, buf_slice(&text));
  }
  buf_free(&text);
}

int app_cluster(int argc, char **argv)
{
  struct member_request o = {0};
  struct buf reply = {0};
  struct tls_files tls = {0};
  int status = EXIT_WRONG;
  int rest;
  enum options_result parsed = command_line_parse(&command_line, &tls, argc, argv, &rest);
  if (parsed != OPTIONS_RUN) {
    return parsed == OPTIONS_DONE ? EXIT_OK : EXIT_WRONG;
  }
  if (!options_tls_complete(&tls)) {
    return EXIT_WRONG;
  }
  if (argc - rest < 2 || argc - rest > 3) {
    lab_print(stderr, "vortex-lua: cluster: a command and HOST:PORT expected (%s shows how)", help_command);
  } else if (strcmp(argv[rest], "backup") == 0 && argc - rest == 3) {
    status = backup_fetch(argv[rest + 1], &tls, argv[rest + 2]) ? EXIT_OK : EXIT_REFUSED;
  } else if (make_member_request(&o, argv[rest], argc - rest == 3 ? argv[rest + 2] : NULL)) {
    buf_append_char(&o.request, '\0');
    status = ask(&o, argv[rest + 1], &tls, &reply) ? EXIT_OK : EXIT_REFUSED;
    if (status == EXIT_REFUSED) {
      lab_print(stderr, "vortex-lua: cluster: %.*s", (int)reply.len, reply.data != NULL ? reply.data : "");
    } else if (o.printed != NULL) {
      print_member(buf_slice(&reply), o.printed);
    }
  }
  buf_free(&o.request);
  buf_free(&reply);
  return status;
}
