/* The events of one run in memory: every message with its fate, node events, faults and logs. Diagrams, reports and transcripts use it.
 *
 * Enabled by `config.journal`. The recorder, which observes the whole simulation, fills it (`recorder.journal`). Lua reads it through
 * journal_push; lua/vortex/lab/verdict.lua documents the tables.
 *
 * Messages and events are attributed to the client operation that caused them (sim_set_origin): its request, the messages that nodes send
 * because of it, and their replies. A reply to a client always belongs to the operation it answers.
 *
 * Times are those of sim_now. The history counts from the start of the load (`recorder.start_ns`): subtract it. */
#ifndef VORTEX_LAB_RUN_JOURNAL_H
#define VORTEX_LAB_RUN_JOURNAL_H

#include "base/buf.h"
#include "base/map.h"
#include "sim/sim.h"

/* Limits of the journal. Once one is reached, it records nothing more, and `full_ns` is the time. */
#define JOURNAL_MESSAGES_MAX 4000000
#define JOURNAL_TEXT_MAX     (UINT64_C(1) << 30)

#define JOURNAL_NO_OPERATION (-1)

/* The message at index i has the simulated network's id i + 1. */
struct journal_message {
  uint64_t sent_ns;
  uint64_t ended_ns;  /* time of delivery or loss; 0 = still in flight at the end of the run */
  uint64_t place;     /* position of the sending in the order of all records: many events have the same time */
  uint64_t end_place; /* position of the delivery or loss */
  int64_t operation;  /* index of the invocation in the history, or JOURNAL_NO_OPERATION */
  uint64_t line;      /* offset of its text (journal_text): as sent, without the newline */
  uint32_t line_len;  /* in bytes */
  uint32_t from, to;  /* numbers of names (journal_name); 0 = none: a refused line */
  uint32_t type;      /* likewise */
  enum sim_fate fate; /* SIM_SENT = in flight */
  bool copy;          /* duplicate made by the network */
  const char *why;    /* reason for refusing the line, or NULL. Static. */
};

struct journal_event {
  uint64_t at_ns;
  uint64_t place;
  int64_t operation;
  const char *kind; /* "node", "fault", "fault-end", "raft", "stale", or a log's level: "debug", "info", "warn", "error". Static. */
  uint32_t who;     /* number of a name: a node's, "nemesis" or "watch" */
  uint32_t text_len;
  uint64_t text; /* offset of the text: "kill", "partition one: n2 | n0 n1", or a log entry */
};

struct journal {
  struct journal_message *messages; /* in the order in which they were sent */
  size_t message_count, message_cap;
  struct journal_event *events; /* in the order of time */
  size_t event_count, event_cap;
  uint64_t places;  /* positions assigned so far */
  uint64_t full_ns; /* time at which a limit was reached; 0 = complete */

  struct buf text;
  struct dict names; /* endpoint or message type -> its number */
  struct slice *name;
  size_t name_count, name_cap;
  struct map requests; /* client and msg_id -> operation plus one */
  struct buf scratch;
};

/* Owned. */
struct journal *journal_new(void);
void journal_free(struct journal *j); /* NULL is allowed */

/* Time and cause of a record. */
struct journal_context {
  uint64_t at_ns;
  uint64_t origin; /* index of the operation's invocation in the history plus one; 0 = none */
};

/* Record the calls of a sim_observer. Every message id must be recorded, in order. Copies everything except `why` and `kind`. */
void journal_message(struct journal *j, const struct journal_context *sight, enum sim_fate fate, uint64_t id, struct slice from,
                     struct slice to, struct slice line, const char *why);
void journal_event(struct journal *j, const struct journal_context *sight, const char *kind, const char *who, struct slice what);

/* Borrowed until the journal is freed. Number 0 is the empty name. */
struct slice journal_name(const struct journal *j, uint32_t number);

/* Borrowed until the next record. */
struct slice journal_text(const struct journal *j, uint64_t at, uint32_t len);

/* Pushes a table of functions that read the journal; valid until the journal is freed. `L` is a lua_State. */
void journal_push(void *L, const struct journal *j, uint64_t start_ns);

#endif
