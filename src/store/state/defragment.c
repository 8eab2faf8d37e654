#include "store/defragment.h"

#include "base/excess.h"
#include "os/file_attributes.h"
#include "os/logger.h"
#include "store/state/copy.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define FOLDER "defragment"
#define DATA_FILE "data.mdb"

/* Steps alternate with the transactions of flushes, and must copy more than those can add. */
#define STEP_SLICES 3

/* The disk space for writes during a copy: a base, plus a share of the copy and the same share of
 * what remains to be copied, up to a maximum. */
#define WRITES_BYTES_MIN (16 * MIB)
#define WRITES_BYTES_MAX (128 * MIB)
#define WRITES_DIVISOR 16

/* Less space is not worth giving up the reserve for. */
#define LENT_BYTES_MIN (16 * MIB)

#define SHRINK_BYTES ((off_t)(8 * MIB))

struct store_defragment {
    struct store_directory *directory;
    struct store_state *source;
    struct store_copy copy; /* its target is NULL once the copy has replaced the source */
    bool has_space_for_writes;
    char source_path[PATH_MAX];
    char copy_path[PATH_MAX];
};

void store__defragment_remove(const struct store_directory *directory) {
    char path[PATH_MAX];
    if (store__directory_join(directory, FOLDER, path) == STATUS_OK &&
        store__store_remove(path) != STATUS_OK)
        log_warn("cannot remove the copy of an unfinished defragmentation");
}

/* ---- The start ----------------------------------------------------------------------------- */

static uint64_t copy_bytes(const struct store_state *state) {
    return excess(store__env_live_bytes(state->env), state->fragmented_bytes);
}

/* For the rest of the copy, and for the writes that arrive meanwhile. */
static uint64_t needed_bytes(const struct store_state *state, uint64_t copied_bytes) {
    uint64_t rest = excess(copy_bytes(state), copied_bytes);
    uint64_t for_writes = WRITES_BYTES_MIN + (copy_bytes(state) + rest) / WRITES_DIVISOR;
    return rest + least(for_writes, WRITES_BYTES_MAX);
}

/* What the old file may lend without an operator's request. On a disk that is full, another program
 * may be waiting to take whatever it lends. */
static uint64_t lendable_bytes(const struct store_env *env) {
    uint64_t bytes = excess(store__env_file_bytes(env), store__env_live_bytes(env));
    bool is_disk_full = store__env_free_bytes(env) < STORE_COPY_MARGIN_BYTES;
    return is_disk_full || bytes < LENT_BYTES_MIN ? 0 : bytes;
}

static bool fits_with_lent_space(const struct store_state *state) {
    return store__env_free_bytes(state->env) + lendable_bytes(state->env) >= needed_bytes(state, 0);
}

bool store_defragment_fits(const struct store_state *state) {
    if (!state->copy)
        return fits_with_lent_space(state);
    uint64_t copied = store__env_file_bytes(state->copy->target->env);
    return store__env_free_bytes(state->env) >= needed_bytes(state, copied);
}

/* Writes make the old file grow too, so it lends its space unless there is a reserve to spare. */
static enum status make_space(struct store_state *state) {
    struct store_env *env = state->env;
    uint64_t available = store__env_free_bytes(env);
    if (available >= needed_bytes(state, 0) + least(env->reserve_bytes, lendable_bytes(env)))
        return STATUS_OK;
    uint64_t missing = excess(copy_bytes(state) + STORE_COPY_MARGIN_BYTES, available);
    enum status status = store__env_lend_space(env, missing);
    return status == STATUS_DISK_FULL && missing == 0 ? STATUS_OK : status;
}

static enum status open_target(struct store_defragment *d) {
    const struct store_env_options options = {.is_random = true, .is_draft = true};
    struct store_state *target = d->copy.target;
    struct store_sums sums;
    target->bytes_max = d->source->bytes_max;
    target->slice_pages = d->source->slice_pages;
    enum status status = store__env_open(d->directory, FOLDER, &options, &target->env);
    if (status != STATUS_OK)
        return status;
    store__sums_open(d->copy_path, &sums);
    return store__guard_new(target->env, &sums, false, &target->guard);
}

/* On a disk that only just holds the copy, puts must not take its space. */
static void promise_copy(struct store_defragment *d) {
    if (d->has_space_for_writes)
        store_defragment_promise(d->source, d->copy.target);
}

void store_defragment_promise(struct store_state *state, const struct store_state *other) {
    state->env->promised_bytes = other ? store__env_file_bytes(other->env) : 0;
}

static enum status begin(struct store_defragment *d, uint64_t generation) {
    char name[STORE_STATE_NAME_BYTES];
    store__state_name(generation, name);
    enum status status = store__directory_join(d->directory, name, d->source_path);
    if (status == STATUS_OK)
        status = store__directory_join(d->directory, FOLDER, d->copy_path);
    if (status == STATUS_OK)
        status = store__store_remove(d->copy_path);
    if (status == STATUS_IO && errno == ENOTEMPTY) /* the files of a store are gone */
        status = STATUS_OK;
    if (status == STATUS_OK)
        status = make_space(d->source);
    if (status == STATUS_OK)
        status = open_target(d);
    if (status == STATUS_OK)
        promise_copy(d);
    return status;
}

