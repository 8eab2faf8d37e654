/* How a program behaves with its values. */
#include "turns/world.h"

#include <string.h>

enum habit habit_of(const struct world *w, const char *values) {
    size_t last = w->folder_count - 1;
    if (values[0] == FOREIGN)
        return WORKS;
    const struct version *first = &w->folders[0].versions[(size_t)values[0]];
    const struct version *second = &w->folders[last].versions[(size_t)values[last]];
    if (first->habit == IS_INVALID)
        return IS_INVALID;
    return second->habit != WORKS || second->is_cure ? second->habit : first->habit;
}

/* Without a check, `run` can only know of failures that end the program. */
void program_start(struct world *w, struct host *host) {
    struct program *p = &host->program;
    uint64_t ready_at_ms = w->now_ms + host->start_ms;
    *p = (struct program){.is_running = true,
                          .habit = habit_of(w, host->machine.current.block),
                          .started_at_ms = w->now_ms,
                          .serves_at_ms = ready_at_ms,
                          .exits_at_ms = NEVER,
                          .kills_at_ms = NEVER};
    memcpy(p->values, host->machine.current.block, w->folder_count);
    w->active_at_ms = w->now_ms;
    if (!w->has_check[host->service] && (p->habit == HANGS || host->broken_since_ms != NEVER))
        p->habit = EXITS;
    trace(w, host, "starts contents %d and %d, with habit %d, %s a check", p->values[0],
          p->values[1], p->habit, w->has_check[host->service] ? "with" : "without");
    if (p->habit == EXITS || p->habit == HANGS || p->habit == KILLS_UNIT)
        p->serves_at_ms = NEVER;
    if (p->habit == EXITS)
        p->exits_at_ms = ready_at_ms;
    if (p->habit == CRASHES_SOON)
        p->exits_at_ms = ready_at_ms + 5 * SECOND_MS;
    if (p->habit == CRASHES_LATE)
        p->exits_at_ms = ready_at_ms + 60 * SECOND_MS;
    if (p->habit == KILLS_UNIT)
        p->kills_at_ms = ready_at_ms;
}

bool program_has_exited(const struct world *w, const struct host *host) {
    return host->program.is_running && w->now_ms >= host->program.exits_at_ms;
}

bool program_serves(const struct world *w, const struct host *host) {
    bool is_broken = host->broken_since_ms != NEVER && w->has_check[host->service];
    return host->program.is_running && w->now_ms >= host->program.serves_at_ms &&
           !program_has_exited(w, host) && !is_broken;
}
