/* How often each method was called in the last seconds, and how long its answers took. */
#ifndef PHALANX_SERIES_CALL_RATES_H
#define PHALANX_SERIES_CALL_RATES_H

#include "node/node_report.h"

/* Time between two looks: long enough that rare calls are seen. */
#define CALL_RATES_MS 5000

/* Zeroed before its first use. */
struct call_rates {
    uint64_t looked_ms; /* 0: never */
    size_t count;
    struct {
        const char *method;
        uint64_t answered;
        uint64_t taken_us;
    } before[NODE_METHODS_MAX];
};

/* Fill `report->load.calls` from `report->methods`, if it is time to. */
void call_rates_fill(struct call_rates *rates, uint64_t now_ms, struct node_report *report);

#endif
