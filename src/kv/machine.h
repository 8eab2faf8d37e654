/* The state machine, as the files of this room share it. */
#ifndef PHALANX_KV_MACHINE_H
#define PHALANX_KV_MACHINE_H

#include "base/arena.h"
#include "kv/command.h"
#include "kv/record.h"
#include "kv/view.h"

/* Where a version of a key lies: its revision, and its place among the changes of that revision. */
struct kv_place {
    int64_t revision; /* 0: none */
    uint32_t sub;
};

typedef enum status kv_range_reader(struct kv_machine *m, const struct kv_range *range,
                                    struct kv_result *ret_result);

struct kv_machine {
    struct kv_view view;
    struct kv_meta meta;
    struct kv_auth_status auth; /* revision 0: not read yet */
    size_t memtable_bytes;      /* with `growth_bytes` */
    size_t growth_bytes;
    size_t growth_bytes_max;
    uint64_t flush_seed;
    raft_index frozen_index;              /* applied index when the last memtable was frozen */
    uint64_t unflushed_log_bytes;         /* log bytes of the entries applied since then */
    uint64_t unflushed_sweep_work;        /* and their work of compaction */
    struct kv_flush flush;                /* the flush under way; valid while view.frozen is set */
    struct kv_item *items;                /* SCAN_ITEMS_MAX of them, for the response to a scan */
    struct arena results;                 /* what the last response points to */
    struct arena scratch;                 /* for the command or the read at hand */
    struct arena expected;                /* for the command that kv_machine_expect() decodes */
    uint64_t sessions_retired;            /* since this machine was made */
    struct kv_tally tally;                /* likewise */
    int64_t uncounted_revision;           /* the newest that began before this machine was made */
    uint64_t history_bytes;               /* what later revisions replaced, until it is swept */
    struct kv_counts *counts;             /* NULL until the first is known */
    struct kv_lease_checks *lease_checks; /* likewise */
    struct kv_logins *logins;             /* likewise */
    kv_range_reader *read_range;          /* for transactions on a pin; else NULL */
    /* Entries that are applied in steps (task.h). */
    struct kv_task *task;
    size_t step_work;
    uint64_t pause_at_work; /* of the step that is running; 0: what is running cannot pause */
    bool is_paused;         /* records may have a revision above meta.revision */
    bool is_flush_partial;  /* the newest flush holds a part of an entry */
};

static inline bool kv__machine_should_pause(const struct kv_machine *m) {
    return m->pause_at_work != 0 && m->view.work >= m->pause_at_work;
}

/* The `work_max` of a command's walk. Deleting the keys of such a slice takes about one step. */
static inline size_t kv__slice_of_step(const struct kv_machine *m) {
    return (m->step_work > 0 ? m->step_work : KV_STEP_WORK) / 8 + 1;
}

/* An internal key in its own memory, with one byte more for the successor of the longest key. */
struct kv_internal_key {
    uint8_t data[KV_INTERNAL_KEY_BYTES_MAX + 1];
    size_t len;
};

static inline struct bytes kv__internal_key(const struct kv_internal_key *key) {
    return bytes_of(key->data, key->len);
}

/* Many tables are ordered by a number, which comes first in their keys: 8 bytes, big-endian. */
static inline struct kv_internal_key kv__number_key(enum kv_table table, uint64_t number) {
    uint64_t big_endian = htobe64(number);
    struct kv_internal_key key; /* clearing the unused bytes would cost as much as a lookup */
    key.len = 1 + sizeof big_endian;
    key.data[0] = (uint8_t)table;
    memcpy(key.data + 1, &big_endian, sizeof big_endian);
    return key;
}

static inline uint64_t kv__key_number(struct bytes key) {
    uint64_t big_endian;
    memcpy(&big_endian, key.data + 1, sizeof big_endian);
    return be64toh(big_endian);
}

/* Write a record whose body is `head` followed by `tail`. `old` is the sealed record that it
 * replaces, or has data NULL. Both functions update the counts and the hash in the meta. */
enum status kv__machine_put(struct kv_machine *m, struct bytes key, struct bytes old,
                            struct bytes head, struct bytes tail);
enum status kv__machine_remove(struct kv_machine *m, struct bytes key, struct bytes old);

/* A reader of the body of a sealed record. The record comes from the view, which has checked its
 * seal. */
static inline struct wire_reader kv__machine_body(struct bytes record) {
    struct wire_reader r = wire_reader_of(record);
    (void)wire_get(&r, KV_SEAL_BYTES);
    return r;
}

/* The response to a compare-and-set that did not match, the first time and whenever it is
 * retried. */
struct kv_response kv__precondition_failed(void);

/* The response to a command that broke a rule of the data model, and so changed nothing. */
static inline struct kv_response kv__problem_response(enum kv_problem problem) {
    return (struct kv_response){.status = STATUS_PRECONDITION,
                                .problem = problem,
                                .is_not_applied = true};
}

#endif
