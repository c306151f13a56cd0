/* A new log in place of a damaged one; and what makes damage at the very end of a log visible. */
#include "support.h"
#include "test.h"

/* Three flushes, of one entry each. */
static void write_log(struct disk *d, const struct wal_config *config, bool sealed)
{
  struct wal *w = wal_new(config);
  unsigned main = wal_group(w, SLICE("main"));
  for (uint64_t i = 1; i <= 3; i++) {
    add_entries(w, main, 1, 1, 30);
    disk_run(d, w);
  }
  assert_true(wal_needs_marker(w));
  if (sealed) {
    wal_append_marker(w);
    disk_run(d, w);
    assert_false(wal_needs_marker(w));
    uint64_t flushes = wal_stats(w)->flushes;
    wal_append_marker(w); /* once is enough */
    disk_run(d, w);
    assert_int_equal(wal_stats(w)->flushes, flushes);
  }
  wal_free(w);
}

/* Flips a bit in the newest entry. */
static void damage(struct disk *d)
{
  struct writings all;
  list_records(d, &all);
  size_t i = all.count - 1;
  while (all.at[i].record.type != WAL_RECORD_ENTRY) {
    i--;
  }
  disk_find(d, all.at[i].file)->bytes.data[all.at[i].at + WAL_RECORD_BYTES] ^= 1;
  free(all.at);
}

static int recover_error(struct disk *d, const struct wal_config *config, uint64_t *last)
{
  struct buf report = {0};
  int error;
  struct wal *w = recover_from(d, config, &error, &report);
  *last = error == 0 ? state_of(w, wal_group(w, SLICE("main"))).last : 0;
  wal_free(w);
  buf_free(&report);
  return error;
}

TEST(a_seal_makes_damage_in_the_last_flush_visible)
{
  for (int sealed = 0; sealed < 2; sealed++) {
    struct wal_config config = small_config();
    struct disk d = {0};
    uint64_t last;
    write_log(&d, &config, sealed);
    assert_int_equal(recover_error(&d, &config, &last), 0);
    assert_int_equal(last, 3);
    damage(&d);
    assert_int_equal(recover_error(&d, &config, &last), sealed ? ERROR_CORRUPT : 0);
    assert_int_equal(last, sealed ? 0 : 2);
    disk_free(&d);
  }
}

TEST(a_log_goes_on_behind_its_seal)
{
  struct wal_config config = small_config();
  struct disk d = {0};
  struct buf report = {0};
  uint64_t last;
  int error;
  write_log(&d, &config, true);
  struct wal *w = recover_from(&d, &config, &error, &report);
  assert_int_equal(error, 0);
  for (int i = 0; i < 30; i++) { /* through several segments */
    add_entries(w, 1, 1, 1, 300);
    disk_run(&d, w);
    wal_append_marker(w);
    disk_run(&d, w);
  }
  assert_int_equal(wal_error(w), 0);
  assert_true(wal_stats(w)->segments > 2);
  wal_free(w);
  assert_int_equal(recover_error(&d, &config, &last), 0);
  assert_int_equal(last, 33);
  buf_free(&report);
  disk_free(&d);
}

/* Whatever is cut off, there is the damaged log or the new one. */
TEST(a_new_log_takes_the_place_of_a_damaged_one)
{
  struct wal_config config = small_config();
  struct disk d = {0};
  uint64_t last;
  write_log(&d, &config, true);
  damage(&d);
  unsigned damaged = d.files[0].number;
  char *before = memory_must(malloc(d.files[0].bytes.len));
  memcpy(before, d.files[0].bytes.data, d.files[0].bytes.len);

  struct wal *w = wal_new(&config);
  struct wal_reader reader = disk_reader(&d);
  wal_replace(w, &reader);
  add_entries(w, wal_group(w, SLICE("main")), 5, 7, 30);
  int steps = 0;
  while (state_of(w, 1).durable == 0) {
    int error = recover_error(&d, &config, &last);
    assert_true(error == ERROR_CORRUPT || (error == 0 && last == 7)); /* written, and not synced yet */
    assert_true(disk_step(&d, w));
    steps++;
  }
  assert_true(steps > 2);
  for (int i = 0; i < 20; i++) {
    assert_int_equal(recover_error(&d, &config, &last), 0);
    assert_int_equal(last, state_of(w, 1).last);
    assert_memory_equal(disk_find(&d, damaged)->bytes.data, before, disk_find(&d, damaged)->bytes.len);
    add_entries(w, 1, 5, 1, 300);
    disk_run(&d, w);
  }
  wal_free(w);
  d.lost_file = damaged; /* nor does it matter what the device has lost of it */
  for (d.lost_at = 0; d.lost_at < disk_find(&d, damaged)->bytes.len; d.lost_at += 512) {
    assert_int_equal(recover_error(&d, &config, &last), 0);
  }

  struct buf report = {0};
  int error;
  w = recover_from(&d, &config, &error, &report);
  disk_run(&d, w);
  assert_non_null(disk_find(&d, damaged));
  wal_discard_replaced(w);
  disk_run(&d, w);
  assert_null(disk_find(&d, damaged));
  wal_free(w);
  assert_int_equal(recover_error(&d, &config, &last), 0);
  assert_int_equal(last, 27);
  buf_free(&report);
  free(before);
  disk_free(&d);
}

/* Its beginning goes when nobody needs it any more, and the damaged files are still there. */
TEST(a_new_log_outlives_its_first_segment)
{
  struct wal_config config = small_config();
  struct disk d = {0};
  struct buf report = {0};
  int error;
  uint64_t last;
  write_log(&d, &config, true);
  damage(&d);
  unsigned damaged = d.files[0].number;

  struct wal *w = wal_new(&config);
  struct wal_reader reader = disk_reader(&d);
  wal_replace(w, &reader);
  unsigned main = wal_group(w, SLICE("main"));
  add_entries(w, main, 5, 1, 30);
  disk_run(&d, w);
  unsigned first = d.files[d.count - 1].number;
  for (int life = 0; life < 3; life++) {
    for (int i = 0; i < 40; i++) { /* through several segments */
      add_entries(w, main, 5, 1, 300);
      disk_run(&d, w);
    }
    last = state_of(w, main).last;
    hand_snapshot(w, main, last, 5, "all of it");
    disk_run(&d, w);
    add_mark(w, main, last, last, false);
    disk_run(&d, w);
    assert_null(disk_find(&d, first));
    wal_free(w);
    w = recover_from(&d, &config, &error, &report);
    assert_int_equal(error, 0);
    assert_int_equal(state_of(w, main).last, last);
    assert_non_null(disk_find(&d, damaged));
  }
  wal_discard_replaced(w);
  disk_run(&d, w);
  assert_null(disk_find(&d, damaged));
  wal_free(w);
  assert_int_equal(recover_error(&d, &config, &last), 0);
  buf_free(&report);
  disk_free(&d);
}
