/* One node of a story about the state machine: the machine, its base in memory, and the log that it
 * was given. What must work by the story's premises is asserted here. */
#ifndef PHALANX_TEST_APPLIER_H
#define PHALANX_TEST_APPLIER_H

#include "support/memory_base.h"

struct applier {
    struct memory_base *base;
    struct kv_machine *machine;
    const struct kv_flush *flush; /* under way, else NULL */
    bool is_stored;               /* the flush is durable */
    struct kv_machine_config config;
    uint64_t now_ms;        /* logged time of the next command */
    struct raft_entry *log; /* payloads owned */
    size_t log_count;
    size_t log_capacity;
    /* With applier_use_steps(), at each pause of an entry: */
    size_t pauses;
    void (*on_pause)(struct applier *r); /* NULL: nothing */
    bool crashes;                        /* it restarts if the entry has changed anything */
};

/* cmocka setup and teardown: an empty one in `*state`. */
int applier_setup(void **state);
int applier_teardown(void **state);

struct applier *applier_new(void);
void applier_free(struct applier *r);

/* Append a write to the log, and apply it. */
struct kv_response applier_write(struct applier *r, const struct kv_request *request);
/* Append an entry of any type, and say what applying it gave. */
enum status applier_try(struct applier *r, enum raft_entry_type type, struct bytes payload,
                        struct kv_response *ret_response);

/* Take the newest entry, which could not be applied, out of the log. */
void applier_forget(struct applier *r);

struct kv_response applier_put(struct applier *r, const char *key, const char *value);
struct kv_response applier_delete(struct applier *r, const char *key);
/* Compare-and-set. */
struct kv_response applier_put_at(struct applier *r, const char *key, const char *value,
                                  int64_t prev_revision);
struct kv_response applier_delete_at(struct applier *r, const char *key, int64_t prev_revision);
/* With a request id. */
struct kv_response applier_put_as(struct applier *r, uint64_t client_id, uint64_t sequence,
                                  const char *key, const char *value);

/* Forget all before `revision`; and also remove what only older revisions had. */
struct kv_response applier_compact(struct applier *r, int64_t revision);
void applier_compact_all(struct applier *r, int64_t revision);

struct kv_response applier_get(struct applier *r, const char *key);
struct kv_response applier_scan(struct applier *r, const char *start, const char *end,
                                int64_t limit);
/* What is there under a key, as text that is good until the next call; "" when nothing is. */
const char *applier_value(struct applier *r, const char *key);

const struct kv_meta *applier_meta(const struct applier *r);

/* A flush step by step, and all of it. */
void applier_freeze(struct applier *r);
void applier_store(struct applier *r);
void applier_finish(struct applier *r);
void applier_flush(struct applier *r);

/* Restart with this `step_work`. The machine is flushed whenever an entry pauses. */
void applier_use_steps(struct applier *r, size_t step_work);

/* Die, start from what was stored, and replay the log from there on. */
void applier_restart(struct applier *r);

#endif
