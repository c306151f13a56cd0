/* The hello with which members identify themselves on a new connection. No I/O. Private to cluster.
 *
 * It is a line of JSON, the first frame in each direction:
 *
 *   {"hello":{"cluster":"5f3a…","from":"n1","to":"n2","incarnation":3,"start":4711,"past":[42,815],"folder":815,"script":"1b7e…"}}
 *
 * The answer is the other member's own hello. Both also have the sender's member list (cluster/membership.h):
 * "version":1310720007,"members":{"n1":"10.0.0.1:7000",…}. A rejection is {"hello":{…},"error":"…"}, with placeholders in the hello. */
#ifndef VORTEX_CLUSTER_HELLO_H
#define VORTEX_CLUSTER_HELLO_H

#include <stdint.h>

#include "base/buf.h"

#define HELLO_TEXT_MAX    255         /* bytes of each string */
#define HELLO_LINE_MAX    (64u << 10) /* bytes of the whole line, escapes included */
#define HELLO_PAST_MAX    256         /* earlier starts listed */
#define HELLO_MEMBERS_MAX (48u << 10) /* bytes of the member list, enough for 400 members; a longer one is left out */

#define HELLO_KNOWS_SCRIPTS 1 /* it can apply the log entries that change the script */

struct hello {
  char cluster[HELLO_TEXT_MAX + 1];
  char from[HELLO_TEXT_MAX + 1];
  char to[HELLO_TEXT_MAX + 1];
  uint64_t incarnation;                   /* number of starts with this data folder, from 1 */
  uint64_t start;                         /* random number of this start; if only this differs, two processes use copies of one folder */
  uint64_t past[HELLO_PAST_MAX];          /* `start` of earlier starts, newest first */
  size_t past_count;                      /* entries in `past`; older starts are left out */
  uint64_t folder;                        /* random number of the folder's first start; 0 = not given */
  uint64_t knows;                         /* the newest HELLO_KNOWS_… of its version; 0 = none */
  char script[HELLO_TEXT_MAX + 1];        /* hash of the cluster's first script and its modules; empty = not known yet */
  char reject_reason[HELLO_TEXT_MAX + 1]; /* in an answer: why the connection is rejected; empty = it is accepted */
  uint64_t version;                       /* of the member list; 0 = no list */
  struct slice members;                   /* JSON, borrowed */
};

/* Appends the hello as a line. */
void hello_write(struct buf *out, const struct hello *h);

/* Parses a hello; `members` borrows from line. 0, or ERROR_MALFORMED. Unknown fields are ignored; of duplicates the last one counts. */
int hello_read(struct slice line, struct hello *out);

#endif
