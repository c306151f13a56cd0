/* Option files: any bytes are read or refused, and any text in quotes is the value as it stands. */
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "app/config_file.h"
#include "check.h"

struct values {
  const char *text;
  bool flag;
};

static const struct option_row rows[] = {
    {"--a", "TEXT", option_text, .offset = offsetof(struct values, text)},
    {"--b", NULL, option_flag, .offset = offsetof(struct values, flag)},
    {0},
};

/* Returns the value of `a`, which points into *text; NULL = there is none, or the file is refused. */
static const char *read_value(struct slice file, struct buf *text)
{
  struct values v = {0};
  char path[32];
  int fd = memfd_create("options", 0);
  CHECK(fd >= 0 && write(fd, file.ptr, file.len) == (ssize_t)file.len);
  snprintf(path, sizeof path, "/dev/fd/%d", fd);
  buf_clear(text);
  char messages[256]; /* a line for each refused file would flood the fuzzer's log */
  FILE *log = stderr;
  stderr = fmemopen(messages, sizeof messages, "w");
  bool good = config_file_read(path, &(struct command_line){.rows = rows}, &v, text);
  fclose(stderr);
  stderr = log;
  close(fd);
  return good ? v.text : NULL;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
  struct slice input = slice_of((const char *)data, size);
  struct buf file = {0};
  struct buf text = {0};
  const char *value = read_value(input, &text);
  CHECK(value == NULL || (value[0] != '\0' && strchr(value, '\n') == NULL));
  if (size > 0 && memchr(data, '"', size) == NULL && memchr(data, '\n', size) == NULL && memchr(data, '\0', size) == NULL) {
    buf_append_str(&file, "a = \"");
    buf_append_slice(&file, input);
    buf_append_str(&file, "\" # a comment\r\n");
    value = read_value(buf_slice(&file), &text);
    CHECK(value != NULL && slice_equal(slice_of(value, strlen(value)), input));
  }
  buf_free(&file);
  buf_free(&text);
  return 0;
}
