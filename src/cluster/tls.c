/* TLS by OpenSSL 3, loaded with dlopen(): only clusters that use TLS need it installed. */
#include "cluster/tls.h"

#include <arpa/inet.h>
#include <dlfcn.h>
#include <errno.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/memory.h"

#define DAY_S ((time_t)86400)

/* Functions of the library, which load() looks up by name. */
#define FUNCTIONS(X)                                                                                                                       \
  X(TLS_method)                                                                                                                            \
  X(SSL_CTX_new)                                                                                                                           \
  X(SSL_CTX_free)                                                                                                                          \
  X(SSL_CTX_ctrl)                                                                                                                          \
  X(SSL_CTX_set_verify)                                                                                                                    \
  X(SSL_CTX_set_num_tickets)                                                                                                               \
  X(SSL_CTX_set_default_passwd_cb)                                                                                                         \
  X(SSL_CTX_use_certificate_chain_file)                                                                                                    \
  X(SSL_CTX_use_PrivateKey_file)                                                                                                           \
  X(SSL_CTX_load_verify_locations)                                                                                                         \
  X(SSL_CTX_get0_certificate)                                                                                                              \
  X(SSL_set_verify)                                                                                                                        \
  X(BIO_new_file)                                                                                                                          \
  X(BIO_free)                                                                                                                              \
  X(PEM_read_bio_X509_AUX)                                                                                                                 \
  X(X509_get0_notAfter)                                                                                                                    \
  X(X509_get0_notBefore)                                                                                                                   \
  X(ASN1_TIME_to_tm)                                                                                                                       \
  X(X509_get_extension_flags)                                                                                                              \
  X(X509_check_host)                                                                                                                       \
  X(X509_check_ip_asc)                                                                                                                     \
  X(SSL_CTX_check_private_key)                                                                                                             \
  X(SSL_new)                                                                                                                               \
  X(SSL_free)                                                                                                                              \
  X(SSL_set_fd)                                                                                                                            \
  X(SSL_set_connect_state)                                                                                                                 \
  X(SSL_set_accept_state)                                                                                                                  \
  X(SSL_is_init_finished)                                                                                                                  \
  X(SSL_read)                                                                                                                              \
  X(SSL_write)                                                                                                                             \
  X(SSL_shutdown)                                                                                                                          \
  X(SSL_get_error)                                                                                                                         \
  X(SSL_get_verify_result)                                                                                                                 \
  X(SSL_get1_peer_certificate)                                                                                                             \
  X(X509_get_extended_key_usage)                                                                                                           \
  X(X509_free)                                                                                                                             \
  X(X509_get_ext_d2i)                                                                                                                      \
  X(X509_get_subject_name)                                                                                                                 \
  X(X509_NAME_oneline)                                                                                                                     \
  X(X509_NAME_get_index_by_NID)                                                                                                            \
  X(X509_NAME_get_entry)                                                                                                                   \
  X(X509_NAME_ENTRY_get_data)                                                                                                              \
  X(GENERAL_NAMES_free)                                                                                                                    \
  X(OPENSSL_sk_num)                                                                                                                        \
  X(OPENSSL_sk_value)                                                                                                                      \
  X(ASN1_STRING_get0_data)                                                                                                                 \
  X(ASN1_STRING_length)                                                                                                                    \
  X(X509_verify_cert_error_string)                                                                                                         \
  X(ERR_clear_error)                                                                                                                       \
  X(ERR_peek_last_error)                                                                                                                   \
  X(ERR_reason_error_string)

struct tls {
  void *library;
  SSL_CTX *context;
  time_t ends[2]; /* of the own chain, and of the authorities */
#define X(name) __typeof__(name) *(name);
  FUNCTIONS(X)
#undef X
};

struct tls_link {
  struct tls *tls;
  SSL *ssl;
  bool recv_wants_write;
  bool send_wants_read;
  bool broken;
  bool was_open;
  bool has_ended; /* its sending side */
  bool is_refused;
  char why[512];
};

/* ---- configuration ---- */

