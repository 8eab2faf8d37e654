/* The CLI's retry intervals. They grow with the length of an outage, and are random, so that a
 * fleet of clients does not sustain the overload that made its requests fail. */
#ifndef PHALANX_CLI_BACKOFF_H
#define PHALANX_CLI_BACKOFF_H

#include <stdint.h>

/* `bound` is not 0. */
uint64_t cli_random_below(uint64_t bound);

/* Between half of `longest_ms` and all of it. */
uint64_t cli_jitter_ms(uint64_t longest_ms);

/* From one attempt at a server, which is a request or a dial, to the next one there. */
uint64_t cli_backoff_retry_ms(uint64_t outage_ms);

/* From a dial until another one may take its place: while it hangs, and once it has connected. */
uint64_t cli_backoff_hanging_ms(uint64_t outage_ms);
uint64_t cli_backoff_replace_ms(uint64_t outage_ms);

#endif
