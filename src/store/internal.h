/* The log and the state, as the files of this room share them. */
#ifndef PHALANX_STORE_INTERNAL_H
#define PHALANX_STORE_INTERNAL_H

#include "store/lmdb/env.h"
#include "store/lmdb/guard.h"
#include "store/log/index.h"
#include "store/log/record.h"
#include "store/log/segment.h"
#include "store/state/flush_journal.h"

#include <pthread.h>

/* The progress of a flush. Belongs to the thread that flushes. */
struct store_flush_walk {
    uint64_t number;               /* of the flush; 0: none was started */
    struct store_flush_part part;  /* that is being written */
    struct kv_memtable_place next; /* the next record of it to write; no node: all are written */
    struct store_demand demand;    /* the most pages that the part needs */
    uint64_t slice_pages;          /* about how many pages the current transaction changes */
    bool is_sliced;                /* the part takes several transactions */
    bool is_marked;                /* the state has a part of the flush, and a mark */
    raft_index mark;               /* what the mark says */
};

struct store_state {
    struct store_env *env;
    struct store_reader view;         /* the replica's read transaction */
    struct store_shared_view *shared; /* while pins use `view`; else NULL */
    uint64_t cache_bytes;             /* of page cache to count on */
    struct store_guard *guard;
    struct store_journal journal;
    uint64_t bytes_max;   /* with more in use, there is no space for clients */
    uint64_t slice_pages; /* about the most pages that one transaction changes */
    size_t growth_bytes;  /* of flushes, for which the reserves are larger than configured */
    struct store_flush_walk walk;
    struct store_copy *copy;    /* during a defragmentation; else NULL */
    uint64_t changed_pages;     /* by all flushes since the state was opened, at most */
    uint64_t fragmented_bytes;  /* the last estimate of state/fragmentation.h */
    uint64_t estimate_at_pages; /* the next one is due at this value of `changed_pages` */

    pthread_mutex_t mutex; /* guards the fields below */
    pthread_cond_t settled;
    bool is_settled; /* no flush is partly written: the state is consistent */
};

/* A random number that is not 0. STATUS_IO: the kernel gave none. */
enum status store__random_id(uint64_t *ret_id);

/* STATUS_BUSY: store_directory_set_aside() was interrupted. */
enum status store__aside_check(struct store_directory *directory);

/* The folder in which a restore builds its stores. It is removed when the restore has finished. */
#define STORE_RESTORE_FOLDER "restore"

/* ---- The log ------------------------------------------------------------------------------- */

/* The meta records of a log, which are in its LMDB environment. */
struct store_log_head {
    struct raft_hard_state hard; /* the segments may have a newer one */
    struct kv_identity identity;
    struct store_cut_point cut;
    uint64_t state_generation;
    struct store_segments segments;
    struct raft_configuration bootstrap; /* of entry 1, if this node bootstrapped the cluster */
};

/* The log is in two places. Segments have what a batch writes: entries and votes, with one sync for
 * each group of batches. The LMDB environment has the meta records, which change seldom, each time
 * in one transaction. They also say from where on the segments count, and they override what is in
 * the segments before that place. So no change needs both places at once.
 *
 * All fields belong to the thread that writes, except those that `mutex` guards. */
struct store_log {
    struct store_env *env;
    char folder[PATH_MAX];
    size_t reserve_bytes;
    struct store_log_head head; /* as stored */
    struct raft_hard_state hard;
    raft_index commit_index;           /* store_log_commit() */
    raft_index framed_commit_index;    /* the highest in a frame */
    raft_index published_commit_index; /* the one in the file `commit` */
    int commit_fd;                     /* of that file, */
    bool has_commit_fd;                /* if it is open */
    struct store_segment_place next;   /* the place of the next frame, in the newest segment */
    uint8_t *frame;                    /* memory in which a frame is built */
    size_t frame_bytes;
    uint64_t overlong_bytes;     /* how much longer than usual the newest segment may become */
    struct store_segment *spare; /* the next segment, empty and open; NULL: not created yet */
    bool is_read_only;           /* of a survivor: no file is changed */
    bool has_failed;             /* a write failed, and what is on the disk is unknown */