#ifdef VORTEX_STATIC /* the library is linked in */
static bool load(struct tls *t, struct buf *why)
{
#define X(name) t->name = name;
  FUNCTIONS(X)
#undef X
  /* The machine's openssl.cnf is for another OpenSSL, and may name modules. */
  if (OPENSSL_init_ssl(OPENSSL_INIT_NO_LOAD_CONFIG, NULL) != 1) {
    buf_append_str(why, "OpenSSL cannot start");
    return false;
  }
  return true;
}
#else
/* Name of each function, and where its pointer is in struct tls. */
static const struct {
  const char *name;
  size_t offset;
} functions[] = {
#define X(name) {#name, offsetof(struct tls, name)},
    FUNCTIONS(X)
#undef X
};

static bool load(struct tls *t, struct buf *why)
{
  static const char *const names[] = {"libssl.so.3", "libssl.so", "libssl.3.dylib"};
  for (size_t i = 0; i < sizeof names / sizeof *names && t->library == NULL; i++) {
    t->library = dlopen(names[i], RTLD_NOW | RTLD_LOCAL);
  }
  if (t->library == NULL) {
    buf_printf(why, "TLS needs OpenSSL 3 (on Debian: apt-get install libssl3): %s", dlerror());
    return false;
  }
  for (size_t i = 0; i < sizeof functions / sizeof *functions; i++) {
    void *function = dlsym(t->library, functions[i].name);
    if (function == NULL) {
      buf_printf(why, "this OpenSSL has no %s", functions[i].name);
      return false;
    }
    memcpy((char *)t + functions[i].offset, &function, sizeof function);
  }
  return true;
}
#endif

static const char *reason(const struct tls *t)
{
  const char *text = t->ERR_reason_error_string(t->ERR_peek_last_error());
  return text != NULL ? text : "the connection broke off";
}

/* What an operator can do about a failed connection; NULL = nothing is known. `verified`: our verdict on the other end's certificate. */
static const char *advice(const struct tls *t, long verified, bool is_open)
{
  switch (verified) {
  case X509_V_OK:
    break;
  case X509_V_ERR_CERT_HAS_EXPIRED:
  case X509_V_ERR_CERT_NOT_YET_VALID:
    return "its certificate, or the authority's, is not valid today: renew it, or correct this machine's clock";
  case X509_V_ERR_INVALID_PURPOSE:
    return "its certificate is not for this use: a member's needs serverAuth and clientAuth";
  default:
    return "no authority in our --tls-ca vouches for its certificate: use the same authority on both sides";
  }
  switch (ERR_GET_REASON(t->ERR_peek_last_error())) {
  case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
  case SSL_R_TLSV1_ALERT_DECRYPT_ERROR: /* another authority of the same name */
    return "it refuses our certificate, which no authority in its --tls-ca has signed: use the same authority on both sides";
  case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED:
  case SSL_R_SSLV3_ALERT_BAD_CERTIFICATE:
    return "it refuses our certificate: check its dates, and the other machine's clock";
  case SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE:
    return "it refuses our certificate for this use: a member's needs serverAuth and clientAuth, a client's clientAuth";
  case SSL_R_WRONG_VERSION_NUMBER:
  case SSL_R_PACKET_LENGTH_TOO_LONG:
  case SSL_R_HTTP_REQUEST:
    return "it does not use TLS: check the port, and give --tls-cert, --tls-key and --tls-ca on both sides or on neither";
  case SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE:
    return "it shows no certificate: give it one that an authority in our --tls-ca has signed";
  case SSL_R_UNEXPECTED_EOF_WHILE_READING:
    return is_open ? "the connection was lost: see whether the other side runs, and what its log says"
                   : "it closed the connection in the handshake: see its log, and whether it has --tls-cert";
  default:
    return NULL;
  }
}

/* Refuses a key with a password: a server has nobody to ask. */
static int no_password(char *buf, int size, int writing, void *arg)
{
  (void)buf;
  (void)size;
  (void)writing;
  (void)arg;
  return -1;
}

