/* Reads etcd's files: the database of the member with the newest log, then the rest of that log.
 * Members and alarms belong to the old cluster and are dropped. */
#include "recovery/etcd_member.h"

#include <inttypes.h>
#include <stdlib.h>

/* ---- Choosing a member --------------------------------------------------------------------- */

static enum status open_all(struct recovery *r, struct etcd_member *all,
                            const struct etcd_member **ret_newest) {
    const struct etcd_member *newest = all;
    for (size_t i = 0; i < r->sources->count; i++) {
        const struct etcd_wal *wal = &all[i].wal;
        enum status status = recovery__etcd_open(r, r->sources->paths[i], &all[i]);
        if (status != STATUS_OK)
            return status;
        if (wal->cluster_id != all->wal.cluster_id)
            return FAILURE(r->failure, STATUS_INVALID, "%s and %s belong to different clusters",
                           all->path, all[i].path);
        if (recovery__is_newer(wal->last_term, wal->last_index, newest->wal.last_term,
                               newest->wal.last_index))
            newest = &all[i];
    }
    *ret_newest = newest;
    return STATUS_OK;
}

/* The output of `etcdutl snapshot restore` counts as a snapshot until etcd has run on it. */
static bool is_snapshot(const struct etcd_member *member) {
    const struct etcd_wal *wal = &member->wal;
    return member->wal_file_count == 0 || (!wal->has_requests && wal->snapshot.term == 1);
}

static struct node_etcd_log identity_of(const struct etcd_wal *w) {
    return (struct node_etcd_log){w->cluster_id, w->member_id, w->last_term, w->last_index};
}

enum status recovery__identify_etcd(struct recovery *r) {
    struct etcd_member member = {0};
    enum status status = recovery__etcd_open(r, r->sources->paths[0], &member);
    r->result.etcd_member = identity_of(&member.wal);
    r->result.is_complete = !is_snapshot(&member);
    recovery__etcd_close(&member);
    return status;
}

/* For an in-place conversion, the lifecycle module later finds the newest log among a majority. */
static enum status check_quorum(struct recovery *r, const struct etcd_member *all,
                                const struct etcd_member *newest) {
    const struct etcd_database *database = &newest->database;
    const struct node_conversion members = etcd_wal_members(&newest->wal, database);
    struct node_conversion given = {0};
    size_t voters = node_conversion_count(&members, NODE_ETCD_VOTER);
    if (is_snapshot(newest)) {
        r->result.is_complete = false;
        return STATUS_OK;
    }
    if (voters == 0)
        return FAILURE(r->failure, STATUS_PRECONDITION,
                       "%s: this member has received no data from its cluster", newest->path);
    for (size_t i = 0; i < r->sources->count; i++)
        node_conversion_set(&given, all[i].wal.member_id,
                            node_conversion_roles(&members, all[i].wal.member_id) &
                                NODE_ETCD_VOTER);
    bool has_had_others =
        members.count > given.count || database->members.count > 1 || database->has_removed_members;
    if (r->sources->is_in_place && has_had_others && members.count <= MEMBERS_MAX)
        r->result.etcd_member = identity_of(&newest->wal);
    if (r->result.etcd_member.id == 0 || r->sources->accepts_minority)
        return recovery__check_quorum(r, given.count, voters);
    store_restore_set_conversion(r->restore, newest->wal.cluster_id, &members);
    return STATUS_OK;
}

/* ---- Converting it ------------------------------------------------------------------------- */

static enum status take_version(void *context, const struct kv_loaded_version *version) {
    struct recovery *r = context;
    (void)recovery__progress(r, version->item.key);
    (void)recovery__progress(r, version->item.value);
    return store_restore_version(r->restore, version);
}

static enum status end_versions(void *context) {
    return store_restore_end_versions(((struct recovery *)context)->restore);
}

static enum status make_room(void *context) {
    return store_restore_make_room(((struct recovery *)context)->restore);
}

static enum status replay(struct recovery *r, const struct etcd_member *member,
                          const struct etcd_target *target) {
    for (size_t i = 0; i < member->wal.count; i++) {
        const struct etcd_entry *entry = &member->wal.entries[i];
        if (entry->index <= member->database.applied_index)
            continue;
        enum status status = etcd_entry_apply(entry, target, r->failure);
        if (status == STATUS_UNSUPPORTED)
            failure_print(r->failure,
                          "cannot apply WAL entry %" PRIu64 ": %s. " RECOVERY_ETCD_WAY_OUT,
                          entry->index, r->failure->text);
        if (status != STATUS_OK)
            return status;
        r->result.entry_count++;
    }
    return STATUS_OK;
}

