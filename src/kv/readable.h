/* The keys that a user may read, for those who must not name others. */
#ifndef PHALANX_KV_READABLE_H
#define PHALANX_KV_READABLE_H

#include "kv/kv.h"

/* The spans are sorted, and neither overlap nor touch. Each `end` is exclusive, and empty if there
 * is no bound. They are borrowed until the next call of the machine. An unknown user has none. The
 * statuses are those of kv_machine_apply(). */
[[nodiscard]] enum status kv_machine_readable(struct kv_machine *m, struct bytes user,
                                              const struct kv_span **ret_spans, size_t *ret_count);

#endif
