#include "store/restore.h"

#include "base/mix.h"
#include "base/sha256.h"
#include "base/wire.h"
#include "node/node_lineage.h"
#include "node/node_source.h"
#include "node/restore_settings.h"
#include "os/temporary_directory.h"
#include "store/owner.h"
#include "store/protections.h"
#include "store/restore/staging.h"
#include "store/restore/survivor.h"
#include "store/state/build.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

struct store_restore {
    struct store_directory *directory; /* NULL: there is nothing to install or to clean up */
    bool is_replacing;
    bool has_entries_1;        /* the base is a directory of version 1.0, and so are the entries */
    uint64_t source_id;        /* the cluster of a survivor; 0: the base is something else */
    uint64_t bumped_family;    /* family_of() just before the revision bump; 0: no bump */
    uint64_t kept_family;      /* of a restored survivor that no cluster has used; 0: none */
    uint64_t fixed_family;     /* from store_restore_fix_family(); 0: none */
    uint64_t rank;             /* added to the index by which related states are compared */
    struct node_source source; /* also set if the base is a stream */
    size_t voter_count;
    struct node_conversion conversion;
    char name[NAME_BYTES_MAX];
    char aside[STORE_ASIDE_NAME_BYTES];
    struct store_build build;
};

static enum status create(struct store_directory *directory, const char *name, bool is_replacing,
                          struct store_restore **ret_restore) {
    CHECK(!name || strlen(name) < NAME_BYTES_MAX);
    enum status status = directory ? store__staging_begin(directory, is_replacing) : STATUS_OK;
    if (status != STATUS_OK)
        return status;
    struct store_restore *restore = calloc(1, sizeof *restore);
    if (!restore)
        return STATUS_NO_MEMORY;
    restore->directory = directory;
    restore->is_replacing = is_replacing;
    (void)snprintf(restore->name, sizeof restore->name, "%s", name ? name : "");
    status = store__build_init(&restore->build, directory, STORE_STAGED_STATE);
    if (status == STATUS_OK)
        *ret_restore = restore;
    else
        store_restore_free(restore);
    return status;
}

static enum status create_as_owner(struct store_directory *directory, const char *name,
                                   bool is_replacing, struct store_restore **ret_restore) {
    enum status status = store_restore_resume(directory);
    (void)store_as_owner_begin(directory);
    if (status == STATUS_OK)
        status = create(directory, name, is_replacing, ret_restore);
    store_as_owner_end(directory);
    return status;
}

enum status store_restore_new(struct store_directory *directory, const char *name,
                              struct store_restore **ret_restore) {
    return directory ? create_as_owner(directory, name, false, ret_restore)
                     : create(NULL, name, false, ret_restore);
}

enum status store_restore_new_replacing(struct store_directory *directory, const char *name,
                                        struct store_restore **ret_restore) {
    return create_as_owner(directory, name, true, ret_restore);
}

enum status store_restore_new_scratch(struct store_restore **ret_restore) {
    char path[PATH_MAX];
    struct store_directory *directory = NULL;
    struct store_restore *restore = calloc(1, sizeof *restore);
    if (!restore)
        return STATUS_NO_MEMORY;
    enum status status = STATUS_IO;
    (void)snprintf(path, sizeof path, "%s/phalanx-XXXXXX", temporary_directory());
    if (mkdtemp(path)) {
        status = store__directory_open_existing(path, true, &directory);
        if (status == STATUS_OK)
            status = store__build_init(&restore->build, directory, ".");
        enum status removed = store__store_remove(path); /* the open file needs no name */
        (void)removed;                                   /* on NFS, an empty folder stays */
        store_directory_close(directory);
    }
    if (status == STATUS_OK)
        *ret_restore = restore;
    else
        store_restore_free(restore);
    return status;
}

void store_restore_free(struct store_restore *restore) {
    if (!restore)
        return;
    store__build_close(&restore->build);
    if (restore->directory) {
        (void)store_as_owner_begin(restore->directory);
        store__staging_abandon(restore->directory, restore->is_replacing);
        store_as_owner_end(restore->directory);
    }
    free(restore);
}

/* ---- The base ------------------------------------------------------------------------------ */

void store_restore_omit_keys(struct store_restore *restore) {
    restore->build.first_table = KV_TABLE_AUTH;
}

