/* Clients over real sockets, and a node that answers when the test says so: limits, idle connections, those who end only their own side,
 * who write a line in many pieces, who do not read, and who read slowly. */
#include "net.h"

#include "cluster/clients.h"

#include "cluster/tls.h"
#include <signal.h>

#define IDLE_MS  400
#define STILL_MS 400 /* that a client may stand still */

struct world {
  uv_loop_t loop;
  struct stream_hub hub;
  struct host_log log;
  struct clients *clients;
  struct sockaddr_in at;
  struct buf last; /* src of the last request */
  int requests;
  bool answers; /* at once */
  struct tls *tls;
};

static void answer(struct world *w, int msg_id)
{
  struct buf line = {0};
  buf_printf(&line, "{\"src\":\"n1\",\"dest\":\"%.*s\",\"body\":{\"type\":\"ok\",\"in_reply_to\":%d}}\n", (int)w->last.len, w->last.data,
             msg_id);
  clients_send(w->clients, buf_slice(&w->last), buf_slice(&line));
  buf_free(&line);
}

static void on_line(void *arg, struct slice line, const struct json_envelope *e)
{
  struct world *w = arg;
  assert_int_equal(line.ptr[line.len], '\n');
  buf_clear(&w->last);
  buf_append_slice(&w->last, e->src);
  w->requests++;
  if (w->answers) {
    answer(w, atoi(e->msg_id.ptr));
  }
}

static void on_later(void *arg, struct slice line)
{
  (void)arg;
  (void)line;
}

static int set_up_with(void **state, uint64_t idle_ms, uint64_t still_ms, struct tls *tls)
{
  struct world *w = calloc(1, sizeof *w);
  *state = w;
  w->tls = tls;
  host_log_init(&w->log, STDERR_FILENO, LOG_ERROR, false);
  uv_loop_init(&w->loop);
  w->hub.loop = &w->loop;
  w->clients = clients_new(&(struct clients_config){.hub = &w->hub,
                                                    .log = &w->log,
                                                    .node = "n1",
                                                    .line_max_bytes = 1u << 20,
                                                    .held_max = 1u << 20,
                                                    .idle_ms = idle_ms,
                                                    .patience_ms = still_ms,
                                                    .tls = tls,
                                                    .line = on_line,
                                                    .later = on_later,
                                                    .arg = w},
                           net_listen(&w->at));
  return 0;
}

static int set_up(void **state)
{
  return set_up_with(state, 10 * PATIENCE_MS, STILL_MS, NULL);
}

static int set_up_patient(void **state)
{
  return set_up_with(state, 10 * PATIENCE_MS, 10 * PATIENCE_MS, NULL);
}

static int set_up_impatient(void **state)
{
  return set_up_with(state, IDLE_MS, STILL_MS, NULL);
}

static int set_up_encrypted(void **state)
{
  char folder[] = "/tmp/vortex-clients-test-XXXXXX";
  char command[500];
  char paths[2][60];
  struct buf why = {0};
  assert_non_null(mkdtemp(folder));
  snprintf(paths[0], sizeof paths[0], "%s/crt", folder);
  snprintf(paths[1], sizeof paths[1], "%s/key", folder);
  snprintf(command, sizeof command,
           "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=n1 -out %s -keyout %s 2>/dev/null",
           paths[0], paths[1]);
  assert_int_equal(system(command), 0);
  struct tls *tls = tls_new(&(struct tls_files){.cert = paths[0], .key = paths[1], .ca = paths[0]}, &why);
  assert_non_null(tls);
  unlink(paths[0]);
  unlink(paths[1]);
  rmdir(folder);
  return set_up_with(state, 10 * PATIENCE_MS, STILL_MS, tls);
}

static int tear_down(void **state)
{
  struct world *w = *state;
  clients_close(w->clients);
  uv_run(&w->loop, UV_RUN_DEFAULT);
  clients_free(w->clients);
  stream_hub_free(&w->hub);
  buf_free(&w->last);
  tls_free(w->tls);
  int error = uv_loop_close(&w->loop);
  free(w);
  return error;
}

