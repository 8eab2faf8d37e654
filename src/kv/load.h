/* Offline changes of a machine that no log entry can make: load data with given revisions, move the
 * revision, replace the members. They are for a state that is being built (store/restore.h). A
 * replicated one changes only by its log. All are deterministic: equal input gives byte-equal
 * states.
 *
 * Unless a function says otherwise, its statuses are those of kv_machine_apply(). */
#ifndef PHALANX_KV_LOAD_H
#define PHALANX_KV_LOAD_H

#include "kv/kv.h"
#include "node/revocations.h"

/* Leaves half of the range of a revision for writes. */
#define KV_LOAD_REVISION_MAX (INT64_MAX / 2)

/* The smallest amount by which a recovery or an import raises the revision on its own. */
#define KV_REVISION_JUMP INT64_C(1000000000)

/* ---- Data of another store ----------------------------------------------------------------- */

/* One change of a key. For a delete, the item has only its key and modification revision. */
struct kv_loaded_version {
    struct kv_item item;
    uint32_t sub; /* position among the changes of its revision */
    bool is_delete;
};

/* Add the next version, in the order of (revision, sub). A key's history may begin with any
 * version, or with a delete. The version's record bypasses the memtable: `write` receives it, and
 * must put it into the base before the machine reads it or runs a request.
 *
 * STATUS_OVERLOAD      key and value are larger than a log entry can be.
 * STATUS_PRECONDITION  too many long keys share their first KEY_BYTES_MAX bytes. */
enum status kv_load_version(struct kv_machine *m, const struct kv_loaded_version *loaded,
                            kv_record_visit *write, void *context);

/* Add a user or a role. Roles are sorted by name, permissions by key. STATUS_OVERLOAD: the name or
 * the list is too long. */
enum status kv_load_user(struct kv_machine *m, struct bytes name, struct bytes password,
                         struct bytes *roles, size_t role_count);
enum status kv_load_role(struct kv_machine *m, struct bytes name, struct kv_permission *permissions,
                         size_t count);

/* Set the authentication status. The token key is cleared, so no earlier token is valid. The first
 * leader chooses a new one. */
enum status kv_load_auth(struct kv_machine *m, bool is_enabled, int64_t revision);

/* Visits each user and role. `kind` is "user" or "role", and `hash` changes with the password, the
 * roles or the permissions. */
typedef void kv_account_visit(void *context, const char *kind, struct bytes name, uint64_t hash);
enum status kv_load_each_account(struct kv_machine *m, kv_account_visit *visit, void *context);

/* kv_load_run() for a KV_SETTING. Also returns the status with which the machine refuses it. */
enum status kv_load_setting(struct kv_machine *m, const char *name, struct bytes value);

/* revocations_merge() into the state's lists. STATUS_CORRUPT: a list is malformed. */
enum status kv_load_revocations(struct kv_machine *m,
                                const struct bytes added[static REVOCATION_LISTS],
                                revocation_visit *visit, void *context);

/* Run a write that kv_request_check() accepts, without advancing the applied index or the logged
 * time. */
enum status kv_load_run(struct kv_machine *m, const struct kv_request *request,
                        struct kv_response *ret_response);

/* Advance `item`, which starts zeroed, to the next key at the newest revision. The item is borrowed
 * until the machine changes. STATUS_NOT_FOUND: there is no further key. */
enum status kv_load_next_item(struct kv_machine *m, struct kv_item *item);

/* ---- Where the history continues ----------------------------------------------------------- */

/* Set the revision, which no version may exceed, and compact at `compact_revision` unless the
 * history is already compacted that far. */
enum status kv_load_revision(struct kv_machine *m, int64_t revision, int64_t compact_revision);

void kv_load_position(struct kv_machine *m, raft_index applied_index, raft_term applied_term);

/* Replace the members. NULL removes them. */
enum status kv_load_configuration(struct kv_machine *m,
                                  const struct raft_configuration *configuration);

/* kv_machine_apply() for an entry of a log of version 1.0. */
enum status kv_load_entry_1(struct kv_machine *m, const struct raft_entry *entry);

#endif
