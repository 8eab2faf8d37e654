#include "phalanx/shared/mirrors/turn_cause.h"

#include <string.h>

static const char *const names[] = {
    [TURN_CAUSE_FAILED] = "failed",
    [TURN_CAUSE_TIMED_OUT] = "timed_out",
    [TURN_CAUSE_VANISHED] = "vanished",
    [TURN_CAUSE_CRASHED] = "crashed",
};

const char *turn_cause_name(enum turn_cause cause) {
    return names[cause];
}

enum turn_cause turn_cause_of(const char *name) {
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (strcmp(name, names[i]) == 0)
            return (enum turn_cause)i;
    return TURN_CAUSE_FAILED;
}

enum turn_cause turn_cause_cut(char *host) {
    char *slash = strchr(host, '/');
    if (slash == nullptr)
        return TURN_CAUSE_FAILED;
    *slash = '\0';
    return turn_cause_of(slash + 1);
}