enum status store_defragment_new(struct store_directory *directory, struct store_state *state,
                                 uint64_t generation, struct store_defragment **ret_defragment) {
    CHECK(!state->copy);
    struct store_defragment *d = calloc(1, sizeof *d);
    if (!d)
        return STATUS_NO_MEMORY;
    d->directory = directory;
    d->source = state;
    d->has_space_for_writes = fits_with_lent_space(state);
    d->copy.target = store__state_new();
    state->copy = &d->copy;
    enum status status = d->copy.target ? begin(d, generation) : STATUS_NO_MEMORY;
    if (status == STATUS_OK)
        *ret_defragment = d;
    else
        store_defragment_free(d);
    return status;
}

void store_defragment_free(struct store_defragment *d) {
    if (!d)
        return;
    bool is_unfinished = d->copy.target != NULL;
    d->source->copy = NULL;
    store_state_close(d->copy.target);
    store__defragment_remove(d->directory);
    if (is_unfinished)
        store__env_reclaim_space(d->source->env);
    free(d);
}

/* ---- The switch ---------------------------------------------------------------------------- */

/* Everything that can fail comes before the rename. */
static enum status prepare_target(struct store_defragment *d) {
    struct store_state *target = d->copy.target;
    target->env->reserve_bytes = d->source->env->reserve_bytes;
    target->growth_bytes = d->source->growth_bytes;
    enum status status = store__env_end_draft(target->env);
    if (status == STATUS_OK)
        status = store__reader_open(target->env, &target->view);
    return status == STATUS_OK ? store__guard_look(target->guard, &target->view) : status;
}

/* No crash may leave one file with the page checksums of the other. If the rename is not known to
 * be durable, neither file may be written: the next flush then ends the process. */
static enum status rename_files(struct store_defragment *d, int from, int to) {
    struct store_state *target = d->copy.target;
    if (!file_attributes_keep(target->env->reserve.fd, to, DATA_FILE))
        return store__disk_status();
    enum status status = store__sums_remove(store__guard_sums(d->source->guard), to);
    if (status != STATUS_OK)
        return status;
    if (renameat(from, DATA_FILE, to, DATA_FILE) != 0) {
        status = store__disk_status();
        if (status == STATUS_IO)
            d->source->env->has_failed = true;
        return status;
    }
    if (fsync(to) != 0 && errno != EINVAL) { /* EINVAL: the file system syncs no folders */
        d->source->env->has_failed = true;
        return STATUS_IO;
    }
    store__sums_move(store__guard_sums(target->guard), to);
    return STATUS_OK;
}

static enum status replace_file(struct store_defragment *d) {
    int from = open(d->copy_path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (from < 0)
        return STATUS_IO;
    int to = open(d->source_path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    enum status status = to < 0 ? STATUS_IO : rename_files(d, from, to);
    (void)close(from); /* nothing is written through these */
    if (to >= 0)
        (void)close(to);
    return status;
}

static enum status finish(struct store_defragment *d, struct store_reader *reader,
                          struct store_state **ret_state) {
    if (!d->source->is_settled) /* only this thread changes it */
        return STATUS_BUSY;
    enum status status = store__copy_finish(&d->copy, reader);
    if (status == STATUS_OK)
        status = prepare_target(d);
    if (status == STATUS_OK)
        status = replace_file(d);
    if (status != STATUS_OK)
        return status;
    store__env_pass_reserve(d->source->env, d->copy.target->env);
    d->copy.target->journal = d->source->journal;
    d->source->journal.fd = 0;
    *ret_state = d->copy.target;
    d->copy.target = NULL;
    return STATUS_OK;
}

enum status store_defragment_step(struct store_defragment *d, struct store_state **ret_state) {
    struct store_env *env = d->source->env;
    struct store_reader reader;
    bool is_complete = false;
    enum status status = store__reader_open(env, &reader);
    if (status != STATUS_OK)
        return status;
    store__store_enter();
    size_t bytes_max = STEP_SLICES * d->source->slice_pages * env->page_bytes;
    status = store__copy_extend(&d->copy, &reader, bytes_max, &is_complete);
    store__env_drop_pages(d->copy.target->env);
    promise_copy(d);
    if (status == STATUS_OK) /* a sync in each step keeps the last one short */
        status =
            is_complete ? finish(d, &reader, ret_state) : store__env_settle(d->copy.target->env);
    store__store_leave();
    store__reader_close(&reader);
    return status;
}

bool store_defragment_shrink(struct store_state *replaced) {
    struct stat info;
    int fd = replaced->env->reserve.fd;
    return fstat(fd, &info) == 0 && info.st_nlink == 0 && info.st_size > SHRINK_BYTES &&
           ftruncate(fd, info.st_size - SHRINK_BYTES) == 0 && fdatasync(fd) == 0;
}
