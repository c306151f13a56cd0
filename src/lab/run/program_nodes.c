/* Connects processes to the simulator. A process runs a little ahead of the world, so each of its lines becomes an event at the line's own
 * time. On the real clock one more event, `pace`, holds the world back. */
#include "lab/run/program_nodes.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/memory.h"
#include "base/utf8.h"
#include "process/process.h"

#define CAUSE_SEED UINT64_C(0x70726f6773)
#define CAUSE_LINE UINT64_C(0x6c696e65)

#define TAIL_LINES      32 /* as many as Maelstrom shows */
#define TAIL_LINE_BYTES 300
#define ORIGIN_NS       (5 * SIM_MS) /* output is put down to the last input for so long */
#define FLOOD_LINES     50000        /* of a node in a second. Maelstrom's README gives 60,000 messages for a cluster on 48 cores */
#define FLOOD_LOG_LINES 500000       /* a log may print a whole state for each message, an element a line */
#define SLOW_START_NS   (10 * SIM_S) /* a start that fails sooner has not run into a timeout */
#define PACE_NS         (10 * SIM_MS)
#define LAG_MAX_NS      (500 * SIM_MS) /* half of the shortest timeout of a client */

struct program_node {
  struct program_nodes *all;
  struct sim_node *sim_node;
  struct node_env env;
  struct process *process; /* NULL = not running */
  uint64_t seed;           /* of this incarnation */
  uint64_t lines[2];       /* by stream */
  bool awaits_init;        /* after a restart. It counts as down until then: many programs take their first line for init */
  uint64_t last_line_ns;
  uint64_t second[2], second_lines[2];
  uint64_t origin, origin_ns;
  uint64_t starved_ns; /* before the load */
  struct buf end;      /* how it ended by itself; empty = it has not */
  struct buf tail[TAIL_LINES];
};

struct program_nodes {
  struct sim *sim;
  const struct lab_config *config;
  struct sim_factory factory;
  struct process_set *set; /* NULL = see start_error */
  struct buf start_error;
  sim_fn ended;
  void *arg;
  struct program_node *list;
  struct sim_node **nodes;
  struct buf line, scratch;
  struct buf flood; /* which node wrote too much; empty = none */
  uint64_t next_id;
  uint64_t real_offset_ns; /* the real clock minus the world's */
  bool has_load;
  uint64_t since_ns; /* the beginning of the load, or else of the run */
  uint64_t lag_ns;   /* the most that the world has been behind since then */
};

/* A line that waits for its time. */
struct output {
  struct program_node *node;
  unsigned incarnation;
  enum process_stream stream;
  size_t len;
  char line[];
};

static uint64_t real_now(const struct program_nodes *all)
{
  return process_clock_ns() - all->real_offset_ns;
}

/* ---- output ---- */

/* The text of a log is not part of the trace: it often has paths and addresses. */
static void emit(void *arg)
{
  struct output *o = arg;
  struct program_node *n = o->node;
  const struct sim_observer *observer = sim_observer(n->all->sim);
  if (o->stream == PROCESS_STDERR) {
    observer->log(observer->self, sim_node_index(n->sim_node), LOG_DEBUG, slice_of(o->line, o->len));
  } else if (o->incarnation == sim_node_incarnation(n->sim_node)) {
    n->env.send(n->env.self, (struct slice){0}, slice_of(o->line, o->len + 1), false);
  }
  free(o);
}

/* Maelstrom reads one value from a line, and drops the rest. */
static struct slice first_value(struct slice line)
{
  struct json_scanner s = {.begin = line.ptr, .end = line.ptr + line.len};
  const char *begin = json_scan_space(&s, line.ptr);
  const char *end = begin < s.end && *begin == '{' ? json_scan_value(&s, begin, 0) : NULL;
  return end != NULL ? slice_of(begin, (size_t)(end - begin)) : line;
}