static bool read_files(struct tls *t, const struct tls_files *files, struct buf *why)
{
  const char *const paths[] = {files->cert, files->key, files->ca};
  const char *wrong = NULL;
  const char *expected = NULL;
  for (size_t i = 0; i < sizeof paths / sizeof *paths; i++) {
    if (access(paths[i], R_OK) != 0) { /* OpenSSL does not report the errno */
      buf_printf(why, "%s: %s", paths[i], strerror(errno));
      return false;
    }
  }
  t->ERR_clear_error();
  t->SSL_CTX_set_default_passwd_cb(t->context, no_password);
  if (t->SSL_CTX_use_certificate_chain_file(t->context, files->cert) != 1) {
    wrong = files->cert;
    expected = "--tls-cert needs a certificate in PEM form, with a line BEGIN CERTIFICATE";
  } else if (t->SSL_CTX_use_PrivateKey_file(t->context, files->key, SSL_FILETYPE_PEM) != 1 ||
             t->SSL_CTX_check_private_key(t->context) != 1) { /* the first call lets a key of another type pass */
    wrong = files->key;
    expected = "--tls-key needs the private key of --tls-cert, in PEM form and without a password";
  } else if (t->SSL_CTX_load_verify_locations(t->context, files->ca, NULL) != 1) {
    wrong = files->ca;
    expected = "--tls-ca needs the authority's certificate in PEM form, with a line BEGIN CERTIFICATE";
  }
  if (wrong != NULL) {
    bool is_vague = ERR_GET_REASON(t->ERR_peek_last_error()) == ERR_R_PEM_LIB;
    buf_printf(why, "%s: %s. %s", wrong, is_vague ? "cannot be read" : reason(t), expected);
  }
  return wrong == NULL;
}

static time_t seconds_of(const struct tls *t, const ASN1_TIME *time)
{
  struct tm tm;
  return t->ASN1_TIME_to_tm(time, &tm) == 1 ? timegm(&tm) : 0;
}

static time_t first_end(const struct tls *t, const char *path)
{
  BIO *file = t->BIO_new_file(path, "r");
  time_t first = 0;
  for (X509 *cert; file != NULL && (cert = t->PEM_read_bio_X509_AUX(file, NULL, no_password, NULL)) != NULL; t->X509_free(cert)) {
    time_t end = seconds_of(t, t->X509_get0_notAfter(cert));
    first = first == 0 || end < first ? end : first;
  }
  t->BIO_free(file);
  return first;
}