static void turn(void *clients)
{
  clients_turn(clients);
}

static void run(struct world *w, int ms)
{
  net_run(&w->loop, &w->hub, turn, w->clients, ms);
}

static void await_requests(struct world *w, int count)
{
  for (uint64_t give_up = now_ms() + PATIENCE_MS; w->requests < count && now_ms() < give_up;) {
    run(w, 1);
  }
  assert_int_equal(w->requests, count);
}

/* A connection that has ended is counted for one turn more. */
static void await_clients(struct world *w, size_t count)
{
  for (uint64_t give_up = now_ms() + PATIENCE_MS; clients_count(w->clients) != count && now_ms() < give_up;) {
    run(w, 1);
  }
  assert_int_equal(clients_count(w->clients), count);
}

/* Runs until the other end has got this text. */
static void expect(struct world *w, int fd, const char *text)
{
  struct buf got = {0};
  bool ended = false;
  uint64_t give_up = now_ms() + PATIENCE_MS;
  do {
    run(w, 5);
    net_take(fd, &got, &ended);
    buf_append_char(&got, '\0');
    got.len--;
  } while (strstr(got.data, text) == NULL && !ended && now_ms() < give_up);
  if (strstr(got.data, text) == NULL) {
    fail_msg("\"%s\" did not come, but %s", text, got.data);
  }
  buf_free(&got);
}

static void expect_end(struct world *w, int fd)
{
  struct buf got = {0};
  bool ended = false;
  for (uint64_t give_up = now_ms() + PATIENCE_MS; !ended && now_ms() < give_up;) {
    run(w, 5);
    net_take(fd, &got, &ended);
  }
  assert_true(ended);
  buf_free(&got);
}

static void say(int fd, const char *text)
{
  write_all(fd, text, strlen(text));
}

TEST_IN(set_up, tear_down, test_who_ends_its_side_still_gets_replies)
{
  struct world *w = *state;
  int fd = net_connect(&w->at);
  say(fd, "{\"body\":{\"type\":\"x\",\"msg_id\":7}}\n");
  shutdown(fd, SHUT_WR);
  await_requests(w, 1);
  run(w, 20); /* its end is seen, too */
  assert_int_equal(clients_count(w->clients), 1);
  answer(w, 7);
  expect(w, fd, "\"in_reply_to\":7}}\n");
  expect_end(w, fd);
  await_clients(w, 0);
  close(fd);
}

TEST_IN(set_up, tear_down, test_too_many_requests_wait)
{
  struct world *w = *state;
  int fd = net_connect(&w->at);
  struct buf lines = {0};
  for (int i = 1; i <= CLIENTS_REQUESTS_MAX + 1; i++) {
    buf_printf(&lines, "{\"body\":{\"type\":\"x\",\"msg_id\":%d}}\n", i);
  }
  write_all(fd, lines.data, lines.len);
  await_requests(w, CLIENTS_REQUESTS_MAX);
  for (int i = 1; i < CLIENTS_REQUESTS_MAX / 2; i++) {
    answer(w, i);
  }
  run(w, 50);
  assert_int_equal(w->requests, CLIENTS_REQUESTS_MAX);
  answer(w, CLIENTS_REQUESTS_MAX / 2);
  await_requests(w, CLIENTS_REQUESTS_MAX + 1);
  buf_free(&lines);
  close(fd);
}

