/* The loop of a host, as in turns.c and run.c of the CLI. */
#include "turns/world.h"

void host_start(struct world *w, size_t index, bool has_values) {
    struct host *host = &w->hosts[index];
    host->phase = READS_FOLDERS;
    host->lease = ++w->revision;
    host->turn = (struct turn_host){host->folders, w->folder_count, .group = 1,
                                    .condition = has_values ? TURN_HOST_DOWN : TURN_HOST_NEW};
    for (size_t i = 0; i < w->folder_count; i++)
        host->folders[i] =
            (struct turn_folder){.running = has_values ? host->folders[i].running : 0};
}

static void read_folders(struct world *w, struct host *host) {
    for (size_t i = 0; i < w->folder_count; i++)
        host->folders[i].newest = w->folders[i].version;
    if (turn_combination(&host->turn) != host->seen)
        host->turn.is_settled = host->turn.is_resting = false;
    host->seen = turn_combination(&host->turn);
    host->read_revision = w->revision;
    host->is_woken = false;
    host->folder = 0;
    host->phase = READS_RECORD;
}

static void read_record(const struct world *w, struct host *host) {
    const struct shared_folder *shared = &w->folders[host->folder];
    host->folders[host->folder].record = shared->record;
    host->folders[host->folder].owns_record = shared->record_lease == host->lease;
    host->record_revisions[host->folder] = shared->record_revision;
    host->phase = shared->record_revision > host->read_revision ? READS_FOLDERS : READS_LANE;
}

static void start_with_good_values(struct world *w, struct host *host) {
    const struct turn_folder *obstacle = host->turn.obstacle;
    for (size_t i = 0; i < w->folder_count && host->turn.condition == TURN_HOST_NEW; i++)
        host->folders[i].running =
            &host->folders[i] == obstacle ? obstacle->record.good_version : 1;
    host->turn.condition = TURN_HOST_UP;
    host->phase = READS_FOLDERS;
}

static void choose(struct world *w, struct host *host) {
    host->step = turn_choose(&host->turn);
    if (host->step == TURN_GO)
        check_restart(w, host);
    host->phase = host->step == TURN_WRITE ? WRITES : host->step == TURN_GO ? RESTARTS : WAITS;
    if (host->phase == WAITS && host->turn.condition != TURN_HOST_UP)
        start_with_good_values(w, host);
}

static void read_lane(struct world *w, size_t index) {
    struct host *host = &w->hosts[index];
    struct turn_folder *folder = &host->folders[host->folder];
    folder->has_key = w->folders[host->folder].key_leases[index] == host->lease;
    host->key_revisions[host->folder] = w->folders[host->folder].key_revisions[index];
    folder->is_lane_busy =
        store_has_other_key(w, host->folder, turn_lane(folder, host->key), host->lease);
    host->phase = READS_RECORD;
    if (++host->folder == w->folder_count)
        choose(w, host);
}

static void write_plan(struct world *w, size_t index) {
    struct host *host = &w->hosts[index];
    struct plan plan = {index, .lease = host->lease};
    for (size_t i = 0; i < w->folder_count; i++) {
        const struct turn_folder *folder = &host->folders[i];
        plan.folders[i] = *folder;
        plan.key_revisions[i] = host->key_revisions[i];
        plan.record_revisions[i] = host->record_revisions[i];
        if (folder->write != TURN_KEEP && folder->write != TURN_DELETE)
            plan.records[i] = turn_new_record(&host->turn, folder);
        plan.records[i].lane_count = turn_lane_count(w->host_count);
    }
    bool is_late =
        w->has_faults && w->late_count < LATE_PLANS_MAX && sim_random_percent(&w->random, 10);
    if (is_late)
        w->late_plans[w->late_count++] = plan;
    if (!is_late || sim_random_percent(&w->random, 50)) /* the request, or its retry */
        store_apply(w, &plan);
    host->phase = READS_FOLDERS;
}

/* A new host has nothing to return to, and gives no verdict. */
static void end_restart(struct world *w, struct host *host) {
    bool is_new = host->turn.condition == TURN_HOST_NEW;
    bool has_passed = !host->is_broken && !is_bad(w, host->folders);
    for (size_t i = 0; i < w->folder_count && (has_passed || is_new); i++) {
        host->folders[i].running = host->folders[i].newest;
        w->folders[i].has_passed[host->folders[i].newest] |= has_passed;
    }
    host->turn.tried = host->seen;
    host->turn.is_resting = host->is_broken && !is_new;
    if (!is_new && !host->is_broken)
        host->turn.verdict = has_passed ? TURN_GOOD : TURN_BAD;
    if (host->turn.verdict == TURN_BAD)
        *judge_of(w, host->folders) = host->lease;
    host->turn.condition = TURN_HOST_UP;
    host->phase = READS_FOLDERS;
}

/* Without faults, a resting host rests for good, so that the run ends. */
static bool end_wait(struct world *w, struct host *host) {
    if (!host->is_woken && host->step == TURN_WAIT && !host->turn.is_settled)
        host->turn.is_settled = true;
    else if (host->turn.is_resting && w->has_faults && sim_random_percent(&w->random, 5))
        host->turn.is_resting = false;
    else if (!host->is_woken)
        return false;
    host->phase = READS_FOLDERS;
    return true;
}

bool host_step(struct world *w, size_t index) {
    struct host *host = &w->hosts[index];
    w->request_count += host->phase != DEAD && host->phase != RESTARTS && host->phase != WAITS;
    switch (host->phase) {
    case DEAD: return false;
    case READS_FOLDERS: read_folders(w, host); break;
    case READS_RECORD: read_record(w, host); break;
    case READS_LANE: read_lane(w, index); break;
    case WRITES: write_plan(w, index); break;
    case RESTARTS:
        if (sim_random_percent(&w->random, 5)) /* it takes much longer than a request */
            end_restart(w, host);
        break;
    case WAITS: return end_wait(w, host);
    }
    return true;
}
