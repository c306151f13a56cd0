/* `vortex-lua cluster`: sends each command as a request to a member, which creates the whole answer (lua/vortex/cluster.lua). */
#include "app/cluster_command.h"

#include <stdio.h>
#include <string.h>
#include <uv.h>

#include "app/backup.h"
#include "app/call_command.h"
#include "app/options.h"
#include "app/script_request.h"
#include "base/buf.h"
#include "cluster/membership.h"
#include "lab/run/print.h"
#include "json/iter.h"

enum {
  EXIT_OK = 0,
  EXIT_REFUSED = 1,
  EXIT_WRONG = 2,
};

#define WAIT_NS UINT64_C(60000000000) /* for a change of members */
#define POLL_MS 50

struct cluster_options {
  struct tls_files tls;
  uint64_t timeout_ns;
  bool no_wait;
  bool previous;
  bool is_quiet;
};

#define AT(field) offsetof(struct cluster_options, field)

static const char help_command[] = "vortex-lua cluster --help";
static const struct option_row rows[] = {
    {.help = "Usage: vortex-lua cluster [options] status HOST:PORT[,HOST:PORT...]\n"
             "       vortex-lua cluster add HOST:PORT ID=HOST:PORT\n"
             "       vortex-lua cluster remove HOST:PORT ID\n"
             "       vortex-lua cluster transfer HOST:PORT [ID]\n"
             "       vortex-lua cluster script HOST:PORT FILE|--previous\n"
             "       vortex-lua cluster snapshot HOST:PORT\n"
             "       vortex-lua cluster backup HOST:PORT FILE\n"
             "       vortex-lua cluster accept HOST:PORT ID\n"
             "\n"
             "Looks at and changes a cluster that `vortex-lua serve` runs. The first HOST:PORT is where a\n"
             "member listens for clients (--client), on this machine; of several, the first that can answer\n"
             "is asked.\n"
             "\n"
             "  status    members, Raft groups, who leads them, how far everybody is, the script\n"
             "  add       another address for a member; or a new one, which then enters from its own machine:\n"
             "            vortex-lua serve --join\n"
             "  remove    removes a member from the Raft groups, then from the cluster; its process exits. If the\n"
             "            script sets a group's voters, the member stays (leaving) until the script removes it there\n"
             "  transfer  makes ID the leader of all groups in which it votes, through any member. Without ID, the\n"
             "            asked member gives up what it leads; if that is nothing, it says who leads\n"
             "  script    gives FILE and its modules to all members, which go on with it and keep their state. If it\n"
             "            does not load on a member, or its `migrate` raises, it is refused, and nothing changes\n"
             "  snapshot  has the asked member take a snapshot of each of its Raft groups now, and waits until\n"
             "            they are durable: the next start is quick, and the log short\n"
             "  backup    writes the state of all Raft groups to FILE, a pipe, or stdout (-):\n"
             "            vortex-lua serve --restore begins a new cluster with it\n"
             "  accept    for a member that is refused after copies of its folder were started: the asked member\n"
             "            forgets them, and takes the next process that comes with that folder. Each member that\n"
             "            refuses it has to be asked, by itself; no majority is needed. DANGER: only the newest\n"
             "            folder may come back. An old one has forgotten votes, and answered writes can be lost\n"
             "\n"
             "add and remove print their progress and the next step. They wait until the change is done, or needs you.\n"
             "\n"
             "Options:"},
    {"--no-wait", NULL, option_flag, AT(no_wait), .added = true, .help = "add and remove return as soon as the change is accepted"},
    {"--timeout", "SECONDS", option_positive_seconds, AT(timeout_ns), .added = true,
     .help = "how long they wait; the change goes on afterwards (default: 60)"},
    {"--previous", NULL, option_flag, AT(previous), .added = true, .help = "script goes back to the one before the active one"},
    {.help = "  --tls-cert FILE, --tls-key FILE, --tls-ca FILE, --tls-name NAME  as for vortex-lua call\n"
             "\n"
             "Exit status: 0, 1 if it was refused or is not done in time, 2 if the command line was wrong."},
    {"--tls-cert", "FILE", option_text, .offset = AT(tls.cert)},
    {"--tls-key", "FILE", option_text, .offset = AT(tls.key)},
    {"--tls-ca", "FILE", option_text, .offset = AT(tls.ca)},
    {"--tls-name", "NAME", option_text, .offset = AT(tls.name), .added = true},
    OPTION_HELP(NULL),
    OPTION_VERSION(NULL),
    {0},
};

static const struct command_line command_line = {help_command, rows, .help_column = 21};

