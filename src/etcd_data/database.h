/* Reads a database of etcd 3.4 to 3.7: what `etcdctl snapshot save` writes, or a member's
 * member/snap/db. The inverse of etcd_record.h. No I/O, and the file is not trusted.
 *
 * Unless a function says otherwise, it returns the status of a callback or of the machine, or:
 *
 * STATUS_CORRUPT      the file is corrupt or truncated.
 * STATUS_UNSUPPORTED  the file is not such a database, or holds data that cannot be converted.
 *
 * For these two, `failure` names the cause. */
#ifndef PHALANX_ETCD_DATA_DATABASE_H
#define PHALANX_ETCD_DATA_DATABASE_H

#include "base/failure.h"
#include "etcd_data/bolt/bolt.h"
#include "kv/load.h"
#include "node/node_conversion.h"

/* A hash of each member's list of peer URLs. The hash of a removed member is 0. */
struct etcd_urls {
    uint64_t ids[4 * MEMBERS_MAX], hashes[4 * MEMBERS_MAX];
    size_t count;
};

struct etcd_database {
    struct bolt_file bolt;
    const uint8_t *checksum;  /* the SHA-256 that ends a snapshot; NULL: a member's own file */
    raft_index applied_index; /* etcd's consistent index */
    raft_term applied_term;   /* 0: unknown */
    int64_t compact_revision;
    bool has_auth;
    int64_t auth_revision;
    struct node_conversion members; /* as of applied_index; see etcd_wal_correct_members() */
    struct etcd_urls urls;
    bool has_removed_members;
};

/* Borrows `file` for as long as the database is used. */
enum status etcd_database_open(struct bytes file, struct etcd_database *ret_database,
                               struct failure *failure);

/* Visit the stored name and URLs, as a JSON object, of each member in `database->members`. */
typedef enum status etcd_member_visit(void *context, uint64_t id, struct bytes json);
enum status etcd_database_each_member(const struct etcd_database *database,
                                      etcd_member_visit *visit, void *context);

/* Compare the checksum, if there is one. `progress` receives what was read. */
enum status etcd_database_verify(const struct etcd_database *database, kv_sink *progress,
                                 void *context, struct failure *failure);

/* The destination of a load: an empty state machine, and callbacks into its underlying storage. */
struct etcd_target {
    struct kv_machine *machine;
    void *context;
    enum status (*version)(void *context, const struct kv_loaded_version *version);
    enum status (*end_versions)(void *context);
    enum status (*make_room)(void *context); /* called after any other change */
    bool ignores_passwords;                  /* nobody will log in */
};

/* Load the history, the revision, leases, users, roles and alarms. */
enum status etcd_database_load(const struct etcd_database *database,
                               const struct etcd_target *target, struct failure *failure);

/* Internal: record a member's URLs (empty `json`: removed). False if another member has them. */
bool etcd__urls_take(struct etcd_urls *urls, uint64_t id, struct bytes json);
/* Internal: visit each record of a bucket. A missing bucket is treated as empty. */
enum status etcd__bucket_each(const struct etcd_database *database, const char *name,
                              bolt_visit *visit, void *context, struct failure *failure);
/* Internal: decode a revision in etcd's storage format. Returns false if it is invalid. */
bool etcd__revision_decode(struct bytes bytes, struct kv_loaded_version *version);

#endif
