#include "store/internal.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/random.h>

/* The meta records are few and small, whatever the size of the reserve. */
#define META_RESERVE_BYTES_MAX (1 * MIB)

enum status store__random_id(uint64_t *ret_id) {
    uint64_t id = 0;
    while (id == 0) {
        ssize_t got = getrandom(&id, sizeof id, 0);
        if (got < 0 && errno == EINTR)
            continue;
        if (got != (ssize_t)sizeof id)
            return STATUS_IO;
    }
    *ret_id = id;
    return STATUS_OK;
}

/* ---- Identity ------------------------------------------------------------------------------ */

static bool exists(const struct store_directory *directory, const char *name) {
    char path[PATH_MAX];
    return store__directory_join(directory, name, path) == STATUS_OK &&
           !store__path_is_missing(path);
}

/* If there is a state but no log, the log was lost. If there is an unfinished restore, an operator
 * wants a node with data, so do not start a blank one. */
static enum status check_absence(struct store_directory *directory) {
    bool has_state;
    if (exists(directory, STORE_RESTORE_FOLDER))
        return store__directory_problem(directory, STATUS_BUSY,
                                        "a restore was interrupted: run phalanx snapshot restore "
                                        "again, or remove the folder " STORE_RESTORE_FOLDER);
    enum status status = store__state_exists(directory, &has_state);
    if (status != STATUS_OK)
        return store__directory_problem(directory, status, "state: %s", status_text(status));
    if (has_state)
        return store__directory_problem(directory, STATUS_CORRUPT,
                                        "log: missing, though there is a state");
    return STATUS_OK;
}

static enum status new_identity(const struct store_log_options *options,
                                struct kv_identity *ret_identity) {
    *ret_identity = (struct kv_identity){0};
    enum status status = node_key_make(&ret_identity->secret, &ret_identity->id);
    if (status == STATUS_OK && options->is_sole_voter)
        status = store__random_id(&ret_identity->cluster_id);
    return status;
}

static void set_name(struct kv_identity *identity, const char *name) {
    size_t len = strlen(name);
    CHECK(len < NAME_BYTES_MAX);
    memcpy(identity->name, name, len + 1);
}

/* The directory's name takes precedence over a default name (containers change host names), but not
 * over a chosen one. A restored directory may have no name yet, and one that was moved may adopt
 * another. */
static enum status settle_name(struct store_directory *directory,
                               const struct store_log_options *options,
                               struct kv_identity *identity) {
    const char *chosen = options->name ? options->name : options->default_name;
    if (identity->name[0] == '\0' || options->adopts_name) {
        set_name(identity, chosen ? chosen : "");
        return STATUS_OK;
    }
    if (options->name && strcmp(options->name, identity->name) != 0)
        return store__directory_problem(directory, STATUS_INVALID,
                                        "log: this directory belongs to node '%s', not to '%s'",
                                        identity->name, options->name);
    return STATUS_OK;
}

/* A restore without a name leaves its only member to be named by the first start. */
static void name_restored_member(struct store_log_head *head) {
    struct raft_member *member = &head->cut.configuration.members[0];
    if (head->cut.configuration.count == 1 && member->id == head->identity.id &&
        member->name[0] == '\0')
        memcpy(member->name, head->identity.name, sizeof member->name);
}

/* ---- Opening ------------------------------------------------------------------------------- */

/* Segments with frames but no meta records mean that the meta records were lost. A start that was
 * killed may leave a first segment without frames. */
static enum status check_segments_absence(const struct store_log *log,
                                          struct store_directory *directory) {
    bool exist;
    enum status status = store__log_segments_exist(log->folder, &exist);
    if (status == STATUS_OK && exist)
        return store__directory_problem(directory, STATUS_CORRUPT,
                                        "log: its identity is missing, though there are entries");
    return status;
}

static enum status begin_anew(struct store_log *log, struct store_directory *directory,
                              const struct store_log_options *options) {
    struct store_log_head *head = &log->head;
    enum status status = check_absence(directory);
    if (status == STATUS_OK)
        status = check_segments_absence(log, directory);
    if (status == STATUS_OK)
        status = new_identity(options, &head->identity);
    if (status == STATUS_OK)
        status = store__log_segments_create(log->folder, head->identity.id, log->reserve_bytes,
                                            &head->segments);
    return status;
}