enum status store_restore_write(struct store_restore *restore, struct bytes chunk) {
    return store__stream_write(restore->build.stream, chunk);
}

enum status store_restore_end_stream(struct store_restore *restore,
                                     struct store_snapshot_info *ret_info) {
    const struct store_snapshot_info *info = store__stream_info(restore->build.stream);
    enum status status = store__stream_finish(restore->build.stream);
    if (status == STATUS_OK && restore->build.draft)
        status = store__build_start(&restore->build, info);
    if (status != STATUS_OK)
        return status;
    restore->source.cluster_id = info->cluster_id;
    *ret_info = *info;
    return STATUS_OK;
}

struct copy {
    struct store_build *build;
    const struct store_snapshot_info *origin;
    kv_sink *progress;
    void *context;
};

static enum status copy_record(void *context, struct bytes key, struct bytes record) {
    const struct copy *copy = context;
    enum status status = store__build_record(copy->build, copy->origin, key, record);
    return status == STATUS_OK ? copy->progress(copy->context, record) : status;
}

/* A large entry is applied in steps, and a survivor may have been killed between two. */
static enum status finish_entry(struct store_restore *restore) {
    struct kv_machine *machine = store_restore_machine(restore);
    struct kv_response response;
    enum status status = store_restore_make_room(restore);
    while (status == STATUS_OK && kv_machine_is_applying(machine)) {
        status = kv_machine_resume(machine, &response);
        if (status == STATUS_OK || status == STATUS_BUSY)
            status = store_restore_make_room(restore);
    }
    return status;
}

enum status store_restore_copy(struct store_restore *restore, struct store_survivor *survivor,
                               kv_sink *progress, void *context) {
    struct copy copy = {&restore->build, &survivor->state, progress, context};
    enum status status = store__survivor_records(survivor, copy_record, &copy);
    if (status == STATUS_OK)
        status = store__build_start(&restore->build, copy.origin);
    if (status == STATUS_OK)
        status = finish_entry(restore);
    restore->source.cluster_id = restore->source_id = survivor->info.cluster_id;
    restore->kept_family = survivor->info.cluster_id == 0 ? survivor->family : 0;
    restore->has_entries_1 = survivor->info.is_version_1;
    /* In version 1.0 an empty store has revision 0; conditional writes in its log rely on it. */
    if (status == STATUS_OK && restore->has_entries_1)
        status = kv_load_revision(store_restore_machine(restore), copy.origin->meta.revision, 0);
    return status;
}

enum status store_restore_empty(struct store_restore *restore) {
    return store__draft_start(restore->build.draft, &(struct kv_meta){0});
}

/* ---- Changes ------------------------------------------------------------------------------- */

struct kv_machine *store_restore_machine(struct store_restore *restore) {
    struct kv_machine *machine = store__draft_machine(restore->build.draft);
    CHECK(machine != NULL);
    return machine;
}

enum status store_restore_make_room(struct store_restore *restore) {
    return store__draft_make_room(restore->build.draft);
}

enum status store_restore_measure(struct store_restore *restore, uint64_t *ret_bytes) {
    enum status status = store__draft_flush(restore->build.draft);
    if (status == STATUS_OK)
        *ret_bytes = store__draft_used_bytes(restore->build.draft);
    return status;
}

enum status store_restore_apply(struct store_restore *restore, const struct raft_entry *entry) {
    struct kv_machine *machine = store_restore_machine(restore);
    const struct kv_meta *meta = kv_machine_meta(machine);
    struct kv_response response;
    if (entry->index != meta->applied_index + 1 || entry->term < meta->applied_term)
        return STATUS_CORRUPT;
    enum status status = restore->has_entries_1 ? kv_load_entry_1(machine, entry)
                                                : kv_machine_apply(machine, entry, &response);
    return status == STATUS_OK || status == STATUS_BUSY ? finish_entry(restore) : status;
}

static enum status append(void *draft, struct bytes key, struct bytes record) {
    return store__draft_append(draft, key, record);
}

enum status store_restore_version(struct store_restore *restore,
                                  const struct kv_loaded_version *version) {
    enum status status =
        kv_load_version(store_restore_machine(restore), version, append, restore->build.draft);
    return status == STATUS_OK ? store_restore_make_room(restore) : status;
}

