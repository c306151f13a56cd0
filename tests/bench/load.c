/* A load on a real cluster: so many clients, each with one request in flight, for so long.
 *
 *   load PORT[,PORT…] CLIENTS[/CONNECTIONS] SECONDS VALUE_BYTES write|read|ping [PAUSE_MS]
 *   load PORT[,PORT…] CLIENTS[/CONNECTIONS] KEYS VALUE_BYTES grow        writes so many new keys of 12 bytes, in no order
 *
 * A ping is a request of a type that nobody handles: how long it takes is how long the member's loop was held. A client waits PAUSE_MS
 * after each answer. Each has a connection to itself, or they share some: what those of one connection ask in a turn is one write then.
 * Connections are spread over the ports of this machine. Prints one line of numbers: answers per second, errors, and the latency in us at
 * the quantiles 0.5, 0.99 and 1. One thread. */
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#define KEYS        1000
#define SAMPLES_MAX (50u << 20)
#define IN_BYTES    (256u << 10)
#define HEAD_BYTES  128 /* of a request, without its value */

struct client {
  unsigned key;
  uint64_t sent_ns;
  uint64_t due_ns; /* when it asks again; 0 = it has */
};

struct connection {
  int fd;
  size_t in_len;
  size_t out_len;
  char *in;
  char *out; /* of OUT_BYTES for each of its clients */
};

struct load {
  const char *type;
  uint64_t pause_ns;
  char *value;
  struct client *clients;
  size_t client_count;
  uint32_t *samples; /* in microseconds */
  size_t sample_count;
  size_t errors;
  uint64_t new_keys;
};

static uint64_t now_ns(void)
{
  struct timespec t;
  clock_gettime(CLOCK_MONOTONIC, &t);
  return (uint64_t)t.tv_sec * 1000000000 + (uint64_t)t.tv_nsec;
}

static void fail(const char *what)
{
  fprintf(stderr, "load: %s: %s\n", what, strerror(errno));
  exit(1);
}

static int connect_to(int port)
{
  int yes = 1;
  int fd = socket(AF_INET, SOCK_STREAM, 0);
  struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons((uint16_t)port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
  if (fd < 0 || connect(fd, (struct sockaddr *)&to, sizeof to) != 0) {
    fail("connect");
  }
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes);
  return fd;
}

/* A client's request, to leave at the end of the turn. Its msg_id says whose it is. */
static void ask(struct load *l, struct connection *c, size_t client, uint64_t now)
{
  struct client *who = &l->clients[client];
  who->key = (who->key * 1103515245u + 12345u) % KEYS;
  who->sent_ns = now;
  who->due_ns = 0;
  char *to = c->out + c->out_len;
  if (strcmp(l->type, "write") == 0) {
    c->out_len +=
        (size_t)sprintf(to, "{\"body\":{\"type\":\"write\",\"key\":%u,\"value\":\"%s\",\"msg_id\":%zu}}\n", who->key, l->value, client + 1);
  } else if (strcmp(l->type, "grow") == 0) {
    unsigned key = (unsigned)(l->new_keys++ * 618033989 % 1000000000); /* coprime, so no key comes twice */
    c->out_len += (size_t)sprintf(to, "{\"body\":{\"type\":\"write\",\"key\":\"key%09u\",\"value\":\"%s\",\"msg_id\":%zu}}\n", key,
                                  l->value, client + 1);
  } else {
    c->out_len += (size_t)sprintf(to, "{\"body\":{\"type\":\"%s\",\"key\":%u,\"msg_id\":%zu}}\n", l->type, who->key, client + 1);
  }
}

static void flush(struct connection *c)
{
  size_t at = 0;
  while (at < c->out_len) {
    ssize_t n = write(c->fd, c->out + at, c->out_len - at);
    if (n < 0) {
      fail("write");
    }
    at += (size_t)n;
  }
  c->out_len = 0;
}

/* An answer: whose, stands at its end. */
static void take_line(struct load *l, struct connection *c, char *line, uint64_t now)
{
  static const char key[] = "\"in_reply_to\":";
  const char *number = strstr(line, key);
  size_t client = number == NULL ? 0 : strtoul(number + sizeof key - 1, NULL, 10);
  if (client == 0 || client > l->client_count) {
    fprintf(stderr, "load: an answer to nobody: %s\n", line);
    exit(1);
  }
  l->errors += strstr(line, "\"type\":\"error\"") != NULL && strstr(line, "\"code\":20") == NULL;
  if (l->sample_count < SAMPLES_MAX) {
    l->samples[l->sample_count++] = (uint32_t)((now - l->clients[client - 1].sent_ns) / 1000);
  }
  if (l->pause_ns == 0) {
    ask(l, c, client - 1, now);
  } else {
    l->clients[client - 1].due_ns = now + l->pause_ns;
  }
}