/* Computing takes no virtual time, so nothing else would end a storm of messages before the memory does. */
static void check_flood(struct program_node *n, enum process_stream stream)
{
  uint64_t second = n->last_line_ns / SIM_S;
  unsigned most = stream == PROCESS_STDOUT ? FLOOD_LINES : FLOOD_LOG_LINES;
  n->second_lines[stream] = second == n->second[stream] ? n->second_lines[stream] + 1 : 1;
  n->second[stream] = second;
  if (n->second_lines[stream] == most && n->all->flood.len == 0 && !n->all->config->program->real_time) {
    buf_printf(&n->all->flood, "%s wrote %u lines within a second, and the run was ended: %s without end? --real-time has no such limit",
               sim_node_name(n->sim_node), most, stream == PROCESS_STDOUT ? "are messages passed on" : "does a loop write to stderr");
    n->all->ended(n->all->arg);
  }
}

static void on_line(void *arg, enum process_stream stream, struct slice line, uint64_t at_ns)
{
  struct program_node *n = arg;
  struct sim *sim = n->all->sim;
  if (stream == PROCESS_STDERR) {
    struct buf *kept = &n->tail[n->lines[stream] % TAIL_LINES];
    buf_clear(kept);
    buf_append_slice(kept, utf8_cut(line, TAIL_LINE_BYTES));
  } else {
    line = first_value(line);
  }
  struct output *o = memory_must(malloc(sizeof *o + line.len + 1));
  *o = (struct output){n, sim_node_incarnation(n->sim_node), stream, line.len};
  memcpy(o->line, line.ptr, line.len);
  o->line[line.len] = '\n';
  at_ns = n->all->config->program->real_time ? real_now(n->all) : sim_now(sim) + at_ns - n->env.now(n->env.self);
  n->last_line_ns = at_ns > n->last_line_ns ? at_ns : n->last_line_ns; /* drift must not reorder lines */
  sim_set_cause(sim, CAUSE_LINE + stream, n->seed, n->lines[stream]++);
  sim_set_origin(sim, at_ns < n->origin_ns + ORIGIN_NS ? n->origin : 0);
  sim_post(sim, n->last_line_ns, emit, o, free);
  check_flood(n, stream);
}

static void report_end(void *arg)
{
  struct program_node *n = arg;
  sim_node_exit(n->sim_node);
  n->all->ended(n->all->arg);
}

static void check_end(struct program_node *n)
{
  if (n->process != NULL && n->end.len == 0 && process_ended(n->process, &n->end)) {
    sim_post(n->all->sim, n->last_line_ns, report_end, n, NULL);
  }
}

/* ---- sim_service ---- */

/* Wall clocks differ by up to a millisecond: programs seed their random numbers with the time of their start. */
static void wake(void *self)
{
  struct program_node *n = self;
  process_run(n->process, n->env.now(n->env.self), sim_node_wall_ns(n->sim_node) + (int64_t)(n->seed % SIM_MS));
  n->env.wake_at(n->env.self, process_deadline(n->process));
  check_end(n);
}

static void append_compact(struct buf *out, struct slice json)
{
  bool quoted = false;
  for (size_t i = 0; i < json.len; i++) {
    if (json.ptr[i] == '\\') {
      buf_append(out, json.ptr + i++, 2);
    } else if (quoted || (unsigned char)json.ptr[i] > ' ') {
      quoted ^= json.ptr[i] == '"';
      buf_append_char(out, json.ptr[i]);
    }
  }
}

