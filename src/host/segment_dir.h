/* The numbered files of a node's log in a folder, by blocking system calls. No event loop. Private to host, and for tools that read a log.
 *
 * They are named 00000001.vortex and so on. All functions that can fail return 0 or an errno. For one thread at a time. */
#ifndef VORTEX_HOST_SEGMENT_DIR_H
#define VORTEX_HOST_SEGMENT_DIR_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"

#define SEGMENT_SUFFIX ".vortex"

struct segment_dir {
  int dir; /* descriptor of the folder. Borrowed. */
  bool read_only;
  struct segment_dir_open *open; /* open files, few at a time: segments being written, and one preallocated */
  size_t open_count;
  size_t open_cap;
  char *block;                     /* aligned memory for O_DIRECT. Owned */
  struct segment_dir_found *found; /* ascending */
  size_t found_count;
  size_t found_cap;
};

/* Lists the folder once: segment_dir_next() and segment_dir_size() refer to this moment. After an error the node must not start: a segment
 * that is overlooked may have a vote. Call segment_dir_close() in either case. */
int segment_dir_open(struct segment_dir *f, int dir);

/* The same while another process may write to the files: they are opened read-only, and one that disappears meanwhile is skipped. */
int segment_dir_open_read_only(struct segment_dir *f, int dir);
void segment_dir_close(struct segment_dir *f);

/* Takes all permissions on the listed files from group and others, to whom earlier versions gave some. */
void segment_dir_make_private(const struct segment_dir *f);

/* Number of the next file after this one, 0 = none; and the size of a file, 0 if it did not exist. Both as of the listing. */
unsigned segment_dir_next(const struct segment_dir *f, unsigned number);
uint64_t segment_dir_size(const struct segment_dir *f, unsigned number);

/* Reading beyond the end of the file is EIO. */
int segment_dir_read(struct segment_dir *f, unsigned number, uint64_t offset, void *to, size_t len);

/* Drops the file's clean pages from the page cache, so that the next read comes from the device. */
void segment_dir_drop_cache(struct segment_dir *f, unsigned number);

/* Compares with the bytes on the device, after dropping the page cache: 0, EILSEQ if they differ, or another errno. */
int segment_dir_check(struct segment_dir *f, unsigned number, uint64_t offset, struct slice bytes);

/* Creates a file of `size` bytes. `zeroed`: zeroes are written, not only reserved, so that later writes change no metadata. Leaves no file
 * after an error. Not synced. */
int segment_dir_allocate(struct segment_dir *f, unsigned number, uint64_t size, bool zeroed);

/* Reserves space for the first `size` bytes of an open file, which grows to at least that size. If there is not enough space, takes none:
 * other programs need the rest. 0 or an errno. */
int segment_dir_reserve(int fd, uint64_t size);

/* Whether an open file lies on btrfs, and lacks the flag with which segment_dir_reserve() has empty files overwritten in place. */
bool segment_dir_copies_on_write(int fd);

/* Writes zeroes over the first `size` bytes of an open file. `gently`: syncs after each MiB. With one large sync, a sync of another file,
 * such as the log, would have to wait for all of it. 0 or an errno. */
int segment_dir_fill(int fd, uint64_t size, bool gently);

int segment_dir_write(struct segment_dir *f, unsigned number, uint64_t offset, struct slice bytes);

/* Writes durably. The file must have its final size. Complete blocks bypass the page cache where that is possible. */
int segment_dir_write_through(struct segment_dir *f, unsigned number, uint64_t offset, struct slice bytes);

/* Syncs the file's data; `all`: its size and name, too. */
int segment_dir_sync(struct segment_dir *f, unsigned number, bool all);

/* A missing file is no error. Not synced. */
int segment_dir_remove(struct segment_dir *f, unsigned number);

/* Removes all listed files. */
int segment_dir_clear(struct segment_dir *f);

#endif
