/* What src/recovery finds and does in a machine's data directory. */
#include "base/plant.h"
#include "bootstrap/etcd.h"
#include "bootstrap/startup.h"

static bool has_entries(const struct disk *disk) {
    return disk->members.index > disk->data.index || disk->has_committed;
}

raft_index directory_position(const struct disk *disk) {
    return disk->written_index != 0 ? disk->written_index : disk->data.index + has_entries(disk);
}

raft_term directory_term(const struct disk *disk) {
    return disk->written_term != 0 ? disk->written_term : disk->data.term + has_entries(disk);
}

static enum node_member_folder member_of(const struct files *files) {
    if (files->member.digest == 0)
        return files->has_guard ? NODE_MEMBER_GUARD : NODE_MEMBER_ABSENT;
    if (files->member.digest == files->record.fingerprint ||
        (files->record.fingerprint != 0 && PLANTED(stale_conversion_is_kept)))
        return NODE_MEMBER_KNOWN;
    return files->member.etcd.count == 0 ? NODE_MEMBER_RESTORED : NODE_MEMBER_OTHER;
}

struct node_directory directory_survey(struct world *w, const struct machine *m) {
    const struct disk *disk = &m->disk;
    return (struct node_directory){
        .record = disk->files.record,
        .member = member_of(&disk->files),
        .fingerprint = disk->files.member.digest,
        .has_stores = disk->has_log || disk->data.digest != 0,
        .has_aside = disk->files.has_aside,
        .last_index = directory_position(disk),
        .has_entries = has_entries(disk),
        .is_sole_member =
            disk->members.count == 1 && disk->members.members[0].id == machine_identity(w, m)->id,
    };
}

/* The state that a recovery builds from the log, with a bump. */
static struct data recovered_from(struct world *w, const struct disk *disk) {
    return (struct data){.digest = sim_random_next(&w->random) | 1,
                         .family = disk->cluster_id != 0 ? disk->cluster_id : disk->data.digest,
                         .index = directory_position(disk)};
}

void directory_set_aside(struct world *w, struct machine *m) {
    struct files files = m->disk.files;
    files.has_aside = true;
    if (!w->story && directory_position(&m->disk) != 0)
        files.aside = has_entries(&m->disk) ? recovered_from(w, &m->disk) : (struct data){0};
    machine_renew(w, m);
    m->disk.files = files;
}

static void replace(struct world *w, struct machine *m, struct data data) {
    directory_set_aside(w, m);
    operator_install(w, m, &data);
}

void directory_convert(struct world *w, struct machine *m, bool is_forced) {
    const struct data member = m->disk.files.member;
    struct lifecycle_event event = {.kind = LIFECYCLE_EVENT_CONVERTED,
                                    .converted.fingerprint = member.digest};
    if (member.etcd.count > 0 && has_entries(&m->disk))
        verdict_fail(&w->verdict, "%s drops its cluster's data for that of etcd", m->name);
    if (member.etcd.count > 0)
        event.converted.log =
            (struct node_etcd_log){1, (uint64_t)(m - w->machines) + 1, member.term, member.index};
    replace(w, m, member);
    if (is_forced)
        replace(w, m, recovered_from(w, &m->disk));
    machine_step(w, m, event);
}

void directory_check_flag(struct world *w, const struct machine *m, enum node_flag flag) {
    if (m->used_flags & flag)
        verdict_fail(&w->verdict, "%s obeys flag %d again, which has stayed set", m->name, flag);
}

void directory_force(struct world *w, struct machine *m, bool is_converted) {
    const struct data same = {.digest = m->disk.data.digest, .index = m->disk.data.index};
    directory_check_flag(w, m, NODE_FLAG_FORCE_NEW_CLUSTER);
    replace(w, m, m->disk.cluster_id != 0 || is_converted ? recovered_from(w, &m->disk) : same);
}

void directory_recover(struct world *w, struct machine *m) {
    bool is_blank = !has_entries(&m->disk);
    if (is_blank && m->disk.files.aside.digest == 0) {
        machine_renew(w, m); /* the other members start with empty directories */
        return;
    }
    replace(w, m, is_blank ? m->disk.files.aside : recovered_from(w, &m->disk));
    m->disk.files.record.etcd = (struct node_etcd_log){0};
    m->disk.files.record.is_converting = false;
}