TEST_IN(set_up_impatient, tear_down, test_who_is_idle_is_left)
{
  struct world *w = *state;
  int idle = net_connect(&w->at);
  int slow = net_connect(&w->at);
  int busy = net_connect(&w->at);
  w->answers = true;
  for (uint64_t end = now_ms() + 2 * IDLE_MS; now_ms() < end;) {
    say(busy, "{\"body\":{\"type\":\"x\",\"msg_id\":1}}\n");
    send(slow, "{", 1, MSG_NOSIGNAL); /* never a whole line */
    expect(w, busy, "\"in_reply_to\":1}}\n");
  }
  expect(w, idle, "\"code\":0,\"text\":\"this connection has been idle for too long\"");
  expect_end(w, idle);
  expect_end(w, slow);
  await_clients(w, 1);
  close(idle);
  close(slow);
  close(busy);
}

TEST_IN(set_up, tear_down, test_a_line_in_pieces)
{
  struct world *w = *state;
  int fd = net_connect(&w->at);
  struct buf line = {0};
  buf_append_str(&line, "{\"body\":{\"type\":\"x\",\"msg_id\":1,\"text\":\"");
  for (int i = 0; i < 300000; i++) {
    buf_append_char(&line, (char)('a' + i % 26));
  }
  buf_append_str(&line, "\"}}\n{\"body\":{\"type\":\"x\",\"msg_id\":2}}\n{\"body\"");
  w->answers = true;
  for (size_t at = 0, n = 1; at < line.len; at += n, n = n * 3 % 40009 + 1) {
    n = n < line.len - at ? n : line.len - at;
    write_all(fd, line.data + at, n);
    run(w, 1);
  }
  expect(w, fd, "\"in_reply_to\":2}}\n");
  say(fd, ":{\"type\":\"x\",\"msg_id\":3}}\n");
  expect(w, fd, "\"in_reply_to\":3}}\n");
  assert_int_equal(w->requests, 3);
  buf_free(&line);
  close(fd);
}

static void answer_much(struct world *w, int msg_id, size_t size)
{
  struct buf big = {0};
  buf_printf(&big, "{\"src\":\"n1\",\"dest\":\"%.*s\",\"body\":{\"type\":\"ok\",\"text\":\"", (int)w->last.len, w->last.data);
  memset(buf_reserve(&big, size), 'x', size);
  big.len += size;
  buf_printf(&big, "\",\"in_reply_to\":%d}}\n", msg_id);
  clients_send(w->clients, buf_slice(&w->last), buf_slice(&big));
  buf_free(&big);
}

/* It is not read from while much waits for it, and gets everything once it reads. */
TEST_IN(set_up, tear_down, test_who_does_not_read_is_not_read_from)
{
  struct world *w = *state;
  int fd = net_connect(&w->at);
  say(fd, "{\"body\":{\"type\":\"x\",\"msg_id\":1}}\n");
  await_requests(w, 1);
  answer_much(w, 1, 8u << 20);
  say(fd, "{\"body\":{\"type\":\"x\",\"msg_id\":2}}\n");
  run(w, 50);
  assert_int_equal(w->requests, 1);
  w->answers = true;
  expect(w, fd, "\"in_reply_to\":2}}\n");
  assert_int_equal(w->requests, 2);
  close(fd);
}

/* More waits for it than all may keep here: it gets that as long as it goes on, and is left when it does not. */
TEST_IN(set_up, tear_down, test_who_reads_slowly_gets_everything)
{
  enum {
    SIZE = 48u << 20,
  };
  struct world *w = *state;
  struct buf piece = {0};
  int fd = net_connect(&w->at);
  say(fd, "{\"body\":{\"type\":\"x\",\"msg_id\":1}}\n");
  await_requests(w, 1);
  answer_much(w, 1, SIZE);
  uint64_t began = now_ms();
  for (size_t got = 0; got <= SIZE;) {
    ssize_t n = recv(fd, buf_reserve(&piece, 1u << 20), 1u << 20, MSG_DONTWAIT);
    assert_true(n > 0 || (n < 0 && errno == EAGAIN));
    got += n > 0 ? (size_t)n : 0;
    run(w, 30);
  }
  assert_true(now_ms() - began > 3 * STILL_MS);
  say(fd, "{\"body\":{\"type\":\"x\",\"msg_id\":2}}\n");
  await_requests(w, 2);
  answer_much(w, 2, SIZE);
  await_clients(w, 0);
  buf_free(&piece);
  close(fd);
}

