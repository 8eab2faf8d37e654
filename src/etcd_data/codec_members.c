/* The members of an etcd cluster, as its Raft log has them. */
#include "etcd_data/codec.h"
#include "etcd_data/wal.h"
#include "kv/record.h"

enum change_type { ADD_VOTER, REMOVE, UPDATE, ADD_LEARNER };

/* ---- Up to the applied index --------------------------------------------------------------- */

struct node_conversion etcd__members_of(const etcd_storage_Members *from) {
    struct node_conversion c = {0};
    size_t count = 0;
    const uint64_t *ids = from ? etcd_storage_Members_learners(from, &count) : NULL;
    for (size_t i = 0; i < count; i++)
        node_conversion_set(&c, ids[i], NODE_ETCD_MEMBER);
    ids = from ? etcd_storage_Members_voters(from, &count) : NULL;
    for (size_t i = 0; i < count; i++)
        node_conversion_set(&c, ids[i], NODE_ETCD_MEMBER | NODE_ETCD_MAY_VOTE);
    return c;
}

static const etcd_storage_Members *members_in_file(struct bytes bytes, upb_Arena *arena) {
    const etcd_storage_SnapshotFile *file = ETCD__PARSE(etcd_storage_SnapshotFile, bytes, arena);
    if (!file)
        return NULL;
    struct bytes data = etcd__bytes_of(etcd_storage_SnapshotFile_snapshot(file));
    const etcd_storage_RaftSnapshot *snapshot = ETCD__PARSE(etcd_storage_RaftSnapshot, data, arena);
    if (!snapshot || !etcd_storage_RaftSnapshot_has_metadata(snapshot) ||
        etcd_storage_SnapshotFile_crc(file) != kv__crc32c(0, data))
        return NULL;
    return etcd_storage_RaftSnapshot_Metadata_members(etcd_storage_RaftSnapshot_metadata(snapshot));
}

/* The log also has the additions that etcd rejected. Those members never reached the database. */
static void redo_change(struct node_conversion *c, const struct etcd_database *database,
                        const etcd_storage_MemberChange *change) {
    uint64_t id = etcd_storage_MemberChange_member(change);
    int type = etcd_storage_MemberChange_type(change);
    unsigned roles = node_conversion_roles(c, id);
    if (type == REMOVE)
        roles = 0;
    else if (type != UPDATE && (roles != 0 || node_conversion_roles(&database->members, id) != 0))
        roles |= NODE_ETCD_MEMBER | (type == ADD_VOTER ? NODE_ETCD_MAY_VOTE : 0);
    node_conversion_set(c, id, roles);
}

void etcd_wal_correct_members(const struct etcd_wal *wal, struct bytes snapshot_file,
                              struct etcd_database *database) {
    struct etcd__block block;
    upb_Arena *arena = etcd__arena_in(&block);
    struct node_conversion c = wal->snapshot_members;
    if (c.count == 0)
        c = etcd__members_of(members_in_file(snapshot_file, arena));
    bool is_known =
        c.count > 0 || (wal->snapshot.index == 0 && wal->count > 0 && wal->entries[0].index == 1);
    for (size_t i = 0; i < wal->count && wal->entries[i].index <= database->applied_index; i++) {
        const struct etcd_entry *entry = &wal->entries[i];
        const etcd_storage_MemberChange *change =
            entry->is_member_change && entry->index > wal->snapshot.index
                ? ETCD__PARSE(etcd_storage_MemberChange, entry->data, arena)
                : NULL;
        if (change)
            redo_change(&c, database, change);
    }
    upb_Arena_Free(arena);
    if (is_known)
        database->members = c;
    for (size_t i = 0; i < database->urls.count; i++)
        if (node_conversion_roles(&database->members, database->urls.ids[i]) == 0)
            database->urls.hashes[i] = 0;
}

/* ---- After it ------------------------------------------------------------------------------ */

/* etcd logs a change first, and may reject it afterwards. */
static bool is_applied(const struct node_conversion *c, struct etcd_urls *urls,
                       const etcd_storage_MemberChange *change) {
    uint64_t id = etcd_storage_MemberChange_member(change);
    struct bytes json = etcd__bytes_of(etcd_storage_MemberChange_json(change));
    bool is_promotion = json.len > 0 && memmem(json.data, json.len, "\"isPromote\":true", 16);
    if (is_promotion)
        return node_conversion_roles(c, id) != 0;
    struct etcd_urls changed = *urls;
    if (!etcd__urls_take(&changed, id, json))
        return false;
    *urls = changed;
    return true;
}

static void commit_change(struct node_conversion *c, uint64_t id) {
    unsigned roles = node_conversion_roles(c, id) & ~(unsigned)NODE_ETCD_ELECTOR;
    node_conversion_set(c, id, roles & NODE_ETCD_VOTER ? roles | NODE_ETCD_ELECTOR : roles);
}

/* A leader proposes a change only after the previous one is committed. */
struct node_conversion etcd_wal_members(const struct etcd_wal *wal,
                                        const struct etcd_database *database) {
    struct node_conversion c = database->members;
    c.commit_term = database->applied_term;
    c.commit_index = database->applied_index;
    uint64_t id = 0; /* the member that the last change affected */
    struct etcd_urls urls = database->urls;
    struct etcd__block block;
    upb_Arena *arena = etcd__arena_in(&block);
    for (size_t i = 0; i < wal->count; i++) {
        const struct etcd_entry *entry = &wal->entries[i];
        const etcd_storage_MemberChange *change =
            entry->is_member_change && entry->index > database->applied_index
                ? ETCD__PARSE(etcd_storage_MemberChange, entry->data, arena)
                : NULL;
        int type = change && is_applied(&c, &urls, change) ? etcd_storage_MemberChange_type(change)
                                                           : UPDATE;
        if (type != UPDATE) {
            commit_change(&c, id);
            id = etcd_storage_MemberChange_member(change);
            unsigned roles = node_conversion_roles(&c, id) | NODE_ETCD_MEMBER;
            node_conversion_set(&c, id,
                                type == REMOVE ? roles & NODE_ETCD_ELECTOR
                                               : roles | (type == ADD_VOTER) * NODE_ETCD_VOTER);
        }
        if (entry->index >= database->applied_index && entry->index <= wal->commit_index) {
            commit_change(&c, id);
            c.commit_term = entry->term;
            c.commit_index = entry->index;
        }
    }
    upb_Arena_Free(arena);
    return c;
}
