/* Addresses on the command line. */
#include <unistd.h>

#include "test.h"

#include "cluster/address.h"

TEST(test_addresses)
{
  static const struct {
    const char *text;
    const char *host;
    const char *port;
    bool local;
  } cases[] = {
      {"127.0.0.1:7000", "127.0.0.1", "7000", true},
      {"localhost:0", "localhost", "0", true},
      {"[::1]:65535", "::1", "65535", true},
      {"[::ffff:127.0.0.1]:1", "::ffff:127.0.0.1", "1", true},
      {":80", "", "80", false},
      {"node-1.example:7000", "node-1.example", "7000", false},
      {"10.0.0.1:7000", "10.0.0.1", "7000", false},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct address a;
    const char *why = NULL;
    assert_true(address_parse(cases[i].text, &a, &why));
    assert_string_equal(a.host, cases[i].host);
    assert_string_equal(a.port, cases[i].port);
    assert_int_equal(address_is_local(&a), cases[i].local);
  }
}

TEST(test_what_is_no_address_is_refused)
{
  static const char *const cases[][2] = {
      {"localhost", "there is no port"}, {"::1:7000", "brackets"}, {"a:", "the port"},
      {"a:65536", "the port"},           {"a:-1", "the port"},     {"a:12x", "the port"},
      {"a:0000080", "the port"},         {"", "there is no port"}, {"a\",\"b:1", "invalid character"},
      {"a b:1", "invalid character"},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct address a;
    const char *why = "";
    assert_false(address_parse(cases[i][0], &a, &why));
    assert_non_null(strstr(why, cases[i][1]));
  }
}

TEST(test_listening)
{
  struct address a = {.host = "127.0.0.1", .port = "0"};
  struct buf name = {0};
  int fd = address_listen(&a, &name);
  assert_true(fd >= 0);
  buf_append_char(&name, '\0');
  const char *why;
  struct address real;
  assert_true(address_parse(name.data, &real, &why));
  assert_string_not_equal(real.port, "0");
  buf_clear(&name);
  assert_int_equal(address_listen(&real, &name), -1);
  buf_append_char(&name, '\0');
  assert_non_null(strstr(name.data, "in use"));
  close(fd);
  buf_free(&name);
}
