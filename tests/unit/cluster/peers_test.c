/* A member that speaks with made-up ones over plain sockets: who is let in, whose connection counts, and who may speak over which. */
#include "net.h"

#include <ftw.h>

#include "cluster/frame.h"
#include "cluster/listener.h"
#include "cluster/peers.h"

struct world {
  uv_loop_t loop;
  struct stream_hub hub;
  struct host_log log;
  struct identity identity;
  struct peers *peers;
  struct sockaddr_in at;
  struct sockaddr_in n2_at; /* where n2 listens */
  int n2_listener;
  int lines;
  uint64_t version; /* of the members that were passed on last */
};

static char folder[] = "/tmp/vortex-peers-test-XXXXXX";

static int remove_one(const char *path, const struct stat *st, int flag, struct FTW *ftw)
{
  (void)st;
  (void)flag;
  (void)ftw;
  return remove(path);
}

static void on_line(void *arg, const char *from, struct slice line)
{
  struct world *w = arg;
  assert_string_equal(from, "n2");
  assert_true(slice_equal(line, SLICE("{}")));
  w->lines++;
}

static void on_members(void *arg, const struct hello *h, bool met)
{
  struct world *w = arg;
  struct membership members = {.version = h->version};
  (void)met;
  assert_true(membership_read_members(&members, h->members));
  for (size_t i = 0; i < members.count; i++) {
    if (strcmp(members.members[i].id, "n1") != 0) {
      peers_set(w->peers, members.members[i].id, &members.members[i].address);
    }
  }
  peers_set_membership(w->peers, &members);
  membership_free(&members);
  w->version = h->version;
}

static uint64_t draw(void *arg)
{
  (void)arg;
  return 4;
}

static int set_up(void **state)
{
  struct world *w = calloc(1, sizeof *w);
  struct buf why = {0};
  struct address address = {.host = "127.0.0.1"};
  *state = w;
  strcpy(folder + strlen(folder) - 6, "XXXXXX");
  if (mkdtemp(folder) == NULL || identity_open(&w->identity, folder, "n1", "c", 42, &why) != 0) {
    return -1;
  }
  host_log_init(&w->log, STDERR_FILENO, LOG_ERROR, false);
  uv_loop_init(&w->loop);
  w->hub.loop = &w->loop;
  w->peers = peers_new(&(struct peers_config){.hub = &w->hub,
                                              .log = &w->log,
                                              .identity = &w->identity,
                                              .script = "s",
                                              .line_max_bytes = 1u << 20,
                                              .random = draw,
                                              .members = on_members,
                                              .line = on_line,
                                              .arg = w},
                       net_listen(&w->at));
  w->n2_listener = net_listen(&w->n2_at);
  snprintf(address.port, sizeof address.port, "%u", ntohs(w->n2_at.sin_port));
  peers_set(w->peers, "n2", &address);
  return 0;
}

static int tear_down(void **state)
{
  struct world *w = *state;
  peers_close(w->peers);
  uv_run(&w->loop, UV_RUN_DEFAULT);
  peers_free(w->peers);
  stream_hub_free(&w->hub);
  identity_close(&w->identity);
  close(w->n2_listener);
  int error = uv_loop_close(&w->loop);
  free(w);
  return error != 0 ? error : nftw(folder, remove_one, 16, FTW_DEPTH | FTW_PHYS);
}

static void run(struct world *w, int ms)
{
  net_run(&w->loop, &w->hub, NULL, NULL, ms);
}

static void await_lines(struct world *w, int count)
{
  for (uint64_t give_up = now_ms() + PATIENCE_MS; w->lines < count && now_ms() < give_up;) {
    run(w, 1);
  }
  assert_int_equal(w->lines, count);
}

static void say_hello(int fd, const struct hello *h)
{
  struct buf line = {0};
  struct buf out = {0};
  hello_write(&line, h);
  buf_append_str(&out, FRAME_PREFACE);
  frame_write(&out, buf_slice(&line));
  write_all(fd, out.data, out.len);
  buf_free(&line);
  buf_free(&out);
}

