#include "world.h"

#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

#define EXPIRE_EVERY_MS 500 /* as in etcd */

struct world world;

struct cluster *world_source(void) {
    return world.servers[PORT_SOURCE].cluster;
}

struct cluster *world_target(void) {
    return world.servers[PORT_TARGET].cluster;
}

uint64_t world_below(uint64_t bound) {
    return sim_random_below(&world.random, bound);
}

bool world_happens_every(uint64_t ms) {
    return world_below(ms / WORLD_TICK_MS) == 0;
}

void world_elapse(uint64_t ms) {
    uint64_t until_ms = world.now_ms + ms;
    while (world.now_ms / WORLD_TICK_MS < until_ms / WORLD_TICK_MS) {
        world.now_ms += WORLD_TICK_MS - world.now_ms % WORLD_TICK_MS;
        applications_tick();
        if (world.now_ms % EXPIRE_EVERY_MS == 0) {
            cluster_expire_leases(world_source());
            cluster_expire_leases(world_target());
        }
        faults_tick();
        run_tick();
    }
    world.now_ms = until_ms;
}

void world_trace(const char *format, ...) {
    if (!world.is_verbose)
        return;
    va_list arguments;
    va_start(arguments, format);
    printf("%8.2f  ", (double)world.now_ms / 1000);
    vprintf(format, arguments);
    putchar('\n');
    va_end(arguments);
}

void world_fail(const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    vdprintf(world.report_fd, format, arguments);
    va_end(arguments);
    fflush(stdout);
    _exit(1);
}
