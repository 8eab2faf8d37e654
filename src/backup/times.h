/* Moments, as operators write them. */
#ifndef PHALANX_BACKUP_TIMES_H
#define PHALANX_BACKUP_TIMES_H

#include <stdbool.h>
#include <stdint.h>

/* RFC 3339, "now", or a duration before now, with or without "ago". Every flag that takes a moment
 * uses this. Moments are milliseconds since 1970, above 0. */
bool backup_parse_time(const char *text, uint64_t now_ms, uint64_t *ret_at_ms);

#endif