/* Says what n2 would. */
static void greet(int fd, uint64_t incarnation, const char *script)
{
  struct hello h = {.cluster = "c", .from = "n2", .to = "n1", .incarnation = incarnation, .start = 1};
  strcpy(h.script, script);
  say_hello(fd, &h);
}

static void say_line(int fd)
{
  struct buf out = {0};
  frame_write(&out, SLICE("{}\n"));
  write_all(fd, out.data, out.len);
  buf_free(&out);
}

/* Runs until the other end is closed; returns what it got before that, as text. */
static char *await_end(struct world *w, int fd, struct buf *got)
{
  bool ended = false;
  for (uint64_t give_up = now_ms() + PATIENCE_MS; !ended && now_ms() < give_up;) {
    run(w, 5);
    net_take(fd, got, &ended);
  }
  assert_true(ended);
  for (size_t i = 0; i < got->len; i++) { /* lengths and checksums are no text */
    got->data[i] = got->data[i] == '\0' ? '.' : got->data[i];
  }
  buf_append_char(got, '\0');
  return got->data;
}

/* Runs until the other end has got this at its end. */
static void await_text(struct world *w, int fd, struct buf *got, const char *text)
{
  size_t len = strlen(text);
  bool ended = false;
  uint64_t give_up = now_ms() + PATIENCE_MS;
  while (got->len < len || memcmp(got->data + got->len - len, text, len) != 0) {
    run(w, 1);
    net_take(fd, got, &ended);
    assert_false(ended);
    assert_true(now_ms() < give_up);
  }
}

TEST_IN(set_up, tear_down, test_the_newest_connection_counts)
{
  struct world *w = *state;
  struct buf got = {0};
  int old = net_connect(&w->at);
  greet(old, 1, "s");
  say_line(old);
  await_lines(w, 1);
  int new = net_connect(&w->at);
  greet(new, 1, "s");
  await_end(w, old, &got);
  say_line(new);
  await_lines(w, 2);
  assert_int_equal(peers_rejected(w->peers), 0);
  buf_free(&got);
  close(old);
  close(new);
}

#define FIRST (5 * MEMBERSHIP_CHANGES_MAX) /* where the versions of the members begin */

/* What n2 would say if it knew of a change. */
static struct hello news(void)
{
  return (struct hello){.cluster = "c",
                        .from = "n2",
                        .to = "n1",
                        .script = "s",
                        .incarnation = 1,
                        .start = 1,
                        .folder = 1,
                        .version = FIRST + 3,
                        .members = SLICE("{\"n1\":\"127.0.0.1:1\",\"n2\":\"127.0.0.1:2\",\"n9\":\"127.0.0.1:3\"}")};
}

/* Says that, and returns the answer of a connection that is closed. */
static char *be_refused(struct world *w, const struct hello *h, struct buf *got)
{
  int fd = net_connect(&w->at);
  buf_clear(got);
  say_hello(fd, h);
  char *answer = await_end(w, fd, got);
  close(fd);
  return answer;
}

/* One that was away may know neither who leads now nor where: a member that it meets tells it, or is told. */
TEST_IN(set_up, tear_down, test_members_are_passed_on)
{
  struct world *w = *state;
  struct buf got = {0};
  struct hello h = news();
  peers_set_membership(w->peers, &(struct membership){.version = FIRST + 2});
  int fd = net_connect(&w->at);
  say_hello(fd, &h);
  await_text(w, fd, &got, ",\"n9\":\"127.0.0.1:3\"}}\n");
  assert_int_equal(w->version, FIRST + 3);
  buf_free(&got);
  close(fd);
}

