/* What the manual promises, judged by the truth and not by the keys. */
#include "turns/world.h"

static void fail(struct world *w, const char *failure) {
    if (w->failure == NULL)
        w->failure = failure;
}

bool is_bad(const struct world *w, const struct turn_folder *folders) {
    size_t last = w->folder_count - 1;
    bool is_cured = last > 0 && w->folders[last].is_cure[folders[last].newest];
    return (w->folders[0].is_bad[folders[0].newest] && !is_cured) ||
           w->folders[last].is_bad[folders[last].newest];
}

int64_t *judge_of(struct world *w, const struct turn_folder *folders) {
    return &w->judges[folders[0].newest][folders[w->folder_count - 1].newest];
}

static bool changes(const struct host *host, size_t folder) {
    return host->folders[folder].newest != host->folders[folder].running;
}

static bool is_untested(const struct world *w, const struct host *host, size_t folder) {
    return changes(host, folder) && !w->folders[folder].has_passed[host->folders[folder].newest];
}

/* A host that was down anyway, and starts with what has passed, interrupts nothing. */
static bool counts(const struct world *w, const struct host *host, size_t folder) {
    return host->turn.condition == TURN_HOST_UP
               ? changes(host, folder)
               : host->turn.condition == TURN_HOST_DOWN && is_untested(w, host, folder);
}

void check_restart(struct world *w, const struct host *host) {
    for (size_t folder = 0; folder < w->folder_count; folder++) {
        size_t count = 1;
        bool has_first = is_untested(w, host, folder);
        if (!counts(w, host, folder))
            continue;
        if (has_first && *judge_of(w, host->folders) != 0)
            fail(w, "a second host tries a rejected change");
        for (const struct host *other = w->hosts; other < w->hosts + w->host_count; other++) {
            if (other->phase != RESTARTS || !counts(w, other, folder))
                continue;
            count++;
            has_first |= is_untested(w, other, folder);
        }
        if (count > 1 && has_first)
            fail(w, "the first host is not alone");
        if (count > 1 && 4 * count > w->host_count)
            fail(w, "more than a quarter of the hosts restart at once");
    }
}

static void check_host_at_end(struct world *w, const struct host *host) {
    if (host->phase != WAITS || host->is_broken)
        return;
    if (!is_bad(w, host->folders) && host->step != TURN_DONE)
        fail(w, "a good change does not reach every host");
    if (host->step == TURN_WAIT)
        fail(w, "a host waits for ever");
    for (size_t folder = 0; folder < w->folder_count; folder++)
        if (host->folders[folder].newest != w->folders[folder].version)
            fail(w, "a host has missed a change");
}

void check_end(struct world *w) {
    for (size_t i = 0; i < w->host_count; i++)
        check_host_at_end(w, &w->hosts[i]);
    for (size_t folder = 0; folder < w->folder_count; folder++)
        if (w->folders[folder].record_lease != 0 ||
            store_has_other_key(w, folder, (struct turn_lane){0, UINT32_MAX}, 0))
            fail(w, "an idle host holds a turn");
}