    pthread_mutex_t mutex; /* the writer holds it to change the fields below, others to read them */
    struct store_log_index index;
    struct store_segment **segments; /* oldest first; the last one is being written */
    size_t segment_count;
    size_t segment_capacity;
    uint64_t room_from; /* next.offset, for other threads */
};

/* Whether a write to either place has failed. Then nothing is written any more. */
static inline bool store__log_has_failed(const struct store_log *log) {
    return log->has_failed || log->env->has_failed;
}

enum status store__log_head_read(struct store_reader *reader, struct store_log_head *ret_head);
enum status store__log_head_put(struct store_writer *writer, const struct store_log_head *head);
/* Write the meta records in one transaction, and set log->head. Statuses as for
 * store_log_write(). */
enum status store__log_head_save(struct store_log *log, const struct store_log_head *head);

/* Create a log without entries in `<directory>/<name>`, which must not exist. */
enum status store__log_create(struct store_directory *directory, const char *name,
                              const struct store_log_head *head, const struct store_note *notes,
                              size_t note_count);
enum status store__log_note_put(struct store_writer *writer, const struct store_note *note);

/* Open the file `commit` once the segments are read, and take its index if the log confirms it. */
void store__log_commit_open(struct store_log *log);
void store__log_commit_close(struct store_log *log);

/* Choose the counter and nonce of this start: one more than the last stored counter, and a random
 * number. */
enum status store__log_start_draw(struct store_log *log, struct kv_identity *identity);
/* Store the nonce of start `counter`, which follows the last stored one. */
enum status store__log_start_put(struct store_writer *writer, uint64_t counter, uint64_t nonce);

/* Write entry 1 of an empty log, with the configuration in head.bootstrap. */
enum status store__log_write_bootstrap(struct store_log *log);
struct raft_configuration store__sole_voter(const struct kv_identity *identity, raft_index index);

/* The newest configuration at or below an index, and the one before it, from the entries or else
 * from the cut point. Called by the thread that writes. */
struct store_log_configurations {
    struct raft_configuration newest;
    struct raft_configuration before;
    raft_term newest_term; /* at most the term of its entry */
};

enum status store__log_configurations(struct store_log *log, const struct store_cut_point *cut,
                                      raft_index through,
                                      struct store_log_configurations *ret_configurations);

/* ---- The log's segments (log/segments.c, log/recover.c) ------------------------------------ */

/* Open the segments that head.segments names, remove all others, read their frames into `log`, and
 * make the last segment durable. On failure store_directory_problem() says what is wrong. */
enum status store__log_segments_open(struct store_log *log, struct store_directory *directory);
void store__log_segments_close(struct store_log *log);
/* Add `segment` as the newest one and take ownership of it. STATUS_NO_MEMORY. */
enum status store__log_segments_add(struct store_log *log, struct store_segment *segment);

/* Create the first segment of a new log. `ret_segments` is the value for head.segments. */
enum status store__log_segments_create(const char *folder, uint64_t node, size_t reserve_bytes,
                                       struct store_segments *ret_segments);
/* The same for a log without entries that takes another identity. Its next opening removes the
 * older segments, or this one if the head was not saved. */
enum status store__log_segments_renew(const struct store_log *log, struct store_log_head *head);
/* Whether the folder has segments with frames. Removes those without. */
enum status store__log_segments_exist(const char *folder, bool *ret_exist);

/* Start a new segment for the next frames. After STATUS_DISK_FULL, STATUS_OVERLOAD or
 * STATUS_NO_MEMORY, the current segment is used further. */
enum status store__log_segments_rotate(struct store_log *log);