/* Each is wrong in one way. Nothing of it counts, and the answer is the reason alone. */
TEST_IN(set_up, tear_down, test_nothing_counts_unless_all_is_right)
{
  struct world *w = *state;
  struct buf got = {0};
  struct hello wrong[6];
  for (int i = 0; i < 6; i++) {
    wrong[i] = news();
  }
  strcpy(wrong[0].cluster, "another");
  strcpy(wrong[1].to, "n7");
  strcpy(wrong[2].script, "another");
  strcpy(wrong[3].from, "n8"); /* a stranger that is not in its own list */
  wrong[4].folder = 2;
  wrong[5].start = 2;
  struct hello before = news();
  before.version = 0;
  peers_set_membership(w->peers, &(struct membership){.version = FIRST + 2});
  assert_null(identity_admit(&w->identity, &before));
  for (int i = 0; i < 6; i++) {
    const char *answer = be_refused(w, &wrong[i], &got);
    assert_non_null(strstr(answer,
                           "{\"hello\":{\"cluster\":\"-\",\"from\":\"-\",\"to\":\"\",\"incarnation\":1,\"start\":1,\"script\":\"\"},"
                           "\"error\":\""));
    assert_int_equal(w->version, 0);
  }
  assert_int_equal(peers_rejected(w->peers), 6);
  assert_null(identity_admit(&w->identity, &before));
  buf_free(&got);
}

/* It is to end, and would not hear of it otherwise. Whoever only says its name hears nothing. */
TEST_IN(set_up, tear_down, test_who_was_a_member_hears_who_is)
{
  struct world *w = *state;
  struct buf got = {0};
  struct hello h = news();
  h.version = 0;
  assert_null(identity_admit(&w->identity, &h));
  peers_remove(w->peers, "n2");
  peers_set_membership(w->peers, &(struct membership){.version = FIRST + 2});
  assert_non_null(strstr(be_refused(w, &h, &got), "\"members\":{},\"error\":\"it is no member of this cluster\""));
  h.folder = 2;
  const char *answer = be_refused(w, &h, &got);
  assert_non_null(strstr(answer, "\"error\":\"it is no member of this cluster\""));
  assert_null(strstr(answer, "members\":"));
  buf_free(&got);
}

/* n9 came while n1 was away, and n1 can reach nobody that it knows. A cluster may need them both. */
TEST_IN(set_up, tear_down, test_who_is_cut_off_believes_a_new_member)
{
  struct world *w = *state;
  struct buf got = {0};
  struct hello h = news();
  strcpy(h.from, "n9");
  peers_set_membership(w->peers, &(struct membership){.version = 6 * MEMBERSHIP_CHANGES_MAX}); /* as a stranger would guess */
  be_refused(w, &h, &got);
  assert_int_equal(w->version, 0);
  peers_set_membership(w->peers, &(struct membership){.version = FIRST + 2});
  int fd = net_connect(&w->at);
  buf_clear(&got);
  say_hello(fd, &h);
  await_text(w, fd, &got, ",\"n9\":\"127.0.0.1:3\"}}\n");
  assert_int_equal(w->version, FIRST + 3);
  buf_free(&got);
  close(fd);
}

/* Takes the connection that n1 makes to n2. */
static int be_dialled(struct world *w)
{
  int fd = -1;
  for (uint64_t give_up = now_ms() + PATIENCE_MS; fd < 0 && now_ms() < give_up;) {
    run(w, 5);
    fd = accept(w->n2_listener, NULL, NULL);
  }
  assert_true(fd >= 0);
  return fd;
}

/* … and answers it. */
static int answer_as_n2(struct world *w, uint64_t start)
{
  struct hello h = news();
  struct buf got = {0};
  int fd = be_dialled(w);
  h.version = 0;
  h.start = start;
  say_hello(fd, &h);
  await_text(w, fd, &got, "}\n"); /* its hello */
  assert_true(peers_send(w->peers, SLICE("n2"), SLICE("{\"a\":1}\n")));
  await_text(w, fd, &got, "{\"a\":1}\n");
  buf_free(&got);
  return fd;
}