/* One that does not read has filled the room. Another one is told that its large reply is lost, and goes on. */
TEST_IN(set_up, tear_down, test_a_reply_without_room_is_an_error)
{
  struct world *w = *state;
  int fds[2];
  for (int i = 0; i < 2; i++) {
    fds[i] = net_connect(&w->at);
    say(fds[i], "{\"body\":{\"type\":\"x\",\"msg_id\":1}}\n");
    await_requests(w, i + 1);
    answer_much(w, 1, 16u << 20);
    run(w, 5);
  }
  expect(w, fds[1], "\"code\":0,\"text\":\"too many replies wait to be read: this one is lost\",\"in_reply_to\":1}}\n");
  answer(w, 2);
  expect(w, fds[1], "{\"type\":\"ok\",\"in_reply_to\":2}}\n");
  close(fds[0]);
  close(fds[1]);
}

/* A browser may have a certificate that counts here, and may also speak to the port as if there was no TLS. */
TEST_IN(set_up_encrypted, tear_down, test_http_is_left_with_tls_too)
{
  static const char page[] = "POST / HTTP/1.1\r\nHost: n1\r\n\r\n\n{\"body\":{\"type\":\"x\",\"msg_id\":1}}\n";
  struct world *w = *state;
  signal(SIGPIPE, SIG_IGN); /* as in the program: OpenSSL uses write(), and this client sends until its connection is reset */
  for (int encrypted = 0; encrypted < 2; encrypted++) {
    int fd = net_connect(&w->at);
    fcntl(fd, F_SETFL, O_NONBLOCK);
    struct tls_link *link = tls_link_new(w->tls, fd, true);
    bool said = false;
    do {
      said |= (encrypted ? tls_send(link, page, sizeof page - 1) : send(fd, page, sizeof page - 1, MSG_NOSIGNAL)) > 0;
      run(w, 5);
    } while (!said || clients_count(w->clients) > 0);
    assert_int_equal(w->requests, 0);
    tls_link_free(link);
    close(fd);
  }
}

/* Who is silent may be so for long, but not before it has said who it is. */
TEST_IN(set_up_encrypted, tear_down, test_a_handshake_has_a_deadline)
{
  struct world *w = *state;
  int fd = net_connect(&w->at);
  struct tls_link *link = tls_link_new(w->tls, fd, true);
  char byte;
  fcntl(fd, F_SETFL, O_NONBLOCK);
  int stranger = net_connect(&w->at);
  say(stranger, "\x16\x03\x01"); /* the beginning of a handshake */
  struct buf got = {0};
  for (bool ended = false; !ended;) {
    assert_int_equal(tls_recv(link, &byte, 1), -1);
    run(w, 5);
    net_take(stranger, &got, &ended);
  }
  run(w, 2 * STILL_MS);
  assert_int_equal(clients_count(w->clients), 1);
  assert_int_equal(tls_recv(link, &byte, 1), -1);
  assert_int_equal(errno, EAGAIN);
  tls_link_free(link);
  buf_free(&got);
  close(fd);
  close(stranger);
}

/* As much as the socket takes now. */
static size_t send_some(int fd, const struct buf *lines, size_t at)
{
  ssize_t n = send(fd, lines->data + at, lines->len - at, MSG_DONTWAIT);
  return n > 0 ? (size_t)n : 0;
}