/* Sets t->context, which the caller frees after a failure, too. */
static bool make_context(struct tls *t, const struct tls_files *files, struct buf *why)
{
  t->context = t->SSL_CTX_new(t->TLS_method());
  if (t->context == NULL) {
    buf_append_str(why, reason(t));
    return false;
  }
  t->SSL_CTX_ctrl(t->context, SSL_CTRL_SET_MIN_PROTO_VERSION, TLS1_3_VERSION, NULL);
  t->SSL_CTX_ctrl(t->context, SSL_CTRL_MODE, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER | SSL_MODE_RELEASE_BUFFERS,
                  NULL);
  t->SSL_CTX_set_num_tickets(t->context, 0); /* no session tickets: every connection has to prove its certificate */
  t->SSL_CTX_set_verify(t->context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
  if (!read_files(t, files, why)) {
    return false;
  }
  t->ends[0] = first_end(t, files->cert);
  t->ends[1] = first_end(t, files->ca);
  return true;
}

struct tls *tls_new(const struct tls_files *files, struct buf *why)
{
  struct tls *t = memory_must(calloc(1, sizeof *t));
  if (!load(t, why) || !make_context(t, files, why)) {
    tls_free(t);
    return NULL;
  }
  return t;
}

void tls_free(struct tls *t)
{
  if (t == NULL) {
    return;
  }
  if (t->context != NULL) {
    t->SSL_CTX_free(t->context);
  }
  free(t); /* the library stays loaded: it cannot be loaded again after unloading */
}

/* ---- connections ---- */

struct tls_link *tls_link_new(struct tls *t, int fd, bool dialled)
{
  struct tls_link *l = memory_must(calloc(1, sizeof *l));
  l->tls = t;
  l->ssl = t->SSL_new(t->context);
  if (l->ssl == NULL || t->SSL_set_fd(l->ssl, fd) != 1) {
    l->broken = true;
    tls_link_free(l);
    return NULL;
  }
  (dialled ? t->SSL_set_connect_state : t->SSL_set_accept_state)(l->ssl);
  return l;
}

void tls_link_allow_anonymous(struct tls_link *l)
{
  l->tls->SSL_set_verify(l->ssl, SSL_VERIFY_PEER, NULL);
}

bool tls_link_has_certificate(const struct tls_link *l)
{
  X509 *cert = l->tls->SSL_get1_peer_certificate(l->ssl);
  l->tls->X509_free(cert);
  return cert != NULL && l->tls->SSL_get_verify_result(l->ssl) == X509_V_OK;
}

void tls_link_end_sending(struct tls_link *l)
{
  if (!l->broken && !l->has_ended && l->tls->SSL_is_init_finished(l->ssl)) {
    l->tls->ERR_clear_error();
    l->tls->SSL_shutdown(l->ssl);
  }
  l->has_ended = true;
}

void tls_link_free(struct tls_link *l)
{
  if (l == NULL) {
    return;
  }
  if (l->ssl != NULL) {
    tls_link_end_sending(l);
    l->tls->SSL_free(l->ssl);
  }
  free(l);
}

/* Converts the result of an OpenSSL call to that of recv() or send(). *crossed: the call waits for the other direction (`opposite`). */
static ssize_t result_of(struct tls_link *l, int n, int opposite, bool *crossed)
{
  const struct tls *t = l->tls;
  int system = errno;
  int error = n > 0 ? SSL_ERROR_NONE : t->SSL_get_error(l->ssl, n);
  *crossed = error == opposite;
  if (n > 0) {
    l->was_open = true;
    return n;
  }
  if (error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE) {
    errno = EAGAIN;
    return -1;
  }
  if (error == SSL_ERROR_ZERO_RETURN) {
    return 0;
  }
  l->broken = true;
  if (error == SSL_ERROR_SYSCALL && system != 0) {
    errno = system;
    return -1;
  }
  int code = ERR_GET_REASON(t->ERR_peek_last_error());
  l->is_refused = !l->was_open && code != 0 && code != SSL_R_UNEXPECTED_EOF_WHILE_READING;
  long verified = t->SSL_get_verify_result(l->ssl);
  const char *todo = advice(t, verified, tls_link_is_open(l));
  if (verified != X509_V_OK) {
    snprintf(l->why, sizeof l->why, "TLS: %s (%s: %s)", todo, reason(t), t->X509_verify_cert_error_string(verified));
  } else {
    snprintf(l->why, sizeof l->why, "TLS: %s", todo != NULL ? todo : reason(t));
  }
  errno = EPROTO;
  return -1;
}

ssize_t tls_recv(struct tls_link *l, void *to, size_t room)
{
  l->tls->ERR_clear_error();
  errno = 0;
  return result_of(l, l->tls->SSL_read(l->ssl, to, room > INT32_MAX ? INT32_MAX : (int)room), SSL_ERROR_WANT_WRITE, &l->recv_wants_write);
}

ssize_t tls_send(struct tls_link *l, const void *bytes, size_t len)
{
  l->tls->ERR_clear_error();
  errno = 0;
  int n = l->tls->SSL_write(l->ssl, bytes, len > INT32_MAX ? INT32_MAX : (int)len);
  ssize_t result = result_of(l, n, SSL_ERROR_WANT_READ, &l->send_wants_read);
  if (result == 0) { /* the other end has closed the connection, which send() reports as EPIPE */
    errno = EPIPE;
    return -1;
  }
  return result;
}

bool tls_recv_wants_write(const struct tls_link *l)
{
  return l->recv_wants_write;
}

bool tls_send_wants_read(const struct tls_link *l)
{
  return l->send_wants_read;
}

const char *tls_link_why(struct tls_link *l)
{
  return l->why;
}

bool tls_link_is_refused(const struct tls_link *l)
{
  return l->is_refused;
}

/* ---- names ---- */

bool tls_link_is_open(const struct tls_link *l)
{
  return l->tls->SSL_is_init_finished(l->ssl) != 0;
}

/* Compares all bytes. X509_check_host() ignores case, and lets the certificate of n1.example pass for the id .example. */
static bool is_name(const struct tls *t, const ASN1_STRING *text, const char *id)
{
  size_t len = (size_t)t->ASN1_STRING_length(text);
  return len == strlen(id) && memcmp(t->ASN1_STRING_get0_data(text), id, len) == 0;
}

static bool has_dns_name(const struct tls *t, const X509 *cert, const char *id)
{
  GENERAL_NAMES *names = t->X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL);
  bool found = false;
  for (int i = 0; i < t->OPENSSL_sk_num((const OPENSSL_STACK *)names); i++) { /* the count is -1 if there are none */
    const GENERAL_NAME *name = t->OPENSSL_sk_value((const OPENSSL_STACK *)names, i);
    found = found || (name->type == GEN_DNS && is_name(t, name->d.dNSName, id));
  }
  t->GENERAL_NAMES_free(names);
  return found;
}