/* … and as long as it hears from those that it knows, it believes them. They may be about to tell it of n9, whose hello waits for that. */
TEST_IN(set_up, tear_down, test_a_new_member_waits_until_the_others_tell_of_it)
{
  struct world *w = *state;
  struct buf got = {0};
  struct hello h = news();
  peers_set_membership(w->peers, &(struct membership){.version = FIRST + 2});
  int n2 = answer_as_n2(w, 1);
  strcpy(h.from, "n9");
  assert_non_null(strstr(be_refused(w, &h, &got), "it is no member of this cluster"));
  assert_int_equal(w->version, 0);
  int n9 = net_connect(&w->at);
  say_hello(n9, &h);
  run(w, 2 * PEERS_LOOK_MS);
  peers_set(w->peers, "n9", &(struct address){.host = "127.0.0.1", .port = "1"});
  buf_clear(&got);
  await_text(w, n9, &got, "}}\n");
  assert_int_equal(peers_rejected(w->peers), 1);
  buf_free(&got);
  close(n2);
  close(n9);
}

/* What a process says that has started with n2's folder after that of news(). */
static struct hello successor(void)
{
  struct hello h = news();
  h.version = 0;
  h.incarnation = 2;
  h.start = 2;
  h.past_count = 1;
  h.past[0] = 1;
  return h;
}

/* n1 was away, and is out: who refuses it says so. But a copy of n2 that n1 meets at some address knows nothing. */
TEST_IN(set_up, tear_down, test_a_member_s_refusal_says_who_the_members_are)
{
  struct world *w = *state;
  struct buf got = {0};
  struct hello real = news();
  struct hello copy = successor();
  peers_set_membership(w->peers, &(struct membership){.version = FIRST + 2});
  real.version = 0;
  int guest = net_connect(&w->at);
  say_hello(guest, &real);
  say_line(guest);
  await_lines(w, 1);
  real.version = copy.version = FIRST + 3;
  strcpy(real.reject_reason, "no");
  strcpy(copy.reject_reason, "no");
  for (int i = 0; i < 2; i++) {
    int fd = be_dialled(w);
    say_hello(fd, i == 0 ? &copy : &real);
    buf_clear(&got);
    await_end(w, fd, &got);
    assert_int_equal(w->version, i == 0 ? 0 : FIRST + 3);
    close(fd);
  }
  buf_free(&got);
  close(guest);
}

TEST_IN(set_up, tear_down, test_a_copy_is_refused_while_the_member_is_connected)
{
  struct world *w = *state;
  struct buf got = {0};
  struct hello real = news();
  struct hello copy = successor();
  real.version = 0;
  for (int dialled = 0; dialled < 2; dialled++) { /* by n2, and by n1 */
    int fd = dialled ? answer_as_n2(w, 1) : net_connect(&w->at);
    if (!dialled) {
      say_hello(fd, &real);
      say_line(fd);
      await_lines(w, 1);
    }
    assert_non_null(strstr(be_refused(w, &copy, &got), "is connected as n2"));
    assert_null(identity_admit(&w->identity, &real)); /* nothing has been written down */
    close(fd);
    run(w, 5);
  }
  buf_free(&got);
}

/* It has ended, and has left something to read before its end is seen. */
TEST_IN(set_up, tear_down, test_a_member_that_has_started_again_is_no_copy)
{
  struct world *w = *state;
  struct hello before = news();
  struct hello after = successor();
  before.version = 0;
  int old = net_connect(&w->at);
  say_hello(old, &before);
  say_line(old);
  await_lines(w, 1);
  int new = net_connect(&w->at);
  say_line(old);
  close(old);
  say_hello(new, &after);
  say_line(new);
  uint64_t began = now_ms();
  await_lines(w, 3);
  assert_true(now_ms() - began < PEERS_PATIENCE_MS);
  assert_int_equal(peers_rejected(w->peers), 0);
  close(new);
}

/* The network may bring the old end later than the new beginning. */
TEST_IN(set_up, tear_down, test_a_copy_that_proves_to_be_the_successor_is_let_in)
{
  struct world *w = *state;
  struct hello before = news();
  struct hello after = successor();
  before.version = 0;
  int old = net_connect(&w->at);
  say_hello(old, &before);
  say_line(old);
  await_lines(w, 1);
  int new = net_connect(&w->at);
  say_hello(new, &after);
  say_line(new);
  run(w, 2 * PEERS_LOOK_MS);
  assert_int_equal(w->lines, 1);
  close(old);
  await_lines(w, 2);
  assert_int_equal(peers_rejected(w->peers), 0);
  close(new);
}

