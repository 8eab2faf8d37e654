#include "phalanx/config/run/unit.h"

#include "base/check.h"
#include "os/notify.h"
#include "phalanx/output/output.h"

#include <stdlib.h>
#include <string.h>

constexpr uint64_t PINGS_PER_TIMEOUT = 4;

void run_unit_init(struct run_unit *unit) {
    const char *socket = getenv("NOTIFY_SOCKET"), *timeout_us = getenv("WATCHDOG_USEC");
    *unit = (struct run_unit){.socket = nullptr, .ping_ms = UINT64_MAX};
    if (socket == nullptr || socket[0] == '\0')
        return;
    unit->socket = strdup(socket);
    CHECK(unit->socket != nullptr);
    uint64_t timeout_ms = timeout_us != nullptr ? strtoull(timeout_us, nullptr, 10) / 1000 : 0;
    if (timeout_ms >= PINGS_PER_TIMEOUT)
        unit->ping_ms = timeout_ms / PINGS_PER_TIMEOUT;
    CHECK(unsetenv("NOTIFY_SOCKET") == 0 && unsetenv("WATCHDOG_USEC") == 0 &&
          unsetenv("WATCHDOG_PID") == 0);
}

void run_unit_say_ready(struct run_unit *unit) {
    if (unit->socket == nullptr || unit->is_ready)
        return;
    int error = notify_send(unit->socket, "READY=1");
    if (error != 0 && !unit->has_warned)
        cli_error("run: cannot tell systemd that the program is ready: NOTIFY_SOCKET %s: %s",
                  unit->socket, strerror(error));
    unit->is_ready = error == 0;
    unit->has_warned |= error != 0;
}

void run_unit_ping(const struct run_unit *unit) {
    if (unit->ping_ms != UINT64_MAX)
        (void)notify_send(unit->socket, "WATCHDOG=1"); /* the next ping follows in time */
}