static enum status load_head(struct store_log *log, struct store_directory *directory,
                             const struct store_log_options *options, bool *ret_is_new) {
    struct store_reader reader;
    enum status status = store__reader_open(log->env, &reader);
    if (status != STATUS_OK)
        return status;
    *ret_is_new = store__reader_count(&reader) == 0;
    if (!*ret_is_new) {
        status = store__log_head_read(&reader, &log->head);
        if (status != STATUS_OK)
            (void)store__directory_problem(directory, status,
                                           "log: its identity, vote or cut point: %s",
                                           status_text(status));
    }
    store__reader_close(&reader);
    if (status == STATUS_OK && *ret_is_new)
        status = begin_anew(log, directory, options);
    return status;
}

static raft_term last_term(const struct store_log *log) {
    raft_index last = store__log_index_last(&log->index);
    return last > log->head.cut.index ? store__log_index_term(&log->index, last)
                                      : log->head.cut.term;
}

static enum status check_terms(const struct store_log *log, struct store_directory *directory) {
    if (log->hard.term >= last_term(log))
        return STATUS_OK;
    return store__directory_problem(directory, STATUS_CORRUPT,
                                    "log: the term is %" PRIu64 " and the last entry's is %" PRIu64,
                                    log->hard.term, last_term(log));
}

/* The configuration of a cluster whose only member is this node. */
static void found_alone(struct store_log *log) {
    log->head.bootstrap = store__sole_voter(&log->head.identity, 1);
    log->head.hard = (struct raft_hard_state){.term = 1};
    log->hard = log->head.hard;
}

/* Store what an opening must store, in one transaction. The records are the same each time, so
 * repeated failing starts do not fill the disk. */
static enum status write_head(struct store_log *log) {
    struct store_demand demand = {.single_pages = 8};
    struct store_writer writer;
    enum status status = store__writer_begin(log->env, &demand, true, &writer);
    if (status != STATUS_OK)
        return status;
    return store__writer_end(&writer, store__log_head_put(&writer, &log->head));
}

/* A blank node has nothing to protect, so its name can be corrected. It also takes a new identity,
 * because its directory may be a copy, as on a cloned machine. */
static enum status rename_if_blank(struct store_log *log, const struct store_log_options *options) {
    struct kv_identity *identity = &log->head.identity;
    const char *chosen = options->name ? options->name : options->default_name;
    uint8_t unused;
    size_t len;
    if (!options->promise_note || options->adopts_name || identity->cluster_id != 0 ||
        log->head.cut.index != 0 || strcmp(chosen, identity->name) == 0 ||
        store_log_note_read(log, bytes_of_text(options->promise_note), &unused, 0, &len) !=
            STATUS_NOT_FOUND)
        return STATUS_OK;
    set_name(identity, chosen);
    enum status status = node_key_make(&identity->secret, &identity->id);
    if (status == STATUS_OK)
        status = store__log_segments_renew(log, &log->head);
    return status == STATUS_OK ? write_head(log) : status;
}

/* The cluster was bootstrapped, but a crash came before its first entry was written. */
static enum status redo_bootstrap(struct store_log *log) {
    bool is_missing = log->head.bootstrap.count > 0 && log->head.cut.configuration.count == 0 &&
                      store__log_index_last(&log->index) == log->head.cut.index;
    return is_missing ? store__log_write_bootstrap(log) : STATUS_OK;
}

static enum status summarize(struct store_log *log, struct store_log_summary *ret_summary) {
    struct store_log_configurations configurations;
    raft_index last = store__log_index_last(&log->index);
    enum status status = store__log_configurations(log, &log->head.cut, last, &configurations);
    if (status != STATUS_OK)
        return status;
    ret_summary->configuration = configurations.newest;
    ret_summary->configuration_before = configurations.before;
    ret_summary->configuration_term = configurations.newest_term;
    ret_summary->identity = log->head.identity;
    ret_summary->hard = log->hard;
    ret_summary->cut_term = log->head.cut.term;
    ret_summary->first_index = log->index.first;
    ret_summary->last_index = last;
    ret_summary->last_term = last_term(log);
    ret_summary->commit_index = log->commit_index;
    ret_summary->state_generation = log->head.state_generation;
    return STATUS_OK;
}