/* Of what nobody can answer in time no more is read; each may have one request under way all the same. */
TEST_IN(set_up, tear_down, test_who_asks_for_much_is_not_read_from)
{
  enum {
    SIZE = 900000,
    ALL = 8,
    FIT = CLIENTS_ASKED_HIGH / SIZE + 1,
  };
  struct world *w = *state;
  int fd = net_connect(&w->at);
  struct buf lines = {0};
  for (int i = 1; i <= ALL; i++) {
    buf_printf(&lines, "{\"body\":{\"type\":\"x\",\"msg_id\":%d,\"text\":\"", i);
    memset(buf_reserve(&lines, SIZE), 'x', SIZE);
    lines.len += SIZE;
    buf_append_str(&lines, "\"}}\n");
  }
  size_t sent = 0;
  while (w->requests < FIT) {
    sent += send_some(fd, &lines, sent);
    run(w, 1);
  }
  for (int i = 0; i < 50; i++) {
    sent += send_some(fd, &lines, sent);
    run(w, 1);
  }
  assert_int_equal(w->requests, FIT);
  struct buf who = {0};
  buf_append_slice(&who, buf_slice(&w->last));

  int other = net_connect(&w->at);
  say(other, "{\"body\":{\"type\":\"x\",\"msg_id\":1}}\n{\"body\":{\"type\":\"x\",\"msg_id\":2}}\n");
  await_requests(w, FIT + 1);
  run(w, 50);
  assert_int_equal(w->requests, FIT + 1);
  answer(w, 1);
  await_requests(w, FIT + 2);

  buf_clear(&w->last);
  buf_append_slice(&w->last, buf_slice(&who));
  for (int i = 1; i <= FIT; i++) {
    answer(w, i);
  }
  w->answers = true;
  while (sent < lines.len) {
    sent += send_some(fd, &lines, sent);
    run(w, 1);
  }
  await_requests(w, ALL + 2);
  close(fd);
  close(other);
  buf_free(&who);
  buf_free(&lines);
}

/* Together they would fill the memory: some are told so, and the others go on. */
TEST_IN(set_up_patient, tear_down, test_many_unfinished_lines)
{
  struct world *w = *state;
  int fds[8];
  struct buf half = {0};
  buf_append_str(&half, "{\"body\":{\"type\":\"x\",\"msg_id\":1,\"text\":\"");
  memset(buf_reserve(&half, 300000), 'x', 300000);
  half.len += 300000;
  for (int i = 0; i < 8; i++) {
    fds[i] = net_connect(&w->at);
    fcntl(fds[i], F_SETFL, O_NONBLOCK);
    for (size_t at = 0; at < half.len;) {
      ssize_t n = send(fds[i], half.data + at, half.len - at, MSG_NOSIGNAL);
      if (n < 0 && errno != EAGAIN) {
        break; /* it has been closed */
      }
      at += n > 0 ? (size_t)n : 0;
      run(w, 1);
    }
  }
  run(w, 20);
  assert_in_range(clients_count(w->clients), 3, 4);
  assert_in_range(w->hub.held, 3 * 300000, 5 * 300000);
  w->answers = true;
  write_all(fds[0], "\"}}\n", 4);
  expect(w, fds[0], "\"in_reply_to\":1}}\n");
  for (int i = 0; i < 8; i++) {
    close(fds[i]);
  }
  buf_free(&half);
}

/* What clients go on to say while a member stops must not pile up in its memory. */
TEST_IN(set_up, tear_down, test_who_talks_on_at_the_end_is_not_listened_to)
{
  struct world *w = *state;
  int fd = net_connect(&w->at);
  while (clients_count(w->clients) == 0) {
    run(w, 1);
  }
  clients_stop(w->clients);
  fcntl(fd, F_SETFL, O_NONBLOCK);
  struct buf junk = {0};
  memset(buf_reserve(&junk, 1u << 20), '\n', 1u << 20);
  size_t sent = 0;
  for (int i = 0; i < 200; i++) {
    ssize_t n = send(fd, junk.data, 1u << 20, MSG_NOSIGNAL);
    sent += n > 0 ? (size_t)n : 0;
    run(w, 1);
  }
  assert_in_range(sent, 1, 32u << 20); /* what the sockets take, and no more */
  buf_free(&junk);
  close(fd);
}