enum status store_restore_end_versions(struct store_restore *restore) {
    return store__draft_flush(restore->build.draft);
}

static uint64_t family_of(struct store_restore *restore, bool is_bumped) {
    const struct kv_meta *meta = kv_machine_meta(store_restore_machine(restore));
    uint64_t source =
        restore->source_id != 0 ? restore->source_id : meta->hash ^ mix_bits(meta->applied_index);
    return mix_bits(source + is_bumped) | 1;
}

enum status store_restore_bump(struct store_restore *restore, int64_t amount) {
    struct kv_machine *machine = store_restore_machine(restore);
    int64_t revision = kv_machine_meta(machine)->revision;
    const struct kv_auth_status *auth;
    if (amount <= 0 || amount > KV_LOAD_REVISION_MAX - revision)
        return STATUS_INVALID;
    restore->bumped_family = family_of(restore, true);
    restore->source.revision = revision;
    enum status status = kv_load_revision(machine, revision + amount, revision + amount);
    if (status == STATUS_OK)
        status = kv_machine_auth(machine, &auth);
    return status == STATUS_OK && auth->is_enabled ? kv_load_auth(machine, true, auth->revision)
                                                   : status;
}

/* ---- The result ---------------------------------------------------------------------------- */

/* The log of a cluster of one voter that starts at the state. Its last entry is the cut point, and
 * this node has voted for itself in the term after it. The cluster is new, so no other node's lease
 * can rely on this node's silence after its first start. */
static enum status make_head(const struct store_restore *restore, const struct kv_meta *meta,
                             struct store_log_head *ret_head) {
    struct store_log_head head = {
        .hard = {.term = meta->applied_term + 1},
        .cut = {.index = meta->applied_index, .term = meta->applied_term},
    };
    memcpy(head.identity.name, restore->name, sizeof head.identity.name);
    enum status status = node_key_make(&head.identity.secret, &head.identity.id);
    if (status == STATUS_OK)
        status = store__random_id(&head.identity.cluster_id);
    head.hard.vote = head.identity.id;
    head.cut.configuration_term = meta->applied_term;
    head.cut.configuration = store__sole_voter(&head.identity, meta->applied_index);
    *ret_head = head;
    return status;
}

/* The meta has the position, the revisions and a hash of all records. */
static void digest_of(const struct kv_meta *meta, uint8_t ret_digest[SHA256_BYTES]) {
    uint8_t body[KV_META_BYTES];
    struct sha256 hash;
    kv__meta_encode(meta, body);
    sha256_init(&hash);
    sha256_add(&hash, bytes_of(body, sizeof body));
    sha256_finish(&hash, ret_digest);
}

#define NOTE_BYTES (SHA256_BYTES + 3 * sizeof(uint64_t) + NODE_CONVERSION_BYTES_MAX)

static struct store_note note_of(const struct store_restore *restore, enum store_restore_role role,
                                 const struct kv_meta *meta, uint64_t family,
                                 uint8_t memory[NOTE_BYTES]) {
    struct wire_writer w = wire_writer_of(memory + SHA256_BYTES, NOTE_BYTES - SHA256_BYTES);
    digest_of(meta, memory);
    if (role != STORE_RESTORE_RELATED && restore->conversion.count == 0)
        return (struct store_note){bytes_of_text(STORE_RESTORED_NOTE),
                                   bytes_of(memory, SHA256_BYTES)};
    wire_put_u64(&w, family);
    wire_put_u64(&w, meta->applied_term);
    wire_put_u64(&w, meta->applied_index + restore->rank);
    node_conversion_put(&w, &restore->conversion);
    return (struct store_note){bytes_of_text(STORE_RELATED_NOTE),
                               bytes_of(memory, SHA256_BYTES + w.len)};
}

void store_restore_set_conversion(struct store_restore *restore, uint64_t etcd_cluster_id,
                                  const struct node_conversion *conversion) {
    restore->source_id = etcd_cluster_id;
    restore->conversion = *conversion;
}

void store_restore_set_seal(struct store_restore *restore, uint64_t seal, size_t voter_count) {
    restore->source.seal = seal;
    restore->voter_count = voter_count;
}