static enum status open_log(struct store_log *log, struct store_directory *directory,
                            const struct store_log_options *options,
                            struct store_log_summary *ret_summary) {
    enum status status = load_head(log, directory, options, &ret_summary->is_new);
    if (status == STATUS_OK && !ret_summary->is_new)
        status = rename_if_blank(log, options);
    if (status == STATUS_OK)
        status = settle_name(directory, options, &log->head.identity);
    ret_summary->identity = log->head.identity;
    if (status == STATUS_OK)
        status = store__log_segments_open(log, directory);
    if (status == STATUS_OK)
        status = check_terms(log, directory);
    if (status == STATUS_OK)
        status = store__log_start_draw(log, &log->head.identity);
    if (status != STATUS_OK)
        return status;
    store__log_commit_open(log);
    if (ret_summary->is_new && options->is_sole_voter)
        found_alone(log);
    name_restored_member(&log->head);
    status = write_head(log);
    if (status == STATUS_OK)
        status = redo_bootstrap(log);
    return status == STATUS_OK ? summarize(log, ret_summary) : status;
}

static enum status check_record(void *context, struct bytes key, struct bytes record) {
    struct bytes body;
    (void)context;
    return kv__record_open(key, record, &body);
}

/* The part of the reserve that is for the meta records. */
static size_t meta_reserve(size_t reserve_bytes) {
    size_t part = reserve_bytes / 8;
    return part < META_RESERVE_BYTES_MAX ? part : META_RESERVE_BYTES_MAX;
}

static enum status make_log(struct store_directory *directory,
                            const struct store_log_options *options, struct store_log **ret_log) {
    struct store_env_options env_options = {.reserve_bytes = meta_reserve(options->reserve_bytes),
                                            .is_small = true,
                                            .holds_identity = true,
                                            .visit = check_record};
    struct store_log *log = calloc(1, sizeof *log);
    if (!log)
        return STATUS_NO_MEMORY;
    (void)pthread_mutex_init(&log->mutex, NULL); /* cannot fail */
    log->reserve_bytes = options->reserve_bytes;
    enum status status = store__directory_join(directory, "log", log->folder);
    if (status == STATUS_OK)
        status = store__env_open(directory, "log", &env_options, &log->env);
    if (status == STATUS_OK)
        *ret_log = log;
    else
        store_log_close(log);
    return status;
}

enum status store_log_open(struct store_directory *directory,
                           const struct store_log_options *options, struct store_log **ret_log,
                           struct store_log_summary *ret_summary) {
    struct store_log_summary summary = {0};
    struct store_log *log = NULL;
    uint64_t complaints = store__library_complaints();
    store__defragment_remove(directory); /* first, as it may take the space that a start needs */
    enum status status = store__aside_check(directory);
    if (status == STATUS_OK &&
        !exists(directory, "log/data.mdb")) /* do not create what would then be refused */
        status = check_absence(directory);
    if (status == STATUS_OK)
        status = make_log(directory, options, &log);
    if (status != STATUS_OK)
        return store__library_verdict(directory, status, complaints);
    status = open_log(log, directory, options, &summary);
    status = store__library_verdict(directory, status, complaints);
    if (status == STATUS_OK || status == STATUS_INVALID || status == STATUS_CORRUPT)
        *ret_summary = summary;
    if (status == STATUS_OK) {
        *ret_log = log;
        return STATUS_OK;
    }
    if (*store_directory_problem(directory) == '\0')
        (void)store__directory_problem(directory, status, "log: %s", status_text(status));
    store_log_close(log);
    return status;
}

void store_log_close(struct store_log *log) {
    if (!log)
        return;
    store__log_commit_close(log);
    store__log_segments_close(log);
    store__log_index_close(&log->index);
    store__env_close(log->env);
    (void)pthread_mutex_destroy(&log->mutex);
    free(log->frame);
    free(log);
}
