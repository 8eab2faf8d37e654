/* The rules of the start-up record: which data a start serves, when a one-time flag acts, and when
 * a conversion from etcd is final. */
#include "base/mix.h"
#include "lifecycle/internal.h"

/* The start fails if a required record cannot be written. The others do not stop a node whose disk
 * is full. */
static void write_record(struct lifecycle *l, bool is_required) {
    lifecycle__do(l, (struct lifecycle_action){.kind = LIFECYCLE_ACTION_WRITE_RECORD,
                                               .record = {l->record, is_required}});
}

static void forget_conversion(struct lifecycle *l) {
    l->record.etcd = (struct node_etcd_log){0};
    l->record.is_converting = false;
}

const struct node_record *lifecycle_record(const struct lifecycle *l) {
    return &l->record;
}

bool lifecycle__may_create_cluster(const struct lifecycle *l) {
    return !l->config.joins_existing && !l->config.has_bootstrap_problem &&
           !lifecycle__has_set_aside(l) && !l->has_etcd_data;
}

void lifecycle__open_log(struct lifecycle *l) {
    bool creates_cluster =
        l->config.is_alone && lifecycle__may_create_cluster(l) && !l->config.restores_backup;
    bool adopts_name = l->config.is_etcd || (l->flags & NODE_FLAG_ADOPT);
    bool renames_blank = !lifecycle__has_set_aside(l); /* its cluster knows it by its old name */
    lifecycle__do(l,
                  (struct lifecycle_action){.kind = LIFECYCLE_ACTION_OPEN_LOG,
                                            .open = {creates_cluster, adopts_name, renames_blank}});
}

/* ---- Setting data aside ---------------------------------------------------------------------- */

bool lifecycle__has_set_aside(const struct lifecycle *l) {
    return l->record.founding != NODE_FOUNDS_ANY;
}

void lifecycle__give_up(struct lifecycle *l) {
    bool was_in_sync = !lifecycle__has_set_aside(l);
    if (l->status.reason == LIFECYCLE_REASON_ADDED_AGAIN)
        forget_conversion(l);
    lifecycle__commit(l);
    l->record.founding = NODE_FOUNDS_NONE;
    write_record(l, true);
    lifecycle__do(l, (struct lifecycle_action){.kind = LIFECYCLE_ACTION_GIVE_UP,
                                               .removes_older = was_in_sync});
}

void lifecycle__regain(struct lifecycle *l) {
    if (!lifecycle__has_set_aside(l))
        return;
    l->record.founding = NODE_FOUNDS_ANY;
    write_record(l, false);
}

/* The flag counts as obeyed only after the move, so that an interrupted move can be repeated. */
static void rejoin(struct lifecycle *l, const struct node_directory *d) {
    bool has_data = d->last_index > 0 || d->fingerprint != 0 || lifecycle__has_set_aside(l);
    if (has_data && l->config.is_alone) {
        lifecycle__stop(l, LIFECYCLE_REASON_REJOIN_REFUSED);
        return;
    }
    if (has_data && !PLANTED(rejoined_node_founds)) {
        l->record.founding = NODE_FOUNDS_RESTORED;
        write_record(l, true);
    }
    lifecycle__ask(l, LIFECYCLE_ACTION_SET_ASIDE);
    forget_conversion(l);
    l->record.fingerprint = d->fingerprint;
    l->record.obeyed_flags |= l->flags & NODE_FLAG_REJOIN;
    write_record(l, true);
    lifecycle__open_log(l);
}

/* A node changes its record before it moves any data. So this move concerned stores without a
 * committed entry, such as those of an abandoned bootstrap, and no operator has to confirm it. */
static bool was_moving_empty_stores(const struct node_directory *d) {
    return d->has_unfinished_aside && !d->has_unfinished_restore &&
           d->record.founding == NODE_FOUNDS_ANY;
}