static struct store_note source_note_of(const struct store_restore *restore,
                                        const struct kv_meta *meta, uint8_t memory[NOTE_BYTES]) {
    struct node_source source = restore->source;
    struct wire_writer w = wire_writer_of(memory, NOTE_BYTES);
    if (restore->bumped_family == 0)
        source.revision = meta->revision;
    node_source_put(&w, &source, restore->voter_count);
    return (struct store_note){bytes_of_text(STORE_SOURCE_NOTE), bytes_of(memory, w.len)};
}

/* A restored node that is forced to start alone stays related to the other restored members. */
static bool keeps_family(const struct store_restore *restore) {
    return restore->kept_family != 0 && restore->bumped_family == 0;
}

static uint64_t current_family(struct store_restore *restore) {
    if (restore->fixed_family != 0)
        return restore->fixed_family;
    if (keeps_family(restore))
        return restore->kept_family;
    return restore->bumped_family != 0 ? restore->bumped_family : family_of(restore, false);
}

void store_restore_fix_family(struct store_restore *restore, enum store_restore_role role) {
    const struct kv_meta *meta = kv_machine_meta(store_restore_machine(restore));
    CHECK(restore->conversion.count == 0);
    uint64_t position = mix_bits(meta->applied_index) + (uint64_t)meta->revision;
    restore->fixed_family = role == STORE_RESTORE_SHARED && !keeps_family(restore)
                                ? (meta->hash ^ mix_bits(position)) | 1
                                : current_family(restore);
}

void store_restore_add_rank(struct store_restore *restore, uint64_t rank) {
    CHECK(restore->fixed_family != 0);
    if (restore->source_id == 0)
        restore->rank += rank;
}

static enum status stage(struct store_restore *restore, enum store_restore_role role) {
    struct kv_machine *machine = store_restore_machine(restore);
    const struct kv_meta *meta = kv_machine_meta(machine);
    uint64_t family = current_family(restore);
    uint8_t memory[2][NOTE_BYTES];
    struct store_log_head head;
    if (restore->fixed_family != 0 || keeps_family(restore))
        role = STORE_RESTORE_RELATED;
    if (meta->applied_index == 0) /* the configuration needs a log index */
        kv_load_position(machine, 1, 1);
    enum status status = kv_load_configuration(machine, NULL);
    const struct store_note notes[] = {note_of(restore, role, meta, family, memory[0]),
                                       source_note_of(restore, meta, memory[1])};
    if (status == STATUS_OK)
        status = make_head(restore, meta, &head);
    if (status == STATUS_OK)
        status = kv_load_configuration(machine, &head.cut.configuration);
    if (status == STATUS_OK)
        status = store__draft_finish(restore->build.draft, meta);
    if (status == STATUS_OK)
        status = store__log_create(restore->directory, STORE_STAGED_LOG, &head, notes, 2);
    return status;
}

/* The new node must not serve the data with less protection than its source did. */
static enum status protect(struct store_restore *restore, const char *data_dir) {
    struct kv_setting setting = {0};
    enum status status = kv_machine_setting(store_restore_machine(restore),
                                            bytes_of_text(PROTECTIONS_SETTING), &setting);
    if (setting.value.len > 0 && !store_protections_add(data_dir, *setting.value.data))
        return STATUS_IO;
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

enum status store_restore_install(struct store_restore *restore, enum store_restore_role role) {
    CHECK(restore->directory != NULL && restore->build.first_table == 0);
    enum status status = protect(restore, store_as_owner_begin(restore->directory));
    if (status == STATUS_OK)
        status = stage(restore, role);
    store__build_close(&restore->build);
    if (status == STATUS_OK)
        status = store__staging_commit(restore->directory, restore->is_replacing, restore->aside);
    store_as_owner_end(restore->directory);
    if (status == STATUS_OK)
        restore->directory = NULL;
    return status;
}

const char *store_restore_aside(const struct store_restore *restore) {
    return restore->aside;
}

enum status store_restore_finish(struct store_restore *restore,
                                 struct store_snapshot_info *ret_info) {
    enum status status = store_restore_end_stream(restore, ret_info);
    return status == STATUS_OK && restore->directory
               ? store_restore_install(restore, STORE_RESTORE_SHARED)
               : status;
}
