/* The members of an etcd cluster, as its Raft log has them. */
#include "etcd_data/codec.h"
#include "etcd_data/wal.h"

/* etcd logs a change first, and may reject it afterwards. */
static bool is_applied(const struct node_conversion *c, struct etcd_urls *urls,
                       const etcd_storage_MemberChange *change) {
    uint64_t id = etcd_storage_MemberChange_member(change);
    struct bytes json = etcd__bytes_of(etcd_storage_MemberChange_json(change));
    bool is_promotion = json.len > 0 && memmem(json.data, json.len, "\"isPromote\":true", 16);
    return is_promotion ? node_conversion_roles(c, id) != 0 : etcd__urls_take(urls, id, json);
}

static void commit_change(struct node_conversion *c, uint64_t id) {
    unsigned roles = node_conversion_roles(c, id) & ~(unsigned)NODE_ETCD_ELECTOR;
    node_conversion_set(c, id, roles & NODE_ETCD_VOTER ? roles | NODE_ETCD_ELECTOR : roles);
}

/* A leader proposes a change only after the previous one is committed. */
struct node_conversion etcd_wal_members(const struct etcd_wal *wal,
                                        const struct etcd_database *database) {
    enum { ADD_VOTER, REMOVE, UPDATE, ADD_LEARNER };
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
        if (entry->index <= wal->commit_index) {
            commit_change(&c, id);
            c.commit_term = entry->term;
            c.commit_index = entry->index;
        }
    }
    upb_Arena_Free(arena);
    return c;
}
