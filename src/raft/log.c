#include "raft/log.h"

#include <stdlib.h>

enum status raft__log_init(struct raft_log *log, const struct raft_config *config) {
    CHECK(config->run_count <= RAFT_RUNS_MAX);
    log->runs = calloc(RAFT_RUNS_MAX, sizeof *log->runs);
    log->sizes = calloc(LOG_SIZES_MAX, sizeof *log->sizes);
    log->sets = calloc(LOG_SIZES_MAX, sizeof *log->sets);
    if (!log->runs || !log->sizes || !log->sets)
        return STATUS_NO_MEMORY;
    log->cut_index = config->cut_index;
    log->cut_term = config->cut_term;
    log->last_index = config->last_index;
    log->sized_from = config->last_index + 1;
    log->size_guess = LOG_SIZE_GUESS;
    log->run_count = config->run_count;
    for (size_t i = 0; i < config->run_count; i++)
        log->runs[i] = config->runs[i];
    return STATUS_OK;
}

void raft__log_close(struct raft_log *log) {
    free(log->runs);
    free(log->sizes);
    free(log->sets);
}

/* The position of the run that holds `index`, which is in the log. */
static size_t run_of(const struct raft_log *log, raft_index index) {
    size_t low = 0;
    size_t high = log->run_count;
    while (high - low > 1) {
        size_t middle = low + (high - low) / 2;
        if (log->runs[middle].first <= index)
            low = middle;
        else
            high = middle;
    }
    return low;
}

raft_term raft__log_term(const struct raft_log *log, raft_index index) {
    if (index == log->cut_index)
        return log->cut_term;
    if (index < log->cut_index || index > log->last_index)
        return 0;
    return log->runs[run_of(log, index)].term;
}

raft_term raft__log_last_term(const struct raft_log *log) {
    return raft__log_term(log, log->last_index);
}

static bool is_remembered(const struct raft_log *log, raft_index index) {
    return index >= log->sized_from && log->last_index - index < LOG_SIZES_MAX;
}

size_t raft__log_size(const struct raft_log *log, raft_index index) {
    return is_remembered(log, index) ? log->sizes[index % LOG_SIZES_MAX] : log->size_guess;
}

raft_sets raft__log_sets(const struct raft_log *log, raft_index index) {
    return is_remembered(log, index) ? log->sets[index % LOG_SIZES_MAX] : RAFT_SETS_ALL;
}

bool raft__log_append(struct raft_log *log, raft_term term, size_t payload_bytes, raft_sets sets) {
    bool is_new_run = log->run_count == 0 || log->runs[log->run_count - 1].term != term;
    if (is_new_run && log->run_count == RAFT_RUNS_MAX)
        return false;
    log->last_index++;
    log->appended_bytes += payload_bytes;
    log->sizes[log->last_index % LOG_SIZES_MAX] = (uint32_t)payload_bytes;
    log->sets[log->last_index % LOG_SIZES_MAX] = (uint16_t)sets;
    if (is_new_run)
        log->runs[log->run_count++] =
            (struct raft_term_run){.first = log->last_index, .term = term};
    return true;
}

void raft__log_truncate(struct raft_log *log, raft_index from) {
    CHECK(from > log->cut_index);
    CHECK(from <= log->last_index);
    while (log->run_count > 0 && log->runs[log->run_count - 1].first >= from)
        log->run_count--;
    log->last_index = from - 1;
    if (log->sized_from > from)
        log->sized_from = from;
}

/* Removes the runs before the run at position `first`. */
static void drop_runs(struct raft_log *log, size_t first) {
    log->run_count -= first;
    for (size_t i = 0; i < log->run_count; i++)
        log->runs[i] = log->runs[i + first];
}

void raft__log_cut(struct raft_log *log, raft_index through) {
    if (through <= log->cut_index)
        return;
    CHECK(through <= log->last_index);
    raft_term term = raft__log_term(log, through);
    if (through == log->last_index) {
        raft__log_reset(log, through, term);
        return;
    }
    size_t run = run_of(log, through + 1);
    drop_runs(log, run);
    if (log->runs[0].first <= through)
        log->runs[0].first = through + 1;
    log->cut_index = through;
    log->cut_term = term;
}

void raft__log_reset(struct raft_log *log, raft_index index, raft_term term) {
    log->cut_index = index;
    log->cut_term = term;
    log->last_index = index;
    log->run_count = 0;
    log->sized_from = index + 1;
}

raft_index raft__log_find_term(const struct raft_log *log, raft_index index, raft_term term) {
    if (index > log->last_index)
        index = log->last_index;
    while (index > log->cut_index) {
        const struct raft_term_run *run = &log->runs[run_of(log, index)];
        if (run->term <= term)
            return index;
        index = run->first - 1;
    }
    return log->cut_index;
}