/* Writes the line as Maelstrom does: with an id, and without blanks. Programs rely on both. */
static void receive(void *self, struct slice line, const struct json_envelope *e, uint64_t arrival_ns)
{
  struct program_node *n = self;
  struct program_nodes *all = n->all;
  struct json_envelope scanned;
  if (e == NULL) {
    sim_scan_leniently(line, &all->scratch, &scanned, &(struct json_error){0});
    e = &scanned;
  }
  (void)arrival_ns;
  n->awaits_init &= !slice_equal(e->type, SLICE("init"));
  if (n->awaits_init) {
    return;
  }
  buf_clear(&all->line);
  buf_printf(&all->line, "{\"id\":%" PRIu64 ",\"src\":\"%.*s\",\"dest\":\"%s\",\"body\":", all->next_id++, (int)e->src.len, e->src.ptr,
             sim_node_name(n->sim_node));
  append_compact(&all->line, e->body);
  buf_append_str(&all->line, "}\n");
  all->next_id += slice_equal(e->type, SLICE("init")); /* Maelstrom counts the reply, too: host/data_folder.h */
  n->origin = sim_origin(all->sim);
  n->origin_ns = sim_now(all->sim);
  process_write(n->process, buf_slice(&all->line));
  wake(n);
}

static void pause_node(void *self)
{
  process_pause(((struct program_node *)self)->process, true);
}

static void resume_node(void *self, uint64_t paused_ns, size_t held_bytes)
{
  (void)paused_ns;
  (void)held_bytes;
  process_pause(((struct program_node *)self)->process, false);
}

static const struct sim_service service = {.receive = receive, .wake = wake, .pause = pause_node, .resume = resume_node, .lenient = true};

static void *start(void *self, struct sim_node *sn, unsigned index, unsigned incarnation, const struct node_env *env)
{
  struct program_nodes *all = self;
  struct program_node *n = &all->list[index];
  if (all->set == NULL) {
    return NULL;
  }
  n->env = *env;
  n->awaits_init = incarnation > 1;
  n->seed = sim_random_of(all->sim, CAUSE_SEED, index, incarnation);
  n->lines[PROCESS_STDOUT] = n->starved_ns = 0;
  buf_clear(&all->start_error);
  buf_printf(&all->start_error, "cannot start %s: ", all->config->script);
  n->process = process_start(all->set, &(struct process_start){sim_node_name(sn), n->seed, on_line, n}, &all->start_error);
  return n->process != NULL ? n : NULL;
}

static void end(void *self, unsigned index)
{
  struct program_node *n = &((struct program_nodes *)self)->list[index];
  process_kill(n->process);
  n->process = NULL;
}

/* ---- the real clock ---- */

/* Waits until the next event is due or a program writes, and runs again behind that. */
static void pace(void *arg)
{
  struct program_nodes *all = arg;
  uint64_t world_ns = sim_now(all->sim);
  uint64_t next_ns = sim_next_ns(all->sim) < world_ns + PACE_NS ? sim_next_ns(all->sim) : world_ns + PACE_NS;
  uint64_t now_ns = real_now(all);
  process_set_wait(all->set, next_ns > now_ns ? next_ns - now_ns : 0);
  for (unsigned i = 0; i < all->config->nodes; i++) {
    check_end(&all->list[i]);
  }
  now_ns = real_now(all);
  all->lag_ns = now_ns > next_ns + all->lag_ns ? now_ns - next_ns : all->lag_ns;
  sim_post(all->sim, now_ns, pace, all, NULL);
}

void program_nodes_begin_load(struct program_nodes *all)
{
  all->has_load = true;
  all->since_ns = sim_now(all->sim);
  all->lag_ns = 0;
  for (unsigned i = 0; i < all->config->nodes; i++) {
    all->list[i].starved_ns = process_starved_ns(all->list[i].process);
  }
}

bool program_nodes_overloaded(const struct program_nodes *all, struct buf *out)
{
  static const char busy[] = "the machine was too busy for the real clock (lower --jobs or --rate)";
  if (all->flood.len > 0) {
    buf_append_slice(out, buf_slice(&all->flood));
    return true;
  }
  uint64_t passed_ns = sim_now(all->sim) - all->since_ns;
  if (!all->config->program->real_time || (!all->has_load && passed_ns < SLOW_START_NS)) {
    return false;
  }
  if (all->lag_ns > LAG_MAX_NS) {
    buf_printf(out, "%s: the test fell %" PRIu64 " ms behind", busy, all->lag_ns / SIM_MS);
    return true;
  }
  for (unsigned i = 0; i < all->config->nodes; i++) {
    const struct program_node *n = &all->list[i];
    if (n->process != NULL && process_starved_ns(n->process) > n->starved_ns + LAG_MAX_NS + passed_ns / 2) {
      buf_printf(out, "%s: %s waited for a processor for more than half of the time", busy, sim_node_name(n->sim_node));
      return true;
    }
  }
  return false;
}

