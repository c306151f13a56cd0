/* Mixing of 64-bit values: keys for reproducible random numbers, hashes of traces. Not for secrets.
 *
 * mix_word is the finaliser of splitmix64 (Steele, Lea, Flood 2014). Equal input gives equal output on all machines of one byte order. */
#ifndef VORTEX_BASE_MIX_H
#define VORTEX_BASE_MIX_H

#include <stdint.h>
#include <string.h>

#include "base/slice.h"

static inline uint64_t mix_word(uint64_t x)
{
  x += UINT64_C(0x9e3779b97f4a7c15);
  x = (x ^ (x >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
  x = (x ^ (x >> 27)) * UINT64_C(0x94d049bb133111eb);
  return x ^ (x >> 31);
}

/* The key of child `b` of `a`; the order of the arguments matters. */
static inline uint64_t mix_pair(uint64_t a, uint64_t b)
{
  return mix_word(a ^ mix_word(b));
}

/* Up to seven bytes as a word, as memcpy puts them into a zero. That would stall the processor: it cannot pass narrow stores on to a wide
 * load. */
static inline uint64_t mix_short_word(const char *p, size_t n)
{
#if __BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__
  const unsigned char *u = (const unsigned char *)p;
  if (n < 4) {
    return n == 0 ? 0 : u[0] | (uint64_t)u[n / 2] << 8 * (n / 2) | (uint64_t)u[n - 1] << 8 * (n - 1);
  }
  uint32_t first, last;
  memcpy(&first, p, 4);
  memcpy(&last, p + n - 4, 4);
  return first | (uint64_t)last << 8 * (n - 4);
#else
  uint64_t word = 0;
  memcpy(&word, n > 0 ? p : "", n);
  return word;
#endif
}

/* Mixes bytes into a hash, eight at a time. */
static inline uint64_t mix_bytes(uint64_t hash, struct slice bytes)
{
  const char *p = bytes.ptr;
  size_t n = bytes.len;
  uint64_t word;
  for (; n >= 8; p += 8, n -= 8) {
    memcpy(&word, p, 8);
    hash = (hash ^ word) * UINT64_C(0x9fb21c651e98df25);
    hash ^= hash >> 32;
  }
  return mix_word(hash ^ mix_short_word(p, n) ^ (uint64_t)bytes.len << 56);
}

#endif