static enum status drop_alarms(struct recovery *r, struct kv_machine *machine) {
    const struct kv_meta *meta = kv_machine_meta(machine);
    enum status status = STATUS_OK;
    if (meta->alarms & KV_ALARM_BIT(KV_ALARM_NOSPACE))
        recovery__warn(r, "etcd's alarm NOSPACE is not carried over");
    if (meta->alarms & KV_ALARM_BIT(KV_ALARM_CORRUPT)) {
        failure_print(r->failure, "etcd has raised the alarm CORRUPT, so this data may be wrong");
        if (r->sources->is_in_place) /* every member has the alarm, so --rejoin cannot help */
            return FAILURE(r->failure, STATUS_CORRUPT, "%s. Resolve it in etcd", r->failure->text);
        status = recovery__loss(r, STATUS_CORRUPT, false, "Use a snapshot from before the alarm");
    }
    while (status == STATUS_OK && meta->alarms != 0) {
        struct kv_request request = {.operation = KV_ALARM_LIST, .caller.is_replica = true};
        struct kv_response response;
        kv_machine_read(machine, &request, &response);
        if (response.status != STATUS_OK)
            return response.status;
        CHECK(response.alarm_count > 0);
        request.operation = KV_ALARM;
        request.alarm = response.alarms[0];
        status = kv_load_run(machine, &request, &response);
    }
    return status;
}

static enum status convert(struct recovery *r, const struct etcd_member *member) {
    const struct etcd_database *database = &member->database;
    enum status status = etcd_database_verify(database, recovery__progress, r, r->failure);
    if (status == STATUS_OK)
        status = store_restore_empty(r->restore);
    if (status != STATUS_OK)
        return status;
    const struct etcd_target target = {.machine = store_restore_machine(r->restore),
                                       .context = r,
                                       .version = take_version,
                                       .end_versions = end_versions,
                                       .make_room = make_room,
                                       .ignores_passwords = r->sources->ignores_passwords};
    status = etcd_database_load(database, &target, r->failure);
    if (status == STATUS_OK)
        status = replay(r, member, &target);
    if (status == STATUS_OK)
        status = drop_alarms(r, target.machine);
    kv_load_position(target.machine, member->wal.last_index,
                     member->wal.last_term > 0 ? member->wal.last_term : 1);
    return status;
}

/* A conversion in place cannot ask, so its check warns beforehand, and etcd's files stay. */
static enum status check_v2_keys(struct recovery *r, const struct etcd_member *member) {
    const char *loss = "keys of etcd's v2 API are not carried over";
    if (!member->has_v2_keys)
        return STATUS_OK;
    if (r->target_path && !r->sources->is_in_place && !r->sources->accepts_loss)
        return FAILURE(r->failure, STATUS_PRECONDITION,
                       "%s: %s. Move them to the v3 API, or pass -accept-loss", member->path, loss);
    recovery__warn(r, "%s: %s", member->path, loss);
    return STATUS_OK;
}

static enum status read_newest(struct recovery *r, const struct etcd_member *member) {
    const struct bolt_file *bolt = &member->database.bolt;
    r->result.path = member->path;
    r->result.info.cluster_id = member->wal.cluster_id;
    r->result.info.bytes = member->file.bytes.len;
    r->result.written_at_ms = member->written_at_ms;
    r->total_bytes = bolt->page_count * bolt->page_bytes * (member->database.checksum ? 2 : 1);
    enum status status = check_v2_keys(r, member);
    return status == STATUS_OK ? recovery__blame(r, member->path, convert(r, member)) : status;
}

enum status recovery__etcd_convert(struct recovery *r, const struct etcd_member *member) {
    enum status status = check_quorum(r, member, member);
    return status == STATUS_OK ? read_newest(r, member) : status;
}

enum status recovery__read_etcd(struct recovery *r) {
    struct etcd_member *all = calloc(r->sources->count, sizeof *all);
    const struct etcd_member *newest = all;
    if (!all)
        return STATUS_NO_MEMORY;
    enum status status = open_all(r, all, &newest);
    if (status == STATUS_OK)
        status = check_quorum(r, all, newest);
    if (status == STATUS_OK)
        status = read_newest(r, newest);
    if (status == STATUS_OK && r->sources->is_in_place)
        status = recovery__check_capacity(r);
    for (size_t i = 0; i < r->sources->count; i++)
        recovery__etcd_close(&all[i]);
    free(all);
    return status;
}