static bool has_common_name(const struct tls *t, const X509 *cert, const char *id)
{
  const X509_NAME *subject = t->X509_get_subject_name(cert);
  int at = -1;
  while ((at = t->X509_NAME_get_index_by_NID(subject, NID_commonName, at)) >= 0) {
    if (is_name(t, t->X509_NAME_ENTRY_get_data(t->X509_NAME_get_entry(subject, at)), id)) {
      return true;
    }
  }
  return false;
}

void tls_link_subject(const struct tls_link *l, struct buf *out)
{
  const struct tls *t = l->tls;
  char subject[256] = "";
  X509 *cert = t->SSL_get1_peer_certificate(l->ssl);
  if (cert != NULL) {
    t->X509_NAME_oneline(t->X509_get_subject_name(cert), subject, sizeof subject);
    t->X509_free(cert);
  }
  buf_append_str(out, subject);
}

bool tls_link_may_serve(const struct tls_link *l)
{
  const struct tls *t = l->tls;
  X509 *cert = t->SSL_get1_peer_certificate(l->ssl);
  bool may = cert != NULL && (t->X509_get_extended_key_usage(cert) & XKU_SSL_SERVER) != 0; /* no extension: all bits are set */
  t->X509_free(cert);
  return may;
}

bool tls_link_names(struct tls_link *l, const char *id)
{
  const struct tls *t = l->tls;
  X509 *cert = t->SSL_get1_peer_certificate(l->ssl);
  bool named = cert != NULL && (has_dns_name(t, cert, id) || has_common_name(t, cert, id));
  if (!named) {
    struct buf subject = {0};
    tls_link_subject(l, &subject);
    buf_append_char(&subject, '\0');
    snprintf(l->why, sizeof l->why, "its certificate (%s) does not name %s", subject.data, id);
    buf_free(&subject);
  }
  if (cert != NULL) {
    t->X509_free(cert);
  }
  return named;
}

/* Appends the host names and addresses of a certificate, each behind a blank, without the name `except`. */
static void list_hosts(const struct tls *t, const X509 *cert, const char *except, struct buf *out)
{
  GENERAL_NAMES *names = t->X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL);
  for (int i = 0; i < t->OPENSSL_sk_num((const OPENSSL_STACK *)names); i++) {
    const GENERAL_NAME *name = t->OPENSSL_sk_value((const OPENSSL_STACK *)names, i);
    if (name->type == GEN_DNS && !is_name(t, name->d.dNSName, except)) {
      buf_printf(out, " %.*s", t->ASN1_STRING_length(name->d.dNSName), (const char *)t->ASN1_STRING_get0_data(name->d.dNSName));
    } else if (name->type == GEN_IPADD) {
      char text[INET6_ADDRSTRLEN] = "?";
      int len = t->ASN1_STRING_length(name->d.iPAddress);
      inet_ntop(len == 4 ? AF_INET : len == 16 ? AF_INET6 : AF_UNSPEC, t->ASN1_STRING_get0_data(name->d.iPAddress), text, sizeof text);
      buf_printf(out, " %s", text);
    }
  }
  t->GENERAL_NAMES_free(names);
}

/* An address matches only an address. The common name never counts, and a wildcard only as the whole first label. */
static bool has_host(const struct tls *t, X509 *cert, const char *host)
{
  int as_address = t->X509_check_ip_asc(cert, host, 0); /* -2: it is none */
  size_t len = strlen(host);
  if (as_address != -2 || len == 0 || host[0] == '.') { /* for OpenSSL, a leading dot matches all subdomains */
    return as_address == 1;
  }
  len -= host[len - 1] == '.';
  return t->X509_check_host(cert, host, len, X509_CHECK_FLAG_NEVER_CHECK_SUBJECT | X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS, NULL) == 1;
}

