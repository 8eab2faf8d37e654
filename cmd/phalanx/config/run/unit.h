/* `run` is the main process of its systemd unit, and so speaks for it. The program does not see
 * systemd's socket: when it stops for a restart, it would say that the unit is stopping. */
#ifndef PHALANX_CLI_RUN_UNIT_H
#define PHALANX_CLI_RUN_UNIT_H

#include <stdint.h>

struct run_unit {
    char *socket;     /* nullptr: nobody listens */
    uint64_t ping_ms; /* the longest time between two pings; UINT64_MAX: there is no watchdog */
    bool is_ready;    /* systemd has heard so */
    bool has_warned;  /* that it has not */
};

/* Takes systemd's variables out of the environment, so call it before any thread starts. The unit
 * lasts until the process ends. */
void run_unit_init(struct run_unit *unit);

/* Call it whenever the program works. */
void run_unit_say_ready(struct run_unit *unit);

/* Tells the watchdog, if there is one, that this process runs. Any thread may call it. */
void run_unit_ping(const struct run_unit *unit);

#endif
