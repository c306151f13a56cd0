/* Unsigned integers as little-endian bytes at any alignment, for formats on disk and on the wire. */
#ifndef VORTEX_BASE_BYTES_H
#define VORTEX_BASE_BYTES_H

#include <stdint.h>

static inline void bytes_put16(char *p, uint16_t x)
{
  p[0] = (char)x;
  p[1] = (char)(x >> 8);
}

static inline void bytes_put32(char *p, uint32_t x)
{
  for (int i = 0; i < 4; i++) {
    p[i] = (char)(x >> 8 * i);
  }
}

static inline void bytes_put64(char *p, uint64_t x)
{
  for (int i = 0; i < 8; i++) {
    p[i] = (char)(x >> 8 * i);
  }
}

static inline uint16_t bytes_get16(const char *p)
{
  return (uint16_t)((unsigned char)p[0] | (unsigned char)p[1] << 8);
}

static inline uint32_t bytes_get32(const char *p)
{
  uint32_t x = 0;
  for (int i = 3; i >= 0; i--) {
    x = x << 8 | (unsigned char)p[i];
  }
  return x;
}

static inline uint64_t bytes_get64(const char *p)
{
  return (uint64_t)bytes_get32(p + 4) << 32 | bytes_get32(p);
}

#endif
