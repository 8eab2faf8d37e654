/* Installs a snapshot: it replaces the first entries of the log, or all of them. One transaction
 * decides. So after a crash there is either the old state with its log, or the new state with its
 * log. */
#include "store/internal.h"

#include "base/plant.h"

/* Whether the log has the snapshot's last entry, with the same term. The cut point counts as an
 * entry. */
static bool holds(const struct store_log *log, const struct store_log_install *install) {
    if (install->index == log->head.cut.index)
        return install->term == log->head.cut.term;
    return store__log_index_has(&log->index, install->index) &&
           store__log_index_term(&log->index, install->index) == install->term;
}

static struct store_cut_point point_of(const struct store_log_install *install) {
    return (struct store_cut_point){.index = install->index,
                                    .term = install->term,
                                    .configuration = *install->configuration,
                                    .configuration_term = install->term};
}

/* The entries after the snapshot stay, as they may have been acknowledged. */
static enum status keep(struct store_log *log, struct store_log_head *head,
                        struct store_log_installed *installed) {
    struct store_log_configurations configurations;
    raft_index last = store__log_index_last(&log->index);
    installed->is_kept = true;
    installed->last_index = last;
    installed->last_term =
        last > head->cut.index ? store__log_index_term(&log->index, last) : head->cut.term;
    enum status status = store__log_configurations(log, &head->cut, last, &configurations);
    installed->configuration = configurations.newest;
    return status == STATUS_OK
               ? store__log_segments_start(log, head->cut.index + 1, &head->segments)
               : status;
}

/* Existing frames do not count any more, so no entry of another history comes back. */
static enum status reset(struct store_log *log, struct store_log_head *head,
                         struct store_log_installed *installed) {
    installed->last_index = head->cut.index;
    installed->last_term = head->cut.term;
    installed->configuration = head->cut.configuration;
    return store__log_segments_start(log, store__log_index_last(&log->index) + 1, &head->segments);
}

static void follow(struct store_log *log, const struct store_log_installed *installed) {
    log->hard = installed->hard;
    (void)pthread_mutex_lock(&log->mutex);
    if (installed->is_kept)
        store__log_index_cut(&log->index, installed->first_index - 1);
    else
        store__log_index_reset(&log->index, installed->first_index);
    (void)pthread_mutex_unlock(&log->mutex);
    store__log_segments_drop(log);
}

enum status store_log_install(struct store_log *log, const struct store_log_install *install,
                              struct store_log_installed *ret_installed) {
    CHECK(install->index > 0 && install->configuration->index <= install->index);
    struct store_log_installed installed = {.first_index = install->index + 1};
    struct store_log_head head = log->head;
    bool is_at_cut = install->index == head.cut.index;
    if (install->index < head.cut.index || (is_at_cut && !install->is_rebuild))
        return STATUS_STALE;
    bool is_held = holds(log, install) && !PLANTED(reset_kept_log);
    if (is_at_cut && !is_held)
        return STATUS_CORRUPT; /* both were committed, yet they differ */
    head.cut = point_of(install);
    head.state_generation = install->state_generation;
    head.hard = log->hard.term < install->term ? (struct raft_hard_state){.term = install->term}
                                               : log->hard;
    installed.hard = head.hard;
    enum status status = is_held ? keep(log, &head, &installed) : reset(log, &head, &installed);
    if (status == STATUS_OK)
        status = store__log_head_save(log, &head);
    if (status != STATUS_OK)
        return status;
    follow(log, &installed);
    *ret_installed = installed;
    return STATUS_OK;
}

/* ---- Rebuilding from the log alone --------------------------------------------------------- */

static enum status make_empty(struct store_directory *directory, uint64_t generation) {
    struct store_env_options options = {0};
    char name[STORE_STATE_NAME_BYTES];
    struct store_env *env;
    store__state_name(generation, name);
    enum status status = store__state_prepare(directory, generation);
    if (status == STATUS_OK)
        status = store__env_open(directory, name, &options, &env);
    if (status == STATUS_OK)
        store__env_close(env);
    return status;
}

enum status store_log_restart_state(struct store_log *log, struct store_directory *directory,
                                    uint64_t *ret_generation) {
    struct store_log_head head = log->head;
    if (head.cut.index > 0)
        return STATUS_PRECONDITION;
    head.state_generation++;
    enum status status = make_empty(directory, head.state_generation);
    if (status == STATUS_OK)
        status = store__log_head_save(log, &head);
    if (status == STATUS_OK)
        *ret_generation = head.state_generation;
    return status;
}
