/* File operations of both disks (host/durable_disk.h, host/maelstrom_disk.h). Flushes of the log use O_DIRECT and O_DSYNC: one system call
 * in place of a copy to the page cache and fdatasync(), which takes a quarter less processor time. */
#include "host/segment_dir.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/memory.h"

#define NAME_BYTES   32
#define ZERO_BYTES   (1u << 20) /* bytes of zeroes per write */
#define BLOCK_BYTES  4096
#define DIRECT_BYTES (256u << 10) /* most bytes per O_DIRECT write; more is rare, and gains nothing */

struct segment_dir_open {
  unsigned number;
  int fd;
  int direct; /* descriptor for O_DIRECT writes; CLOSED = not opened yet, NONE = not supported */
};

enum {
  CLOSED = -1,
  NONE = -2,
};

/* A file in the listing of the folder. */
struct segment_dir_found {
  unsigned number;
  uint64_t size;
};

static void name_of(unsigned number, char name[NAME_BYTES])
{
  snprintf(name, NAME_BYTES, "%08u" SEGMENT_SUFFIX, number);
}

/* The number in a file's name; 0 = not a file of the log. */
static unsigned number_of(const char *name)
{
  unsigned number;
  char again[NAME_BYTES];
  if (sscanf(name, "%8u", &number) != 1) {
    return 0;
  }
  name_of(number, again);
  return strcmp(name, again) == 0 ? number : 0;
}

/* ---- what is there ---- */

static int by_number(const void *a, const void *b)
{
  unsigned left = ((const struct segment_dir_found *)a)->number;
  unsigned right = ((const struct segment_dir_found *)b)->number;
  return (left > right) - (left < right);
}

static int note_file(struct segment_dir *f, int fd, const char *name)
{
  struct stat st;
  unsigned number = number_of(name);
  if (number == 0) {
    return 0;
  }
  if (fstatat(fd, name, &st, 0) != 0) {
    return f->read_only && errno == ENOENT ? 0 : errno;
  }
  f->found = memory_grow(f->found, &f->found_cap, f->found_count + 1, sizeof *f->found);
  f->found[f->found_count++] = (struct segment_dir_found){number, (uint64_t)st.st_size};
  return 0;
}