static void finish_move(struct lifecycle *l) {
    lifecycle__ask(l, LIFECYCLE_ACTION_SET_ASIDE);
    lifecycle__open_log(l);
}

/* ---- Which data to serve --------------------------------------------------------------------- */

/* Whether the stores hold nothing but an earlier conversion, which no cluster has continued. */
static bool is_unused(const struct node_directory *d) {
    return !d->has_entries && (d->last_index == 0 || d->record.is_converting ||
                               d->last_index == d->record.etcd.last_index);
}

static bool needs_conversion(const struct node_directory *d) {
    if (d->fingerprint == 0)
        return false;
    if (!d->has_stores && (d->record.is_converting || d->has_unfinished_restore))
        return d->record.is_converting; /* an operator has to finish any other restore */
    if (d->member == NODE_MEMBER_KNOWN)
        return !d->has_stores && !d->has_aside && d->record.founding == NODE_FOUNDS_ANY;
    return d->member == NODE_MEMBER_RESTORED || is_unused(d);
}

/* Before the commit point, etcd may have run again. Only member/ could show that. */
static bool may_be_stale(const struct node_directory *d) {
    return d->fingerprint == 0 && d->record.is_converting && d->record.etcd.id != 0 &&
           !d->has_entries && !PLANTED(unproven_conversion_counts);
}

static void convert(struct lifecycle *l, bool is_forced) {
    l->record.is_converting = true;
    write_record(l, true);
    lifecycle__do(l, (struct lifecycle_action){.kind = LIFECYCLE_ACTION_CONVERT,
                                               .is_forced = is_forced});
}

/* A forced conversion keeps etcd's cluster ID as its label, so that the other members notice it. */
static void note_forced(struct lifecycle *l) {
    l->record.etcd = (struct node_etcd_log){
        .cluster_id = l->record.is_converting ? l->record.etcd.cluster_id : 0};
}

void lifecycle__converted(struct lifecycle *l, const struct node_etcd_log *log,
                          uint64_t fingerprint) {
    l->record.etcd = *log;
    l->record.fingerprint = fingerprint;
    l->record.founding = NODE_FOUNDS_ANY;
    if (l->flags & NODE_FLAG_FORCE_NEW_CLUSTER)
        note_forced(l);
    write_record(l, true);
    lifecycle__open_log(l);
}

static void force(struct lifecycle *l, const struct node_directory *d) {
    bool is_converted = l->record.etcd.id != 0;
    if (d->last_index > 0 && (!d->is_sole_member || is_converted)) {
        lifecycle__do(l, (struct lifecycle_action){.kind = LIFECYCLE_ACTION_FORCE,
                                                   .is_converted = is_converted});
        note_forced(l);
        write_record(l, true);
    }
    lifecycle__open_log(l);
}

static uint64_t hash_names(const struct lifecycle_config *config) {
    uint64_t hash = 0;
    for (size_t i = 0; i < config->name_count; i++)
        hash += mix_bits(mix_fnv(MIX_FNV_BASIS, bytes_of_text(config->names[i])));
    return hash | 1;
}

/* A start without a flag lets that flag act again, even if the start then fails. */
static void take_record(struct lifecycle *l, const struct node_directory *d) {
    l->record = d->record;
    l->record.obeyed_flags &= PLANTED(flag_acts_at_every_start) ? 0 : l->config.flags;
    l->flags = l->config.flags & ~l->record.obeyed_flags;
    if (l->record.obeyed_flags != d->record.obeyed_flags)
        write_record(l, false);
    l->has_etcd_data = d->fingerprint != 0;
    l->names_hash = l->config.is_etcd ? hash_names(&l->config) : 0;
    l->lacks_member = l->config.is_etcd && d->member == NODE_MEMBER_ABSENT && d->has_stores;
}

