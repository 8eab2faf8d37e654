#include "support/cities.h"

#include <stdio.h>
#include <string.h>

const uint64_t cities_trips_ms[CITIES][CITIES] = {
    {0, 163, 234, 181, 165}, {163, 0, 98, 168, 17},  {234, 98, 0, 207, 111},
    {181, 168, 207, 0, 168}, {165, 17, 111, 168, 0},
};

void cities_set_trips(struct node_member members[static CITIES], uint64_t percent) {
    for (size_t i = 0; i < CITIES; i++) {
        struct node_digest *digest = &members[i].digest;
        digest->trip_count = 0;
        for (size_t j = 0; j < CITIES; j++)
            if (i != j)
                digest->trips[digest->trip_count++] =
                    (struct node_trip){.identity = city_id(j),
                                       .us = cities_trips_ms[i][j] * 10 * percent};
    }
}

void cities_fill(struct node_member members[static CITIES]) {
    static const char *const names[CITIES] = {"jnb", "lhr", "ord", "sin", "fra"};
    memset(members, 0, CITIES * sizeof *members);
    for (size_t i = 0; i < CITIES; i++) {
        members[i].identity = city_id(i);
        members[i].is_voter = true;
        members[i].is_connected = true;
        members[i].digest.uptime_ms = UINT64_MAX;
        members[i].digest.sync_p99_us = NODE_UNKNOWN;
        snprintf(members[i].name, sizeof members[i].name, "%s-1", names[i]);
        snprintf(members[i].digest.region, sizeof members[i].digest.region, "%s", names[i]);
    }
    cities_set_trips(members, 100);
}
