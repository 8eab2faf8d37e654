/* A node's log and state as the real stores keep them, in files of its own (files.h). The
 * simulator's disk (disk.h) remembers beside it what was written, and so judges what the store
 * brings back. */
#ifndef PHALANX_SIM_STORE_H
#define PHALANX_SIM_STORE_H

#include "sim/files.h"
#include "store/store.h"

struct sim_store {
    char path[96];
    struct sim_files files;
    struct store_directory *directory;
    struct store_log *log;     /* NULL: closed */
    struct store_state *state; /* likewise */
};

/* A snapshot on its way; the data is from malloc. */
struct sim_saved {
    uint8_t *data;
    size_t len;
};

/* An empty one; `number` is its own among all that exist. */
void sim_store_new(struct sim_store *store, size_t number, uint64_t seed);
void sim_store_free(struct sim_store *store);

/* The files of all those below a number, whoever still has them open. */
void sim_stores_remove(size_t end);

/* What a start does: store_log_open(). In the simulation the node is called `id`, whatever identity
 * its directory has. STATUS_CORRUPT. */
enum status sim_store_open(struct sim_store *store, raft_id id,
                           struct store_log_summary *ret_summary);
/* The process ends, killed or not; what was not synced stays in the page cache. */
void sim_store_close(struct sim_store *store);

/* Why it could not be opened. */
const char *sim_store_problem(const struct sim_store *store);

/* The functions of kv.h, on this store. */
enum status sim_store_write(struct sim_store *store, const struct kv_log_batch *const *batches,
                            size_t count);
void sim_store_publish_commit(struct sim_store *store);
enum status sim_store_found(struct sim_store *store,
                            const struct raft_configuration *configuration);
enum status sim_store_join(struct sim_store *store);
enum status sim_store_cut(struct sim_store *store, raft_index through, raft_index *ret_first);
enum status sim_store_install(struct sim_store *store, const struct store_log_install *install,
                              struct store_log_installed *ret_installed);
enum status sim_store_declare(struct sim_store *store, const struct kv_identity *identity,
                              uint64_t timeout_ms, uint64_t *ret_declared_ms);

/* The state: after the log, or in place of another generation. */
enum status sim_store_open_state(struct sim_store *store, uint64_t generation,
                                 struct kv_meta *ret_meta);
enum status sim_store_flush(struct sim_store *store, const struct kv_flush *flush,
                            bool *ret_is_done);
/* Whether its records are those that its meta record counts. */
bool sim_store_is_sound(struct sim_store *store);
/* Its first generation is to be made anew from the log; the store is closed. */
void sim_store_forget_state(struct sim_store *store);

/* Not while a flush is halfway. */
enum status sim_store_save(struct sim_store *store, struct sim_saved *stream);
enum status sim_store_build(struct sim_store *store, uint64_t generation,
                            const struct sim_saved *stream);

/* Another one with the same files; both are closed. */
void sim_store_copy(struct sim_store *copy, size_t number, const struct sim_store *store);

/* It was copied to another place in memory, closed. */
void sim_store_moved(struct sim_store *store);

/* A bit of the segments flips, somewhere in what was written. */
void sim_store_rot(struct sim_store *store, uint64_t pick);

#endif
