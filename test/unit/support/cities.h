/* Five voters in five cities. The round trips are those that Microsoft publishes for its regions
 * there. */
#ifndef PHALANX_TEST_CITIES_H
#define PHALANX_TEST_CITIES_H

#include "node/node_report.h"

enum city { JNB, LHR, ORD, SIN, FRA, CITIES };

extern const uint64_t cities_trips_ms[CITIES][CITIES];

static inline uint64_t city_id(enum city city) {
    return (uint64_t)city + 1;
}

/* All are well and have no clients. The member "jnb-1" is in the region "jnb". */
void cities_fill(struct node_member members[static CITIES]);

/* All round trips take so much of what is usual. */
void cities_set_trips(struct node_member members[static CITIES], uint64_t percent);

#endif
