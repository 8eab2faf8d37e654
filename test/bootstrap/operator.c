/* What the operator has restored, and what the archive holds. */
#include "base/wire.h"
#include "bootstrap/world.h"

#define OLD_CLUSTER_ID 77
#define RESTORED_INDEX 100

/* The guarantees for restored nodes hold for as many machines as are expected. */
void operator_choose_past(struct world *w) {
    struct sim_random *r = &w->random;
    w->past = sim_random_percent(r, 40) ? PAST_NOTHING
                                        : (enum past)sim_random_between(r, 1, PAST_LOST_AUTO);
    if (w->past == PAST_NOTHING)
        return;
    w->machine_count = w->expect = sim_random_between(r, 2, 7);
    w->losses_left = w->resets_left = 0;
    w->wipes_left = sim_random_one_in(r, 2, sim_random_between(r, 1, 4));
    w->is_careless = false;
    w->old_cluster_ends_ms = sim_random_one_in(r, 2, w->faults_end_ms);
    w->archive_returns_ms[0] = sim_random_one_in(r, 2, sim_random_below(r, w->faults_end_ms));
    if (w->past >= PAST_LOST)
        archive_add_old(w, OLD_CLUSTER_ID, RESTORED_INDEX);
}

static void note_source(struct disk *disk) {
    struct note *note = &disk->notes[LIFECYCLE_NOTE_SOURCE];
    struct wire_writer writer = wire_writer_of(note->data, sizeof note->data);
    wire_put_u64(&writer, disk->data.source.cluster_id);
    wire_put_u64(&writer, (uint64_t)disk->data.source.revision);
    wire_put_u64(&writer, disk->data.source.seal);
    wire_put_u8(&writer, (uint8_t)disk->data.voter_count);
    note->len = writer.len;
}

void operator_install(struct world *w, struct machine *m, const struct data *data) {
    struct disk *disk = &m->disk;
    bool is_related = data->family != 0;
    disk->data = *data;
    note_source(disk);
    disk->cluster_id = sim_random_next(&w->random) | 1;
    disk->members = (struct raft_configuration){.index = disk->data.index, .count = 1};
    disk->members.members[0] = (struct raft_member){machine_identity(w, m)->id, RAFT_VOTER_NEW, ""};
    memcpy(disk->members.members[0].name, m->name, sizeof m->name);
    struct note *note = &disk->notes[is_related ? LIFECYCLE_NOTE_RELATED : LIFECYCLE_NOTE_RESTORED];
    struct wire_writer writer = wire_writer_of(note->data, sizeof note->data);
    while (writer.len < LIFECYCLE_DIGEST_BYTES)
        wire_put_u64(&writer, disk->data.digest);
    if (is_related) {
        wire_put_u64(&writer, disk->data.family);
        wire_put_u64(&writer, data->term > 0 ? data->term : 1);
        wire_put_u64(&writer, disk->data.index);
        node_conversion_put(&writer, &data->etcd);
    }
    note->len = writer.len;
    LOG(w, "%s is restored with state %llu", m->name, (unsigned long long)disk->data.digest);
}

void operator_restore(struct world *w, struct machine *m) {
    bool is_related = w->past != PAST_SNAPSHOT;
    struct data data = {.digest = is_related ? sim_random_between(&w->random, 1, 4) : 1,
                        .family = is_related,
                        .index = RESTORED_INDEX};
    if (w->past == PAST_SURVIVORS)
        data.index += data.digest / 2;
    operator_install(w, m, &data);
}

void operator_force(struct world *w) {
    struct machine *m = w->forced;
    if (!m || m->flags != 0)
        return;
    LOG(w, "%s is forced", m->name);
    machine_crash(w, m);
    m->flags = NODE_FLAG_FORCE_NEW_CLUSTER;
}

static bool has_promised(const struct machine *m) {
    return m->disk.notes[LIFECYCLE_NOTE_BOOTSTRAP].len > 0 ||
           m->disk.files.record.founding != NODE_FOUNDS_ANY || m->write_count > 0 ||
           m->disk.cluster_id != 0;
}

bool operator_may_wipe(struct world *w, const struct machine *m) {
    const struct cluster *own = check_cluster(w, m->disk.cluster_id);
    size_t bound = 0;
    if (w->past == PAST_NOTHING || w->past == PAST_LOST || !has_promised(m))
        return true;
    for (size_t i = 0; i < w->machine_count; i++) {
        const struct cluster *cluster = check_cluster(w, w->machines[i].disk.cluster_id);
        bound += &w->machines[i] != m && cluster && cluster->has_committed;
    }
    if (2 * bound >= w->expect)
        return true;
    bool ends_cluster = own && own->configuration.count <= 2 &&
                        raft_configuration_find(&own->configuration, machine_identity(w, m)->id);
    w->needs_operator |= ends_cluster;
    return ends_cluster;
}