static inline struct store_segment *store__log_newest(const struct store_log *log) {
    return log->segments[log->segment_count - 1];
}

/* The place from which the frames are needed when `first` is the first entry that is kept. If
 * `first` follows the last entry, this is the place of the next frame. */
enum status store__log_segments_start(struct store_log *log, raft_index first,
                                      struct store_segments *ret_segments);
/* Remove the segments before the first one that head.segments names. The caller does not hold the
 * mutex. */
void store__log_segments_drop(struct store_log *log);

/* Keep a segment open for reading: the caller holds the mutex. Release it: the caller does not hold
 * the mutex. */
struct store_segment *store__log_segment_take(struct store_log *log, uint64_t number);
void store__log_segment_release(struct store_log *log, struct store_segment *segment);

/* ---- The state ----------------------------------------------------------------------------- */

/* A settled state without files, for store_state_close(). NULL: no memory. */
struct store_state *store__state_new(void);

/* Remove what an interrupted defragmentation left, if anything. */
void store__defragment_remove(const struct store_directory *directory);

/* Open a reader of a consistent state. While a flush is partly written, it waits for a few seconds.
 * STATUS_BUSY: the flush did not finish in that time. Otherwise as for store__reader_open(). */
enum status store__state_reader_open(struct store_state *state, struct store_reader *ret_reader);
/* The mark of a flush that is partly written: its applied index, or that only new versions of keys
 * are there yet. STATUS_NOT_FOUND: there is none. */
#define STORE_VERSIONS_AHEAD ((raft_index)0)
struct bytes store__mark_key(void);
enum status store__mark_read(struct store_reader *reader, raft_index *ret_mark);

/* Whether this reader sees a partly written flush. */
enum status store__state_is_mixed(struct store_reader *reader, bool *ret_is_mixed);

/* The most pages that a part of a flush adds. */
enum status store__part_demand(const struct store_state *state, const struct store_flush_part *part,
                               struct store_demand *ret_demand);

/* Finish a flush that a crash interrupted. STATUS_CORRUPT: its redo journal is missing or
 * damaged. */
enum status store__state_flush_finish(struct store_state *state);

/* The state's meta. STATUS_NOT_FOUND: none was written yet. */
enum status store__state_meta_read(struct store_reader *reader, struct kv_meta *ret_meta);

/* Build the sealed meta record in the caller's memory. */
#define STORE_META_RECORD_BYTES (KV_SEAL_BYTES + KV_META_BYTES)
struct bytes store__state_meta_record(const struct kv_meta *meta,
                                      uint8_t memory[STORE_META_RECORD_BYTES]);
struct bytes store__state_meta_key(void);

/* The folder's name for a generation: "state", "state.1" and so on. */
#define STORE_STATE_NAME_BYTES ((size_t)32)
void store__state_name(uint64_t generation, char ret_name[STORE_STATE_NAME_BYTES]);

/* Find the folder of any state, even one without a file in it. */
enum status store__state_any(const struct store_directory *directory, bool *ret_is_found,
                             uint64_t *ret_generation);
/* Whether the directory has a state of any generation. */
enum status store__state_exists(const struct store_directory *directory, bool *ret_exists);
/* The state that the log names keeps its folder until the log names another. So if that folder is
 * gone and a later state exists, the log is an older copy, and the later state is the current
 * one. */
enum status store__state_current(const struct store_directory *directory, uint64_t named,
                                 uint64_t *ret_generation);
/* Before the next state is built: removes an earlier attempt. If the current state was lost, it
 * gets an empty folder, so that an interrupted attempt is not taken for it. */
enum status store__state_prepare(const struct store_directory *directory, uint64_t generation);
/* Remove the state of one generation, or all states but one. It is fine if there is none. */
enum status store__state_remove(const struct store_directory *directory, uint64_t generation);
enum status store__state_remove_others(struct store_directory *directory, uint64_t generation,
                                       bool *ret_has_removed);

#endif
