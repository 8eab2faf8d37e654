/* The scrubber: one thread that slowly reads and checks all stored records, also those that nobody
 * asks for, and reports damage. */
#ifndef PHALANX_RUNTIME_SCRUBBER_H
#define PHALANX_RUNTIME_SCRUBBER_H

#include "runtime/state_ref.h"
#include "store/store.h"

struct scrubber;

/* Starts the thread; borrows both stores. `records_per_second` above 0. Both limits apply to each
 * store; `bytes_per_second` 0: none. */
enum status scrubber_new(struct store_log *log, struct state_refs *states,
                         uint64_t records_per_second, uint64_t bytes_per_second,
                         struct scrubber **ret_scrubber);

/* Stops and joins the thread. */
void scrubber_free(struct scrubber *scrubber);

/* Damaged records, and full passes whose count or hash was wrong, so far. Any thread. */
uint64_t scrubber_damaged(const struct scrubber *scrubber);

#endif