TEST_IN(set_up, tear_down, test_who_is_refused_learns_why)
{
  struct world *w = *state;
  struct buf got = {0};
  int fd = net_connect(&w->at);
  greet(fd, 1, "another");
  assert_non_null(strstr(await_end(w, fd, &got), "scripts differ: n2 runs another, and n1 runs s"));
  close(fd);
  fd = net_connect(&w->at);
  greet(fd, 5, "s");
  say_line(fd);
  await_lines(w, 1);
  close(fd);
  buf_clear(&got);
  fd = net_connect(&w->at);
  greet(fd, 4, "s");
  assert_non_null(strstr(await_end(w, fd, &got), "old copy"));
  assert_int_equal(peers_rejected(w->peers), 2);
  buf_free(&got);
  close(fd);
}

/* Who holds all connections keeps no member out. */
TEST_IN(set_up, tear_down, test_silent_strangers_make_room)
{
  struct world *w = *state;
  static int fds[PEERS_INBOUND_MAX + 10];
  struct buf got = {0};
  if (listener_raise_limit() < 2 * PEERS_INBOUND_MAX + 100) {
    print_message("this process may not open enough descriptors: skipped\n");
    skip();
  }
  for (int i = 0; i < PEERS_INBOUND_MAX + 10; i++) {
    fds[i] = net_connect(&w->at);
    run(w, i % 100 == 0);
  }
  int fd = net_connect(&w->at);
  greet(fd, 1, "s");
  say_line(fd);
  await_lines(w, 1);
  await_end(w, fds[0], &got);
  assert_int_equal(peers_rejected(w->peers), 11);
  for (int i = 0; i < PEERS_INBOUND_MAX + 10; i++) {
    close(fds[i]);
  }
  buf_free(&got);
  close(fd);
}

/* n1 rests longer and longer while it cannot reach n2; when that one comes to speak, n1 does not wait for the end of it. */
TEST_IN(set_up, tear_down, test_who_is_back_is_dialled)
{
  struct world *w = *state;
  bool dialled = false;
  for (int tries = 0; tries < 3 && !dialled; tries++) { /* a machine that stalls proves nothing */
    int rest = 0;
    while (rest < 300 || rest > PEERS_RETRY_MAX_MS) { /* longer: a hello is waited for */
      run(w, 5);
      close(accept(w->n2_listener, NULL, NULL));
      rest = uv_backend_timeout(&w->loop);
    }
    uint64_t due = now_ms() + (uint64_t)rest / 2;
    int fd = net_connect(&w->at);
    greet(fd, 1, "s");
    int n1 = -1;
    while (n1 < 0 && now_ms() < due) {
      run(w, 1);
      n1 = accept(w->n2_listener, NULL, NULL);
    }
    dialled = n1 >= 0 && now_ms() < due;
    close(n1);
    close(fd);
  }
  assert_true(dialled);
}

/* n1 has dialled n2 to speak, not to listen. */
TEST_IN(set_up, tear_down, test_a_member_does_not_speak_where_it_is_to_listen)
{
  struct world *w = *state;
  struct buf got = {0};
  int fd = -1;
  for (uint64_t give_up = now_ms() + PATIENCE_MS; fd < 0 && now_ms() < give_up;) {
    run(w, 5);
    fd = accept(w->n2_listener, NULL, NULL);
  }
  assert_true(fd >= 0);
  struct buf line = {0};
  struct buf out = {0};
  hello_write(&line, &(struct hello){.cluster = "c", .from = "n2", .to = "n1", .incarnation = 1, .start = 1, .script = "s"});
  buf_append_str(&out, FRAME_PREFACE);
  frame_write(&out, buf_slice(&line));
  write_all(fd, out.data, out.len);
  assert_true(peers_send(w->peers, SLICE("n2"), SLICE("{\"a\":1}\n")));
  await_text(w, fd, &got, "{\"a\":1}\n");
  say_line(fd);
  await_end(w, fd, &got);
  assert_int_equal(w->lines, 0);
  buf_free(&line);
  buf_free(&out);
  buf_free(&got);
  close(fd);
}