void lifecycle__directory_opened(struct lifecycle *l, const struct node_directory *d) {
    CHECK(l->status.phase == LIFECYCLE_OPENING);
    take_record(l, d);
    bool is_forced = l->flags & NODE_FLAG_FORCE_NEW_CLUSTER;
    if ((l->flags & NODE_FLAG_REJOIN) || (may_be_stale(d) && !is_forced))
        rejoin(l, d);
    else if (needs_conversion(d))
        convert(l, is_forced);
    else if (d->member == NODE_MEMBER_OTHER && d->has_stores)
        lifecycle__stop(l, LIFECYCLE_REASON_TWO_STORES);
    else if (is_forced)
        force(l, d);
    else if (was_moving_empty_stores(d) && !l->config.is_alone)
        finish_move(l);
    else
        lifecycle__open_log(l);
}

/* ---- A deleted member/ ----------------------------------------------------------------------- */

/* etcd's runbooks delete member/ to empty a node, but it is also deleted to free space. So the
 * deletion counts only with a second sign: a new --initial-cluster, or the node's removal. */
static bool names_another_cluster(const struct lifecycle *l) {
    bool has_changed =
        l->record.names_hash != 0 ? l->record.names_hash != l->names_hash : l->record.etcd.id == 0;
    size_t known = 0;
    for (size_t i = 0; i < l->config.name_count; i++)
        known += lifecycle__has_name(&l->members, l->names[i]);
    return has_changed && l->config.name_count > 1 && 2 * known <= l->config.name_count;
}

/* Operators often delete member/ only after the new flag alone has had no effect. So the record
 * keeps the old names, and the flag still counts as new at a later start. */
void lifecycle__check_deletion(struct lifecycle *l) {
    l->lacks_member &= l->status.cluster_id != 0;
    if (!l->status.has_been_member || l->status.outside_index != 0 || !names_another_cluster(l))
        return;
    if (l->lacks_member)
        lifecycle__stop(l, LIFECYCLE_REASON_OTHER_CLUSTER);
    else if (l->record.names_hash != 0)
        l->names_hash = l->record.names_hash;
}

bool lifecycle__is_added_again(const struct lifecycle *l) {
    return l->record.is_member_deleted && l->config.joins_existing && !l->config.is_alone;
}

void lifecycle__cancel_deletion(struct lifecycle *l) {
    if (l->status.phase != LIFECYCLE_SERVING || !l->record.is_member_deleted)
        return;
    l->record.is_member_deleted = false;
    write_record(l, false);
}

void lifecycle__tend_deletion(struct lifecycle *l, bool has_leader) {
    if (l->status.phase == LIFECYCLE_REMOVED && lifecycle__is_added_again(l))
        lifecycle__stop(l, LIFECYCLE_REASON_ADDED_AGAIN);
    else if (has_leader)
        lifecycle__cancel_deletion(l);
}

/* ---- Once the node runs ---------------------------------------------------------------------- */

/* A start that fails earlier, such as on a port that is taken, does not use up a flag. */
void lifecycle__record_start(struct lifecycle *l) {
    bool has_new_flags = (l->flags & ~l->record.obeyed_flags) != 0;
    bool is_deleted = l->status.cluster_id != 0 && (l->lacks_member || l->record.is_member_deleted);
    if (!has_new_flags && l->record.is_member_deleted == is_deleted &&
        l->record.names_hash == l->names_hash)
        return;
    l->record.obeyed_flags |= l->flags;
    if (l->flags & NODE_FLAG_FORCE_NEW_CLUSTER)
        l->record.forced_id = l->status.cluster_id;
    l->record.is_member_deleted = is_deleted;
    l->record.names_hash = l->names_hash;
    write_record(l, has_new_flags);
}

void lifecycle__commit(struct lifecycle *l) {
    if (l->is_committed)
        return;
    l->is_committed = true;
    lifecycle__ask(l, LIFECYCLE_ACTION_KEEP_ETCD_OUT);
    if (!l->record.is_converting)
        return;
    l->record.is_converting = false;
    write_record(l, true);
}