enum tls_host tls_link_check_host(struct tls_link *l, const char *host, const char *id)
{
  const struct tls *t = l->tls;
  X509 *cert = t->SSL_get1_peer_certificate(l->ssl); /* a server always shows one */
  struct buf hosts = {0};
  list_hosts(t, cert, strchr(id, '.') == NULL ? id : "", &hosts);
  enum tls_host result = has_host(t, cert, host) ? TLS_HOST_MATCHES : hosts.len > 0 ? TLS_HOST_DIFFERS : TLS_HOST_UNNAMED;
  if (result == TLS_HOST_DIFFERS) {
    snprintf(l->why, sizeof l->why, "TLS: its certificate is not for %s. Use one of its names, in the address or as --tls-name:%.*s", host,
             (int)hosts.len, hosts.data);
  }
  buf_free(&hosts);
  t->X509_free(cert);
  return result;
}

/* ---- renewal ---- */

/* Whether the others could accept the certificate. If not, this member would be out at the next break of a connection. */
static bool is_usable(const struct tls *t, const char *path, const char *id, struct buf *why)
{
  X509 *cert = t->SSL_CTX_get0_certificate(t->context);
  uint32_t both_ends = XKU_SSL_SERVER | XKU_SSL_CLIENT;
  struct timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  if (!has_dns_name(t, cert, id) && !has_common_name(t, cert, id)) {
    buf_printf(why, "%s does not name %s", path, id);
    return false;
  }
  if (now.tv_sec < seconds_of(t, t->X509_get0_notBefore(cert)) || now.tv_sec > seconds_of(t, t->X509_get0_notAfter(cert))) {
    buf_printf(why, "%s is not valid now: check its dates, and this machine's clock", path);
    return false;
  }
  if ((t->X509_get_extended_key_usage(cert) & both_ends) != both_ends) {
    buf_printf(why, "%s is not for a member: its extendedKeyUsage needs serverAuth and clientAuth", path);
    return false;
  }
  /* Building the chain verifies it against the authorities: SSL_CTX_build_cert_chain(3). */
  if (t->SSL_CTX_ctrl(t->context, SSL_CTRL_BUILD_CERT_CHAIN, SSL_BUILD_CHAIN_FLAG_UNTRUSTED | SSL_BUILD_CHAIN_FLAG_NO_ROOT, NULL) != 1) {
    t->ERR_clear_error();
    buf_printf(why, "%s is not signed by a valid authority of --tls-ca", path);
    return false;
  }
  return true;
}

bool tls_reload(struct tls *t, const struct tls_files *files, const char *id, struct buf *why)
{
  struct tls next = *t;
  bool good = make_context(&next, files, why) && is_usable(&next, files->cert, id, why);
  t->SSL_CTX_free(good ? t->context : next.context); /* each connection has a reference of its own */
  if (good) {
    *t = next;
  }
  return good;
}

time_t tls_ends(const struct tls *t, bool of_authorities)
{
  return t->ends[of_authorities];
}

void tls_warnings(const struct tls *t, const struct tls_files *files, void (*warn)(void *arg, const char *text), void *arg)
{
  char text[1024];
  struct stat key;
  for (size_t i = 0; i < 2; i++) {
    time_t left = t->ends[i] - time(NULL);
    struct tm tm;
    char date[32];
    if (left <= TLS_WARNING_DAYS * DAY_S && gmtime_r(&t->ends[i], &tm) != NULL && strftime(date, sizeof date, "%F %R UTC", &tm) > 0) {
      snprintf(text, sizeof text, "a certificate in %s %s on %s: renew it%s", i == 0 ? files->cert : files->ca,
               left < 0 ? "has expired" : "expires", date, files->of_member ? ", and send SIGHUP" : "");
      warn(arg, text);
    }
  }
  if ((t->X509_get_extension_flags(t->SSL_CTX_get0_certificate(t->context)) & EXFLAG_CA) != 0) {
    snprintf(text, sizeof text, "%s has CA:TRUE, so its key can sign new members: it needs basicConstraints=critical,CA:FALSE",
             files->cert);
    warn(arg, text);
  }
  /* Another owner, such as root, gives this user the key through a group. */
  if (stat(files->key, &key) == 0 && (key.st_mode & (key.st_uid == geteuid() ? S_IRGRP | S_IROTH : S_IROTH)) != 0) {
    snprintf(text, sizeof text, "other users can read the key %s (mode %03o): chmod 600", files->key, (unsigned)key.st_mode & 0777);
    warn(arg, text);
  }
}
