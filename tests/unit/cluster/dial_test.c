/* How the end of a connection is noticed: at once if the other process has ended, and within a time if its machine has gone without a word.
 */
#include <net/if.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/wait.h>

#include "net.h"

#include "cluster/dial.h"

/* A connection within this process: *other is its far end. */
static int connect_within(int *other)
{
  struct sockaddr_in at;
  int listener = net_listen(&at);
  *other = net_connect(&at);
  struct pollfd p = {.fd = listener, .events = POLLIN};
  assert_int_equal(poll(&p, 1, PATIENCE_MS), 1);
  int fd = accept(listener, NULL, NULL);
  assert_true(fd >= 0);
  dial_set_options(fd);
  close(listener);
  return fd;
}

TEST(test_an_end_is_seen_behind_unread_bytes)
{
  int other;
  int fd = connect_within(&other);
  write_all(other, "x", 1);
  assert_false(dial_has_ended(fd));
  close(other);
  assert_true(dial_has_ended(fd));
  close(fd);
}

/* In a network of its own, whose only interface can be taken away. 0; 1 = it took too long; 2 = this machine does not allow it. */
static int lose_the_machine(void)
{
  struct ifreq lo = {.ifr_name = "lo"};
  int idle_end;
  int busy_end;
  if (unshare(CLONE_NEWUSER | CLONE_NEWNET) != 0) {
    return 2;
  }
  int control = socket(AF_INET, SOCK_DGRAM, 0);
  lo.ifr_flags = IFF_UP;
  if (control < 0 || ioctl(control, SIOCSIFFLAGS, &lo) != 0) {
    return 2;
  }
  int idle = connect_within(&idle_end);
  int busy = connect_within(&busy_end);
  lo.ifr_flags = 0;
  assert_int_equal(ioctl(control, SIOCSIFFLAGS, &lo), 0);
  write_all(busy, "x", 1);
  uint64_t began = now_ms();
  while ((!dial_has_ended(idle) || !dial_has_ended(busy)) && now_ms() - began < 2 * DIAL_SILENCE_MS) {
    poll(NULL, 0, 10);
  }
  return now_ms() - began < DIAL_SILENCE_MS + 2000 ? 0 : 1; /* the system looks once a second */
}

TEST(test_a_machine_that_is_gone_is_noticed)
{
  int status;
  pid_t child = fork(); /* it alone changes its network */
  if (child == 0) {
    _exit(lose_the_machine());
  }
  assert_int_equal(waitpid(child, &status, 0), child);
  assert_true(WIFEXITED(status));
  if (WEXITSTATUS(status) == 2) {
    print_message("no network of its own can be made here: skipped\n");
    skip();
  }
  assert_int_equal(WEXITSTATUS(status), 0);
}

TEST(test_machines_are_numbers)
{
  static const char *const wanted[] = {"10.1.2.3", "2001:db8::1"};
  static const char *const given[] = {"::ffff:10.1.2.3", "2001:db8::1"};
  char text[INET6_ADDRSTRLEN];
  for (int i = 0; i < 2; i++) {
    struct sockaddr_in6 at = {.sin6_family = AF_INET6};
    assert_int_equal(inet_pton(AF_INET6, given[i], &at.sin6_addr), 1);
    dial_name_machine((const struct sockaddr *)&at, text);
    assert_string_equal(text, wanted[i]);
  }
  struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
  dial_name_machine((const struct sockaddr *)&at, text);
  assert_string_equal(text, "127.0.0.1");
}
