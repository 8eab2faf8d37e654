/* Which keys `env` may turn into variables. */
#ifndef PHALANX_CLI_ENV_NAMES_H
#define PHALANX_CLI_ENV_NAMES_H

#include "base/bytes.h"

#include <stdbool.h>

/* Whether a shell accepts it: letters, digits and underscores, and no digit first. */
bool env_is_name(struct bytes name);

/* Whether this variable would let the key's writer run code on the host, or redirect its traffic,
 * through a loader, a shell or a common runtime. No list knows the settings of every program. */
bool env_gives_control(const char *name, struct bytes value);

#endif
