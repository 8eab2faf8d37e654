/* Parses the durations in flags and settings, such as 90s, 1.5h or 1h30m. */
#ifndef PHALANX_BASE_TIMESPAN_H
#define PHALANX_BASE_TIMESPAN_H

#include "base/check.h"

#include <stdbool.h>
#include <stdint.h>

#define TIMESPAN_MILLISECOND_NS UINT64_C(1000000)
#define TIMESPAN_SECOND_NS UINT64_C(1000000000)

enum timespan_syntax {
    TIMESPAN_GO,       /* what etcd accepts: the units from ns to h, without spaces */
    TIMESPAN_EXTENDED, /* also days, weeks, words, spaces and a plain 0: "7d" or "1 hour 30 min" */
};

/* False: the text is not a duration, or it exceeds three centuries. */
MUST_USE bool timespan_parse(const char *text, enum timespan_syntax syntax, uint64_t *ret_ns);

/* Likewise for a duration that `suffix` follows, as in "10m ago". */
MUST_USE bool timespan_parse_before(const char *text, const char *suffix,
                                    enum timespan_syntax syntax, uint64_t *ret_ns);

#endif