static int list_files(struct segment_dir *f)
{
  int fd = openat(f->dir, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  DIR *list = fd < 0 ? NULL : fdopendir(fd);
  if (list == NULL) {
    int code = errno;
    if (fd >= 0) {
      close(fd);
    }
    return code;
  }
  int code = 0;
  while (code == 0) {
    errno = 0;
    const struct dirent *e = readdir(list);
    if (e == NULL) {
      code = errno;
      break;
    }
    code = note_file(f, fd, e->d_name);
  }
  closedir(list);
  if (f->found_count > 0) {
    qsort(f->found, f->found_count, sizeof *f->found, by_number);
  }
  return code;
}

int segment_dir_open(struct segment_dir *f, int dir)
{
  *f = (struct segment_dir){.dir = dir};
  return list_files(f);
}

int segment_dir_open_read_only(struct segment_dir *f, int dir)
{
  *f = (struct segment_dir){.dir = dir, .read_only = true};
  return list_files(f);
}

void segment_dir_make_private(const struct segment_dir *f)
{
  for (size_t i = 0; i < f->found_count; i++) {
    char name[NAME_BYTES];
    struct stat st;
    name_of(f->found[i].number, name);
    if (fstatat(f->dir, name, &st, 0) == 0 && (st.st_mode & (S_IRWXG | S_IRWXO)) != 0) {
      fchmodat(f->dir, name, st.st_mode & S_IRWXU, 0);
    }
  }
}

static void close_file(const struct segment_dir_open *o)
{
  close(o->fd);
  if (o->direct >= 0) {
    close(o->direct);
  }
}

void segment_dir_close(struct segment_dir *f)
{
  for (size_t i = 0; i < f->open_count; i++) {
    close_file(&f->open[i]);
  }
  free(f->open);
  free(f->block);
  free(f->found);
  *f = (struct segment_dir){.dir = -1};
}

static const struct segment_dir_found *found_from(const struct segment_dir *f, unsigned number)
{
  for (size_t i = 0; i < f->found_count; i++) {
    if (f->found[i].number >= number) {
      return &f->found[i];
    }
  }
  return NULL;
}

unsigned segment_dir_next(const struct segment_dir *f, unsigned number)
{
  const struct segment_dir_found *found = found_from(f, number + 1);
  return found != NULL ? found->number : 0;
}

uint64_t segment_dir_size(const struct segment_dir *f, unsigned number)
{
  const struct segment_dir_found *found = found_from(f, number);
  return found != NULL && found->number == number ? found->size : 0;
}

/* ---- one file ---- */

/* Opens a file, or returns the open one. NULL with errno set. */
static struct segment_dir_open *open_file(struct segment_dir *f, unsigned number, int flags)
{
  for (size_t i = 0; i < f->open_count; i++) {
    if (f->open[i].number == number) {
      return &f->open[i];
    }
  }
  char name[NAME_BYTES];
  name_of(number, name);
  int fd = openat(f->dir, name, (f->read_only ? O_RDONLY : O_RDWR) | O_CLOEXEC | flags, 0600);
  if (fd < 0) {
    return NULL;
  }
  f->open = memory_grow(f->open, &f->open_cap, f->open_count + 1, sizeof *f->open);
  f->open[f->open_count] = (struct segment_dir_open){number, fd, CLOSED};
  return &f->open[f->open_count++];
}

/* The file's descriptor, or -1 with errno set. */
static int fd_of(struct segment_dir *f, unsigned number, int flags)
{
  const struct segment_dir_open *o = open_file(f, number, flags);
  return o != NULL ? o->fd : -1;
}

static int write_at(int fd, uint64_t offset, struct slice bytes)
{
  while (bytes.len > 0) {
    ssize_t n = pwrite(fd, bytes.ptr, bytes.len, (off_t)offset);
    if (n > 0) {
      bytes = slice_of(bytes.ptr + n, bytes.len - (size_t)n);
      offset += (uint64_t)n;
    } else if (n == 0 || errno != EINTR) {
      return n == 0 ? EIO : errno;
    }
  }
  return 0;
}

int segment_dir_read(struct segment_dir *f, unsigned number, uint64_t offset, void *to, size_t len)
{
  int fd = fd_of(f, number, 0);
  char *at = to;
  while (fd >= 0 && len > 0) {
    ssize_t n = pread(fd, at, len, (off_t)offset);
    if (n > 0) {
      at += n;
      offset += (uint64_t)n;
      len -= (size_t)n;
    } else if (n == 0 || errno != EINTR) {
      return n == 0 ? EIO : errno;
    }
  }
  return fd < 0 ? errno : 0;
}

/* For the whole file: from a range, Linux drops no page that it keeps in one unit with pages outside. */
static void drop_cache(int fd)
{
  posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
}

void segment_dir_drop_cache(struct segment_dir *f, unsigned number)
{
  int fd = fd_of(f, number, 0);
  if (fd >= 0) {
    drop_cache(fd);
  }
}

int segment_dir_check(struct segment_dir *f, unsigned number, uint64_t offset, struct slice bytes)
{
  int fd = fd_of(f, number, 0);
  if (fd < 0) {
    return errno;
  }
  drop_cache(fd);
  posix_fadvise(fd, 0, 0, POSIX_FADV_RANDOM); /* what is read ahead would be dropped by the next call */
  char *found = memory_must(malloc(bytes.len + 1));
  int code = segment_dir_read(f, number, offset, found, bytes.len);
  if (code == 0 && memcmp(found, bytes.ptr, bytes.len) != 0) {
    code = EILSEQ;
  }
  free(found);
  return code;
}

/* 0 or an errno. */
static int sync_fd(int fd, bool all)
{
#ifdef __APPLE__
  (void)all;
  bool failed = fcntl(fd, F_FULLFSYNC) != 0;
#else
  bool failed = (all ? fsync(fd) : fdatasync(fd)) != 0;
#endif
  return failed ? errno : 0;
}

/* btrfs writes each change to a new place, so a preallocated file reserves nothing, unless it has this flag. Only an empty file takes it.
 * Other file systems refuse or ignore it. */
static void ask_for_overwrites(int fd)
{
  int flags[2] = {0}; /* the kernel uses an int, but the request is declared with a long */
  if (ioctl(fd, FS_IOC_GETFLAGS, flags) == 0) {
    flags[0] = (flags[0] & ~(FS_COMPR_FL | FS_NOCOMP_FL)) | FS_NOCOW_FL; /* these exclude each other */
    ioctl(fd, FS_IOC_SETFLAGS, flags);
  }
}

bool segment_dir_copies_on_write(int fd)
{
  struct statfs disk;
  int flags[2] = {0};
  return fstatfs(fd, &disk) == 0 && (uint32_t)disk.f_type == BTRFS_SUPER_MAGIC && ioctl(fd, FS_IOC_GETFLAGS, flags) == 0 &&
         (flags[0] & FS_NOCOW_FL) == 0;
}

int segment_dir_reserve(int fd, uint64_t size)
{
  struct stat st;
  struct statvfs disk;
  /* Some file systems, such as ext4, first reserve all that is left, and then return ENOSPC. */
  if (fstat(fd, &st) == 0 && fstatvfs(fd, &disk) == 0 && disk.f_blocks > 0) {
    uint64_t there = (uint64_t)st.st_blocks * 512;
    uint64_t left = (uint64_t)(geteuid() == 0 ? disk.f_bfree : disk.f_bavail) * disk.f_frsize;
    if (size > there && size - there > left) {
      return ENOSPC;
    }
  }
  ask_for_overwrites(fd);
  int code;
  do {
    code = posix_fallocate(fd, 0, (off_t)size);
  } while (code == EINTR);
  return code;
}

int segment_dir_fill(int fd, uint64_t size, bool gently)
{
  char *zeroes = memory_zeroed(ZERO_BYTES, 1);
  int code = 0;
  for (uint64_t at = 0; at < size && code == 0; at += ZERO_BYTES) {
    uint64_t left = size - at;
    code = write_at(fd, at, slice_of(zeroes, left < ZERO_BYTES ? (size_t)left : ZERO_BYTES));
    if (code == 0 && gently) {
      code = sync_fd(fd, false);
      drop_cache(fd); /* or each O_DIRECT write has to */
    }
  }
  free(zeroes);
  return code;
}

int segment_dir_allocate(struct segment_dir *f, unsigned number, uint64_t size, bool zeroed)
{
  int fd = fd_of(f, number, O_CREAT | O_TRUNC);
  int code = fd < 0 ? errno : segment_dir_reserve(fd, size);
  if (code == 0 && zeroed) {
    code = segment_dir_fill(fd, size, false);
  }
  if (code != 0 && fd >= 0) {
    segment_dir_remove(f, number);
  }
  return code;
}

int segment_dir_write(struct segment_dir *f, unsigned number, uint64_t offset, struct slice bytes)
{
  int fd = fd_of(f, number, O_CREAT);
  return fd < 0 ? errno : write_at(fd, offset, bytes);
}

/* Writes with O_DIRECT. EINVAL: not possible for this file or these bytes. */
static int write_direct(struct segment_dir *f, struct segment_dir_open *o, uint64_t offset, struct slice bytes)
{
#ifdef O_DIRECT
  if (o->direct == CLOSED) {
    char name[NAME_BYTES];
    name_of(o->number, name);
    int fd = openat(f->dir, name, O_WRONLY | O_DIRECT | O_DSYNC | O_CLOEXEC);
    o->direct = fd < 0 ? NONE : fd;
  }
  if (o->direct == NONE || offset % BLOCK_BYTES != 0 || bytes.len % BLOCK_BYTES != 0 || bytes.len > DIRECT_BYTES) {
    return EINVAL;
  }
  if (f->block == NULL) {
    f->block = memory_must(aligned_alloc(BLOCK_BYTES, DIRECT_BYTES));
  }
  memcpy(f->block, bytes.ptr, bytes.len);
  return write_at(o->direct, offset, slice_of(f->block, bytes.len));
#else
  (void)f;
  (void)o;
  (void)offset;
  (void)bytes;
  return EINVAL;
#endif
}

int segment_dir_write_through(struct segment_dir *f, unsigned number, uint64_t offset, struct slice bytes)
{
  struct segment_dir_open *o = open_file(f, number, O_CREAT);
  if (o == NULL) {
    return errno;
  }
  int code = write_direct(f, o, offset, bytes);
  if (code == EINVAL) {
    code = write_at(o->fd, offset, bytes);
    code = code != 0 ? code : sync_fd(o->fd, false);
  }
  if (bytes.len > DIRECT_BYTES) {
    drop_cache(o->fd); /* or it grows to the size of a snapshot */
  }
  return code;
}

int segment_dir_sync(struct segment_dir *f, unsigned number, bool all)
{
  int fd = fd_of(f, number, 0);
  int code = fd < 0 ? errno : sync_fd(fd, all);
  return code != 0 ? code : all && fsync(f->dir) != 0 ? errno : 0;
}

int segment_dir_remove(struct segment_dir *f, unsigned number)
{
  char name[NAME_BYTES];
  name_of(number, name);
  for (size_t i = 0; i < f->open_count; i++) {
    if (f->open[i].number == number) {
      close_file(&f->open[i]);
      f->open[i] = f->open[--f->open_count];
      break;
    }
  }
  return unlinkat(f->dir, name, 0) != 0 && errno != ENOENT ? errno : 0;
}

int segment_dir_clear(struct segment_dir *f)
{
  for (; f->found_count > 0; f->found_count--) {
    int code = segment_dir_remove(f, f->found[f->found_count - 1].number);
    if (code != 0) {
      return code;
    }
  }
  return 0;
}