static void take(struct load *l, struct connection *c)
{
  ssize_t n = read(c->fd, c->in + c->in_len, IN_BYTES - c->in_len);
  if (n <= 0) {
    fail("the connection ended");
  }
  uint64_t now = now_ns();
  char *line = c->in;
  char *end = c->in + c->in_len + n;
  for (char *newline; (newline = memchr(line, '\n', (size_t)(end - line))) != NULL; line = newline + 1) {
    *newline = '\0';
    take_line(l, c, line, now);
  }
  c->in_len = (size_t)(end - line);
  memmove(c->in, line, c->in_len);
  flush(c);
}

static int by_size(const void *a, const void *b)
{
  uint32_t left = *(const uint32_t *)a;
  uint32_t right = *(const uint32_t *)b;
  return (left > right) - (left < right);
}

int main(int argc, char **argv)
{
  if (argc != 6 && argc != 7) {
    fprintf(stderr, "usage: load PORT[,PORT...] CLIENTS[/CONNECTIONS] SECONDS|KEYS VALUE_BYTES write|read|ping|grow [PAUSE_MS]\n");
    return 2;
  }
  int ports[64];
  size_t port_count = 0;
  for (char *at = strtok(argv[1], ","); at != NULL && port_count < 64; at = strtok(NULL, ",")) {
    ports[port_count++] = (int)strtol(at, NULL, 10);
  }
  char *slash;
  size_t count = strtoul(argv[2], &slash, 10);
  size_t connection_count = *slash == '/' ? strtoul(slash + 1, NULL, 10) : count;
  double seconds = strtod(argv[3], NULL);
  size_t value_bytes = strtoul(argv[4], NULL, 10);
  struct load l = {.client_count = count, .type = argv[5]};
  l.pause_ns = argc == 7 ? strtoul(argv[6], NULL, 10) * 1000000 : 0;
  struct connection *connections = calloc(connection_count, sizeof *connections);
  l.clients = calloc(count, sizeof *l.clients);
  l.value = calloc(value_bytes + 1, 1);
  l.samples = malloc((size_t)SAMPLES_MAX * sizeof *l.samples);
  if (connections == NULL || l.clients == NULL || l.value == NULL || l.samples == NULL) {
    fail("memory");
  }
  memset(l.value, 'v', value_bytes);
  int poll = epoll_create1(0);
  for (size_t i = 0; i < connection_count; i++) {
    struct connection *c = &connections[i];
    *c = (struct connection){.fd = connect_to(ports[i % port_count]), .in = malloc(IN_BYTES)};
    c->out = malloc((count / connection_count + 1) * (value_bytes + HEAD_BYTES));
    if (c->in == NULL || c->out == NULL) {
      fail("memory");
    }
    epoll_ctl(poll, EPOLL_CTL_ADD, c->fd, &(struct epoll_event){.events = EPOLLIN, .data.ptr = c});
  }
  uint64_t begun = now_ns();
  uint64_t end = begun + (uint64_t)(seconds * 1e9);
  for (size_t i = 0; i < count; i++) {
    l.clients[i].key = (unsigned)i;
    ask(&l, &connections[i % connection_count], i, now_ns());
  }
  for (size_t i = 0; i < connection_count; i++) {
    flush(&connections[i]);
  }
  size_t keys = strcmp(l.type, "grow") == 0 ? strtoul(argv[3], NULL, 10) : 0;
  while (keys > 0 ? l.sample_count < keys : now_ns() < end) {
    struct epoll_event events[256];
    int n = epoll_wait(poll, events, 256, l.pause_ns > 0 ? 1 : 100);
    for (int i = 0; i < n; i++) {
      take(&l, events[i].data.ptr);
    }
    for (size_t i = 0; l.pause_ns > 0 && i < count; i++) {
      uint64_t now = now_ns();
      if (l.clients[i].due_ns != 0 && l.clients[i].due_ns <= now) {
        ask(&l, &connections[i % connection_count], i, now);
        flush(&connections[i % connection_count]);
      }
    }
  }
  double took = (double)(now_ns() - begun) / 1e9;
  if (l.sample_count == 0) {
    fail("no answer");
  }
  qsort(l.samples, l.sample_count, sizeof *l.samples, by_size);
  printf("%.0f %zu %u %u %u\n", (double)l.sample_count / took, l.errors, l.samples[l.sample_count / 2],
         l.samples[(size_t)((double)l.sample_count * 0.99)], l.samples[l.sample_count - 1]);
  return 0;
}