/* A request. The `text` of its reply is printed. */
struct member_request {
  struct buf request;
  bool is_long; /* it may take much work: app_request_long() */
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
static bool make_member_request(struct member_request *o, const char *command, const char *argument, bool previous)
{
  if (strcmp(command, "script") == 0 && (argument == NULL) == previous) {
    o->is_long = true;
    buf_append_str(&o->request, previous ? "{\"type\":\"vortex.cluster.script\",\"previous\":true}" : "");
    return previous || script_request_write(argument, &o->request);
  }
  if (strcmp(command, "status") == 0 && argument == NULL) {
    buf_append_str(&o->request, "{\"type\":\"vortex.cluster.describe\"}");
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

static void print_text(struct slice reply)
{
  struct buf text = {0};
  if (json_value_string(json_member(reply, SLICE("text")), &text)) {
    lab_print_text(stdout, buf_slice(&text));
    fflush(stdout);
  }
  buf_free(&text);
}

/* Asks for the progress of "add" or "remove" until nothing is left to wait for, and prints each new state. `member` begins with the id. */
static bool await_change(const struct cluster_options *o, const char *members, const char *change, const char *member)
{
  struct buf request = {0};
  struct buf reply = {0};
  struct buf shown = {0};
  uint64_t deadline_ns = uv_hrtime() + o->timeout_ns;
  bool done = false;
  buf_printf(&request, "{\"type\":\"vortex.cluster.progress\",\"change\":\"%s\",\"id\":\"%.*s\"}%c", change, (int)strcspn(member, "="),
             member, '\0');
  do {
    buf_clear(&reply);
    bool answered = app_request(members, &o->tls, request.data, &reply);
    if (answered && !o->is_quiet && !slice_equal(buf_slice(&reply), buf_slice(&shown))) {
      print_text(buf_slice(&reply));
      buf_clear(&shown);
      buf_append_slice(&shown, buf_slice(&reply));
    }
    done = answered && !slice_equal(json_member(buf_slice(&reply), SLICE("done")), SLICE("false"));
    if (slice_equal(json_member(buf_slice(&reply), SLICE("code")), SLICE("10"))) {
      lab_print(stderr, "vortex-lua: the change is accepted. This member's version reports no progress: see vortex-lua cluster status");
      done = true;
    }
    uv_sleep(done ? 0 : POLL_MS);
  } while (!done && uv_hrtime() < deadline_ns);
  if (!done) {
    lab_print(stderr, "vortex-lua: cluster: the change is accepted, but not done in time. It goes on: see vortex-lua cluster status");
  }
  buf_free(&request);
  buf_free(&reply);
  buf_free(&shown);
  return done;
}

/* Returns the exit status. `argument`: NULL = none. */
static int run(const struct cluster_options *o, const char *command, const char *members, const char *argument)
{
  struct member_request request = {0};
  struct buf reply = {0};
  int status = EXIT_WRONG;
  if (make_member_request(&request, command, argument, o->previous)) {
    buf_append_char(&request.request, '\0');
    status = ask(&request, members, &o->tls, &reply) ? EXIT_OK : EXIT_REFUSED;
  }
  if (status == EXIT_REFUSED) {
    lab_print(stderr, "vortex-lua: cluster: %.*s", (int)reply.len, reply.data != NULL ? reply.data : "");
  } else if (status == EXIT_OK) {
    print_text(buf_slice(&reply));
    bool waits = !o->no_wait && argument != NULL && (strcmp(command, "add") == 0 || strcmp(command, "remove") == 0);
    status = !waits || await_change(o, members, command, argument) ? EXIT_OK : EXIT_REFUSED;
  }
  buf_free(&request.request);
  buf_free(&reply);
  return status;
}

bool app_cluster_remove(const char *members, const struct tls_files *tls, const char *id)
{
  return run(&(struct cluster_options){.tls = *tls, .timeout_ns = WAIT_NS, .is_quiet = true}, "remove", members, id) == EXIT_OK;
}

int app_cluster(int argc, char **argv)
{
  struct cluster_options o = {.timeout_ns = WAIT_NS};
  const char *words[4] = {0};
  size_t count = 0;
  /* Options may stand between the words. The third word is an id or a file, which may begin with one dash. */
  for (int rest = 1; count < 4; argc -= rest, argv += rest, rest = 1) {
    if (count != 2 || (argc > 1 && strncmp(argv[1], "--", 2) == 0)) {
      enum options_result parsed = command_line_parse(&command_line, &o, argc, argv, &rest);
      if (parsed != OPTIONS_RUN) {
        return parsed == OPTIONS_DONE ? EXIT_OK : EXIT_WRONG;
      }
    }
    if (rest >= argc) {
      break;
    }
    words[count++] = argv[rest];
  }
  if (!options_tls_complete(&o.tls)) {
    return EXIT_WRONG;
  }
  if (count < 2 || count > 3) {
    lab_print(stderr, "vortex-lua: cluster: a command and HOST:PORT expected (%s shows how)", help_command);
    return EXIT_WRONG;
  }
  if (o.previous && strcmp(words[0], "script") != 0) {
    complain("--previous is for the command script, not for", words[0]);
    return EXIT_WRONG;
  }
  if (strcmp(words[0], "backup") == 0 && count == 3) {
    return backup_fetch(words[1], &o.tls, words[2]) ? EXIT_OK : EXIT_REFUSED;
  }
  return run(&o, words[0], words[1], words[2]);
}
