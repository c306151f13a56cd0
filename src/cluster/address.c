/* Parses and prints addresses, and opens listening sockets. The last colon separates the port, so an IPv6 address needs brackets, as in
 * URIs (RFC 3986, section 3.2.2). */
#include "cluster/address.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <unistd.h>

#define BACKLOG 511

static bool parse_port(const char *text, char port[6])
{
  char *end;
  long value = text[0] >= '0' && text[0] <= '9' ? strtol(text, &end, 10) : -1;
  if (value < 0 || value > 65535 || *end != '\0' || strlen(text) > 5) {
    return false;
  }
  memcpy(port, text, strlen(text) + 1);
  return true;
}

/* Addresses are copied into JSON and the log without escaping, so characters that need it are refused. */
static bool is_printable(const char *host, size_t len)
{
  for (size_t i = 0; i < len; i++) {
    if ((unsigned char)host[i] <= ' ' || host[i] == '"' || host[i] == '\\' || host[i] == 0x7f) {
      return false;
    }
  }
  return true;
}

bool address_parse(const char *text, struct address *out, const char **why)
{
  const char *colon = strrchr(text, ':');
  const char *host = text;
  size_t len = colon == NULL ? 0 : (size_t)(colon - text);
  if (colon == NULL || !parse_port(colon + 1, out->port)) {
    *why = colon == NULL ? "there is no port; expected HOST:PORT" : "the port is not a number from 0 to 65535";
    return false;
  }
  if (len >= 2 && host[0] == '[' && host[len - 1] == ']') {
    host++;
    len -= 2;
  } else if (memchr(host, ':', len) != NULL) {
    *why = "an IPv6 address needs brackets: [::1]:7000";
    return false;
  }
  if (len > ADDRESS_HOST_MAX || !is_printable(host, len)) {
    *why = len > ADDRESS_HOST_MAX ? "the host's name is too long" : "invalid character in the host name";
    return false;
  }
  memcpy(out->host, host, len);
  out->host[len] = '\0';
  return true;
}

void address_write(const struct address *a, struct buf *out)
{
  buf_printf(out, strchr(a->host, ':') != NULL ? "[%s]:%s" : "%s:%s", a->host, a->port);
}

bool address_equal(const struct address *a, const struct address *b)
{
  return strcmp(a->host, b->host) == 0 && strcmp(a->port, b->port) == 0;
}

bool address_is_wildcard(const struct address *a)
{
  struct in_addr in;
  struct in6_addr in6;
  return (inet_aton(a->host, &in) != 0 && in.s_addr == 0) || (inet_pton(AF_INET6, a->host, &in6) == 1 && IN6_IS_ADDR_UNSPECIFIED(&in6));
}

static bool is_loopback_4(const struct in_addr *a)
{
  return ntohl(a->s_addr) >> 24 == 127;
}

static bool is_loopback_6(const struct in6_addr *a)
{
  return IN6_IS_ADDR_LOOPBACK(a) || (IN6_IS_ADDR_V4MAPPED(a) && a->s6_addr[12] == 127);
}

bool address_is_loopback(const struct sockaddr *a)
{
  return (a->sa_family == AF_INET && is_loopback_4(&((const struct sockaddr_in *)a)->sin_addr)) ||
         (a->sa_family == AF_INET6 && is_loopback_6(&((const struct sockaddr_in6 *)a)->sin6_addr));
}

bool address_is_local(const struct address *a)
{
  struct in_addr in;
  struct in6_addr in6;
  return strcmp(a->host, "localhost") == 0 || (inet_pton(AF_INET, a->host, &in) == 1 && is_loopback_4(&in)) ||
         (inet_pton(AF_INET6, a->host, &in6) == 1 && is_loopback_6(&in6));
}

void address_of_socket(int fd, bool other_end, struct buf *name)
{
  struct sockaddr_storage at = {.ss_family = AF_UNSPEC};
  socklen_t len = sizeof at;
  char host[NI_MAXHOST];
  char port[NI_MAXSERV];
  if ((other_end ? getpeername(fd, (struct sockaddr *)&at, &len) : getsockname(fd, (struct sockaddr *)&at, &len)) == 0 &&
      getnameinfo((struct sockaddr *)&at, len, host, sizeof host, port, sizeof port, NI_NUMERICHOST | NI_NUMERICSERV) == 0) {
    buf_printf(name, at.ss_family == AF_INET6 ? "[%s]:%s" : "%s:%s", host, port);
  }
}

/* Returns a listening socket, or -1 with errno. SO_REUSEADDR: a restarted member can listen while its old connections are in TIME_WAIT. */
static int listen_on(const struct addrinfo *a)
{
  int yes = 1;
  int fd = socket(a->ai_family, a->ai_socktype, a->ai_protocol);
  if (fd < 0) {
    return -1;
  }
  if (fcntl(fd, F_SETFD, FD_CLOEXEC) == 0 && fcntl(fd, F_SETFL, O_NONBLOCK) == 0 &&
      setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes) == 0 && bind(fd, a->ai_addr, a->ai_addrlen) == 0 &&
      listen(fd, BACKLOG) == 0) {
    return fd;
  }
  int error = errno;
  close(fd);
  errno = error;
  return -1;
}

int address_listen(const struct address *a, struct buf *name)
{
  struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE};
  struct addrinfo *found = NULL;
  int error = getaddrinfo(a->host[0] != '\0' ? a->host : NULL, a->port, &hints, &found);
  if (error != 0) {
    buf_append_str(name, gai_strerror(error));
    errno = EADDRNOTAVAIL;
    return -1;
  }
  int fd = -1;
  for (const struct addrinfo *at = found; at != NULL && fd < 0; at = at->ai_next) {
    fd = listen_on(at);
  }
  error = errno;
  if (fd < 0) {
    buf_append_str(name, strerror(error));
  } else {
    address_of_socket(fd, false, name);
  }
  freeaddrinfo(found);
  errno = error;
  return fd;
}
