/* The keys, their leases and their watches. */
#include "turns/world.h"

static bool contains(struct turn_lane lane, uint32_t key) {
    return key >= lane.first && key <= lane.last;
}

static void wake_all(struct world *w) {
    for (size_t i = 0; i < w->host_count; i++)
        w->hosts[i].is_woken = true;
}

static void set_record(struct world *w, size_t folder, struct turn_record record, int64_t lease) {
    struct shared_folder *shared = &w->folders[folder];
    shared->record = record;
    shared->record_lease = lease;
    shared->record_revision = record.state != TURN_NO_RECORD ? w->revision : 0;
    wake_all(w);
}

static void set_key(struct world *w, size_t folder, size_t owner, int64_t lease) {
    w->folders[folder].key_leases[owner] = lease;
    w->folders[folder].key_revisions[owner] = lease != 0 ? w->revision : 0;
    for (size_t i = 0; i < w->host_count; i++) {
        struct host *host = &w->hosts[i];
        const struct turn_lane lane = turn_lane(&host->folders[folder], host->key);
        host->is_woken |= contains(lane, w->hosts[owner].key);
    }
}

bool store_has_other_key(const struct world *w, size_t folder, struct turn_lane lane,
                         int64_t lease) {
    for (size_t i = 0; i < w->host_count; i++) {
        int64_t found = w->folders[folder].key_leases[i];
        if (found != 0 && found != lease && contains(lane, w->hosts[i].key))
            return true;
    }
    return false;
}

void store_change(struct world *w, size_t folder) {
    w->revision++;
    w->folders[folder].version++;
    wake_all(w);
}

static bool may_apply(const struct world *w, const struct plan *plan) {
    const struct host *host = &w->hosts[plan->host];
    for (size_t i = 0; i < w->folder_count; i++) {
        const struct turn_folder *folder = &plan->folders[i];
        bool takes_key = folder->wants_key && !folder->has_key;
        bool frees_key = folder->has_key && !folder->wants_key;
        if (w->folders[i].record_revision != plan->record_revisions[i] ||
            (frees_key && w->folders[i].key_revisions[plan->host] != plan->key_revisions[i]) ||
            (takes_key && store_has_other_key(w, i, turn_lane(folder, host->key), 0)) ||
            ((takes_key || folder->write == TURN_CLAIM) && plan->lease != host->lease))
            return false;
    }
    return true;
}

void store_apply(struct world *w, const struct plan *plan) {
    if (!may_apply(w, plan))
        return;
    w->revision++;
    for (size_t i = 0; i < w->folder_count; i++) {
        const struct turn_folder *folder = &plan->folders[i];
        if (folder->write != TURN_KEEP)
            set_record(w, i, plan->records[i], folder->write == TURN_CLAIM ? plan->lease : 0);
        if (folder->wants_key != folder->has_key)
            set_key(w, i, plan->host, folder->wants_key ? plan->lease : 0);
    }
}

void store_expire(struct world *w, int64_t lease) {
    w->revision++;
    for (size_t i = 0; i < w->folder_count; i++) {
        if (w->folders[i].record_lease == lease)
            set_record(w, i, (struct turn_record){0}, 0);
        for (size_t owner = 0; owner < w->host_count; owner++)
            if (w->folders[i].key_leases[owner] == lease)
                set_key(w, i, owner, 0);
    }
}
