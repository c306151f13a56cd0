/* Two encrypted streams on one loop that send each other more than their sockets take, with pauses: everything arrives, in order. */
#include "net.h"

#include <ftw.h>

#include "cluster/tls.h"

#define TOTAL (24u << 20)
#define PIECE 1000003u

static char folder[] = "/tmp/vortex-tls-test-XXXXXX";

struct end {
  struct stream stream;
  size_t received;
  size_t sent;
  bool closed;
  const char *why; /* it has ended */
  char text[300];
};

static int remove_one(const char *path, const struct stat *st, int flag, struct FTW *ftw)
{
  (void)st;
  (void)flag;
  (void)ftw;
  return remove(path);
}

/* An authority, and a certificate of it for n1, in one folder each. `options`: the name in the certificate, as openssl is told. */
static bool certify(const char *name, const char *options)
{
  char command[1000];
  snprintf(command, sizeof command,
           "mkdir %s/%s && cd %s/%s && new='openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2' && "
           "{ $new -subj /CN=authority -keyout ca.key -out ca.crt && "
           "$new %s -CA ca.crt -CAkey ca.key -keyout n1.key -out n1.crt; } >/dev/null 2>&1",
           folder, name, folder, name, options);
  return system(command) == 0;
}

static struct tls *open_tls(const char *name)
{
  char paths[3][100];
  const char *const files[] = {"n1.crt", "n1.key", "ca.crt"};
  struct buf why = {0};
  for (int i = 0; i < 3; i++) {
    snprintf(paths[i], sizeof paths[i], "%s/%s/%s", folder, name, files[i]);
  }
  struct tls *t = tls_new(&(struct tls_files){.cert = paths[0], .key = paths[1], .ca = paths[2]}, &why);
  if (t == NULL) {
    fail_msg("%.*s", (int)why.len, why.data);
  }
  buf_free(&why);
  return t;
}

static int set_up(void **state)
{
  (void)state;
  return mkdtemp(folder) == NULL ? -1 : 0;
}

static int tear_down(void **state)
{
  (void)state;
  return nftw(folder, remove_one, 16, FTW_DEPTH | FTW_PHYS);
}

static char byte_at(size_t i)
{
  return (char)(i * 31 + i / 4099);
}

static size_t on_read(void *self, struct slice bytes)
{
  struct end *e = self;
  size_t taken = bytes.len <= 7 || e->received + bytes.len == TOTAL ? bytes.len : bytes.len - 7; /* mostly, a rest is left */
  for (size_t i = 0; i < taken; i++) {
    if (bytes.ptr[i] != byte_at(e->received + i)) {
      fail_msg("byte %zu is wrong", e->received + i);
    }
  }
  e->received += taken;
  return taken;
}

static void on_ended(void *self, const char *why)
{
  struct end *e = self;
  snprintf(e->text, sizeof e->text, "%s", why);
  e->why = e->text;
}

static void on_closed(void *self)
{
  struct end *e = self;
  e->closed = true;
}

static const struct stream_user user = {.read = on_read, .ended = on_ended, .closed = on_closed};

static void join(struct stream_hub *hub, struct end *a, struct end *b, struct tls *a_tls, struct tls *b_tls)
{
  int fds[2];
  assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, fds), 0);
  assert_int_equal(stream_open(&a->stream, hub, fds[0], false, &user, a), 0);
  assert_int_equal(stream_open(&b->stream, hub, fds[1], false, &user, b), 0);
  stream_secure(&a->stream, a_tls, true);
  stream_secure(&b->stream, b_tls, false);
}

static void feed(struct end *e)
{
  if (e->sent == TOTAL || stream_pending(&e->stream) > 2 * PIECE) {
    return;
  }
  size_t n = TOTAL - e->sent < PIECE ? TOTAL - e->sent : PIECE;
  struct buf *out = stream_out(&e->stream);
  char *at = buf_reserve(out, n);
  for (size_t i = 0; i < n; i++) {
    at[i] = byte_at(e->sent + i);
  }
  out->len += n;
  e->sent += n;
}

static void close_both(struct stream_hub *hub, struct end *a, struct end *b)
{
  stream_close(&a->stream);
  stream_close(&b->stream);
  uv_run(hub->loop, UV_RUN_DEFAULT);
  assert_true(a->closed && b->closed);
  stream_hub_free(hub);
  assert_int_equal(uv_loop_close(hub->loop), 0);
}