/* ---- the cluster ---- */

struct program_nodes *program_nodes_new(struct sim *sim, const struct lab_config *config, sim_fn ended, void *arg)
{
  struct program_nodes *all = memory_must(malloc(sizeof *all));
  *all = (struct program_nodes){
      .sim = sim,
      .config = config,
      .factory = {.self = all, .start = start, .end = end, .service = &service},
      .ended = ended,
      .arg = arg,
      .list = memory_zeroed(config->nodes, sizeof *all->list),
      .nodes = memory_zeroed(config->nodes, sizeof *all->nodes),
      .since_ns = sim_now(sim),
      .real_offset_ns = process_clock_ns() - sim_now(sim),
  };
  all->set = process_set_new(config->program, &all->start_error);
  for (unsigned i = 0; i < config->nodes; i++) {
    char name[16];
    snprintf(name, sizeof name, "n%u", config->first_name + i);
    all->nodes[i] = sim_node_new(sim, i, name, &all->factory);
    all->list[i] = (struct program_node){.all = all, .sim_node = all->nodes[i]};
  }
  if (config->program->real_time) {
    sim_post(sim, sim_now(sim), pace, all, NULL);
  }
  return all;
}

void program_nodes_free(struct program_nodes *all)
{
  for (unsigned i = 0; i < all->config->nodes; i++) {
    sim_node_free(all->nodes[i]);
    buf_free(&all->list[i].end);
    for (size_t line = 0; line < TAIL_LINES; line++) {
      buf_free(&all->list[i].tail[line]);
    }
  }
  process_set_free(all->set);
  buf_free(&all->start_error);
  buf_free(&all->flood);
  buf_free(&all->line);
  buf_free(&all->scratch);
  free(all->list);
  free(all->nodes);
  free(all);
}

struct sim_node *const *program_nodes_nodes(struct program_nodes *all)
{
  return all->nodes;
}

struct slice program_nodes_start_error(const struct program_nodes *all)
{
  return buf_slice(&all->start_error);
}

void program_nodes_explain(const struct program_nodes *all, unsigned index, struct buf *out)
{
  const struct program_node *n = &all->list[index];
  struct slice unfinished = n->process != NULL ? utf8_cut(process_unfinished_line(n->process), TAIL_LINE_BYTES) : (struct slice){0};
  if (n->end.len > 0) {
    buf_printf(out, "\nit %.*s", (int)n->end.len, n->end.data);
  } else if (unfinished.len > 0) {
    buf_printf(out, "\nits output lacks a newline: %.*s", (int)unfinished.len, unfinished.ptr);
  } else if (n->lines[PROCESS_STDOUT] == 0) {
    buf_append_str(out, "\nit has written nothing to stdout: is stdout flushed after each line?");
  }
  uint64_t count = n->lines[PROCESS_STDERR];
  buf_append_str(out, count > 0 ? "\nits last lines on stderr:" : "");
  for (uint64_t i = count > TAIL_LINES ? count - TAIL_LINES : 0; i < count; i++) {
    buf_append_str(out, "\n  ");
    buf_append_slice(out, buf_slice(&n->tail[i % TAIL_LINES]));
  }
  if (n->end.len > 0 && n->lines[PROCESS_STDOUT] == 0) {
    buf_append_str(out, "\na node starts in an empty folder with few environment variables: see --cwd and --env");
  }
}

void program_nodes_hazard(const struct program_nodes *all, struct buf *out)
{
  if (all->set != NULL && process_set_hazard(all->set) != NULL) {
    buf_append_str(out, process_set_hazard(all->set));
  }
}
