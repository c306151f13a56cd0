/* Options from the environment: VORTEX_TLS_CERT=FILE is --tls-cert FILE.
 *
 * An empty variable counts as unset, and blanks around a value are ignored. An option without a value takes 1, true, yes or on, and their
 * opposites. */
#ifndef VORTEX_APP_ENVIRONMENT_H
#define VORTEX_APP_ENVIRONMENT_H

#include "app/command_line.h"

/* The value of an option such as "--config", valid while the environment is not changed; NULL = unset. */
const char *environment_get(const char *option);

/* Stores all options that are set in `target`. False: a message with the variable's name is on stderr. */
bool environment_read(const struct command_line *c, void *target);

#endif
