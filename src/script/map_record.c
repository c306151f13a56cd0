/* Keys and values of a vortex.map as bytes (map_record.h): a byte for the kind, then the content. */
#include "script/map_record.h"

#include <math.h>
#include <stdint.h>
#include <string.h>

#define SIGN (UINT64_C(1) << 63)

/* A number is its floor, so that integers and floats sort among each other. A float adds its bits. */
enum key_kind {
  KEY_FALSE,
  KEY_TRUE,
  KEY_NULL,
  KEY_BELOW_INTEGERS,
  KEY_NUMBER,
  KEY_ABOVE_INTEGERS,
  KEY_STRING,
};

static void write_big_endian(uint64_t word, struct buf *out)
{
  for (int shift = 56; shift >= 0; shift -= 8) {
    buf_append_char(out, (char)(word >> shift));
  }
}

static uint64_t read_big_endian(const char *bytes)
{
  uint64_t word = 0;
  for (int i = 0; i < 8; i++) {
    word = word << 8 | (unsigned char)bytes[i];
  }
  return word;
}

static void write_integer_key(lua_Integer integer, struct buf *out)
{
  buf_append_char(out, KEY_NUMBER);
  write_big_endian((uint64_t)integer ^ SIGN, out);
}

static void write_float_key(lua_Number real, struct buf *out)
{
  if (real < -0x1p63 || real >= 0x1p63) {
    buf_append_char(out, real < 0 ? KEY_BELOW_INTEGERS : KEY_ABOVE_INTEGERS);
  } else {
    write_integer_key((lua_Integer)floor(real), out);
    if (real == floor(real)) {
      return;
    }
  }
  uint64_t bits;
  memcpy(&bits, &real, sizeof bits);
  write_big_endian(real < 0 ? ~bits : bits | SIGN, out);
}

bool map_record_write_key(const struct state_value *key, struct buf *out)
{
  switch (key->kind) {
  case STATE_BOOLEAN:
    buf_append_char(out, key->as.boolean ? KEY_TRUE : KEY_FALSE);
    return true;
  case STATE_NULL:
    buf_append_char(out, KEY_NULL);
    return true;
  case STATE_INTEGER:
    write_integer_key(key->as.integer, out);
    return true;
  case STATE_FLOAT:
    if (isnan(key->as.real)) {
      return false;
    }
    write_float_key(key->as.real, out);
    return true;
  case STATE_STRING:
    buf_append_char(out, KEY_STRING);
    buf_append_slice(out, key->as.string);
    return true;
  default:
    return false;
  }
}

struct state_value map_record_read_key(struct slice bytes)
{
  enum key_kind kind = (enum key_kind)bytes.ptr[0];
  if (kind == KEY_STRING) {
    return (struct state_value){.kind = STATE_STRING, .as.string = slice_of(bytes.ptr + 1, bytes.len - 1)};
  }
  if (kind <= KEY_NULL) {
    return (struct state_value){.kind = kind == KEY_NULL ? STATE_NULL : STATE_BOOLEAN, .as.boolean = kind == KEY_TRUE};
  }
  uint64_t word = read_big_endian(bytes.ptr + bytes.len - sizeof word);
  if (kind == KEY_NUMBER && bytes.len == 1 + sizeof word) {
    return (struct state_value){.kind = STATE_INTEGER, .as.integer = (lua_Integer)(word ^ SIGN)};
  }
  struct state_value key = {.kind = STATE_FLOAT};
  word = (word & SIGN) != 0 ? word ^ SIGN : ~word;
  memcpy(&key.as.real, &word, sizeof word);
  return key;
}

void map_record_write_value(const struct state_value *value, struct buf *out)
{
  buf_append_char(out, (char)value->kind);
  switch (value->kind) {
  case STATE_BOOLEAN:
    buf_append_char(out, (char)value->as.boolean);
    break;
  case STATE_INTEGER:
    buf_append(out, &value->as.integer, sizeof value->as.integer);
    break;
  case STATE_FLOAT:
    buf_append(out, &value->as.real, sizeof value->as.real);
    break;
  case STATE_OTHER:
    buf_append(out, &value->as.slot, sizeof value->as.slot);
    break;
  case STATE_STRING:
    buf_append_slice(out, value->as.string);
    break;
  default:
    break;
  }
}

struct state_value map_record_read_value(struct slice bytes)
{
  struct state_value value = {.kind = (enum state_kind)bytes.ptr[0]};
  const char *content = bytes.ptr + 1;
  switch (value.kind) {
  case STATE_BOOLEAN:
    value.as.boolean = *content != 0;
    break;
  case STATE_INTEGER:
    memcpy(&value.as.integer, content, sizeof value.as.integer);
    break;
  case STATE_FLOAT:
    memcpy(&value.as.real, content, sizeof value.as.real);
    break;
  case STATE_OTHER:
    memcpy(&value.as.slot, content, sizeof value.as.slot);
    break;
  default:
    value.as.string = slice_of(content, bytes.len - 1);
  }
  return value;
}