TEST(test_everything_arrives)
{
  uv_loop_t loop;
  struct stream_hub hub = {.loop = &loop};
  struct end a = {0};
  struct end b = {0};
  if (!certify("ours", "-subj /CN=n1")) {
    print_message("the command openssl is not installed: skipped\n");
    skip();
  }
  struct tls *t = open_tls("ours");
  uv_loop_init(&loop);
  join(&hub, &a, &b, t, t);
  uint64_t give_up = now_ms() + 3 * PATIENCE_MS;
  for (int turn = 0; (a.received < TOTAL || b.received < TOTAL) && now_ms() < give_up; turn++) {
    feed(&a);
    feed(&b);
    if (turn % 50 == 10) {
      stream_pause(&b.stream);
    } else if (turn % 50 == 20) {
      stream_resume(&b.stream);
    }
    net_run(&loop, &hub, NULL, NULL, 0);
    uv_run(&loop, UV_RUN_NOWAIT);
    stream_flush(&hub);
  }
  assert_null(a.why);
  assert_null(b.why);
  assert_int_equal(a.received, TOTAL);
  assert_int_equal(b.received, TOTAL);
  assert_true(tls_link_names(a.stream.tls, "n1"));
  assert_false(tls_link_names(b.stream.tls, "n2"));
  assert_string_equal(tls_link_why(b.stream.tls), "its certificate (/CN=n1) does not name n2");
  close_both(&hub, &a, &b);
  tls_free(t);
}

/* Whether a certificate of this name is taken for the member's. */
static bool is_taken(const char *name, const char *options, const char *id)
{
  uv_loop_t loop;
  struct stream_hub hub = {.loop = &loop};
  struct end a = {0};
  struct end b = {0};
  if (!certify(name, options)) {
    print_message("the command openssl is not installed: skipped\n");
    skip();
  }
  struct tls *t = open_tls(name);
  uv_loop_init(&loop);
  join(&hub, &a, &b, t, t);
  feed(&a);
  for (uint64_t give_up = now_ms() + PATIENCE_MS; b.received == 0 && now_ms() < give_up;) {
    net_run(&loop, &hub, NULL, NULL, 5);
  }
  assert_true(b.received > 0);
  bool taken = tls_link_names(b.stream.tls, id);
  close_both(&hub, &a, &b);
  tls_free(t);
  return taken;
}

TEST(test_names_are_compared_byte_for_byte)
{
  assert_true(is_taken("second", "-subj /CN=n1/CN=n2", "n2"));
  assert_true(is_taken("alternative", "-subj /CN=other -addext subjectAltName=IP:127.0.0.1,DNS:n1", "n1"));
  assert_false(is_taken("case", "-subj /CN=N1 -addext subjectAltName=DNS:N1", "n1"));
  assert_false(is_taken("longer", "-subj /CN=n1.a -addext subjectAltName=DNS:n1.a", "n1"));
  assert_false(is_taken("suffix", "-subj /CN=n1.a -addext subjectAltName=DNS:n1.a", ".a"));
  assert_false(is_taken("any", "-subj '/CN=*' -addext 'subjectAltName=DNS:*,DNS:n*'", "n1"));
  assert_false(is_taken("mail", "-subj /CN=other -addext subjectAltName=email:n1", "n1"));
  assert_false(is_taken("zero", "-subj /CN=other -addext subjectAltName=DER:30:06:82:04:6e:31:00:78", "n1")); /* "n1\0x" */
}

TEST(test_another_authority_is_refused)
{
  uv_loop_t loop;
  struct stream_hub hub = {.loop = &loop};
  struct end a = {0};
  struct end b = {0};
  if (!certify("one", "-subj /CN=n1") || !certify("other", "-subj /CN=n1")) {
    print_message("the command openssl is not installed: skipped\n");
    skip();
  }
  struct tls *one = open_tls("one");
  struct tls *other = open_tls("other");
  uv_loop_init(&loop);
  join(&hub, &a, &b, one, other);
  feed(&a);
  for (uint64_t give_up = now_ms() + PATIENCE_MS; (a.why == NULL || b.why == NULL) && now_ms() < give_up;) {
    net_run(&loop, &hub, NULL, NULL, 5);
  }
  assert_non_null(a.why);
  assert_non_null(strstr(a.why, "certificate verify failed"));
  assert_non_null(b.why);
  assert_int_equal(a.received + b.received, 0);
  close_both(&hub, &a, &b);
  tls_free(one);
  tls_free(other);
}

int main(void)
{
  signal(SIGPIPE, SIG_IGN); /* as the host does */
  return test_run(set_up, tear_down);
}
