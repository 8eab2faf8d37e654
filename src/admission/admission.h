/* The ledger of a node's memory: who holds how much of each class in shares.h. Pure.
 *
 * A path checks before it spends, takes in the name of a client, and gives back what it took. What
 * does not fit waits in a fair queue (queue.h); requests wait at a gate (gate.h).
 *
 * Any thread, without a lock. Checking and taking are separate steps, so each thread can exceed a
 * limit by one item. */
#ifndef PHALANX_ADMISSION_H
#define PHALANX_ADMISSION_H

#include "admission/shares.h"
#include "base/check.h"
#include "base/status.h"
#include "node/node_report.h"

/* A client is a connection. The low bits of its number select its account; the others tell it from
 * earlier connections with that account. Other nodes and the server itself share account 0. */
typedef uint32_t admission_client;
#define ADMISSION_ACCOUNTS OPEN_FILES_MAX

static inline size_t admission_account(admission_client client) {
    return client % ADMISSION_ACCOUNTS;
}

struct admission;

/* With one reference. Memory that may outlive the creator holds another. */
struct admission *admission_new(size_t memory_bytes);
void admission_ref(struct admission *admission);
void admission_unref(struct admission *admission);

/* Whether the client may take `bytes` more. An empty class accepts one item of any size, so that
 * every class makes progress; lists and the standing classes are excepted.
 *
 * STATUS_OVERLOAD  this client has its share; others may go first.
 * STATUS_BUSY      the class or the pool is full. */
MUST_USE enum status admission_check(const struct admission *admission, enum admission_class class,
                                     admission_client client, size_t bytes);
/* The same for the class as a whole. */
bool admission_has_room(const struct admission *admission, enum admission_class class,
                        size_t bytes);

void admission_take(struct admission *admission, enum admission_class class,
                    admission_client client, size_t bytes);
void admission_give_back(struct admission *admission, enum admission_class class,
                         admission_client client, size_t bytes);

/* A list of this size waits: other classes borrow only what leaves room for it. 0: none waits. */
void admission_await_list(struct admission *admission, size_t bytes);

/* Somebody waits for `bytes` of this class. This counts a shortage for it and, if the pool is the
 * cause, for the classes that borrow. While the count of a class rises, its owner evicts clients
 * that hold memory and do not read. */
void admission_note_shortage(struct admission *admission, enum admission_class class, size_t bytes);
uint64_t admission_shortages(const struct admission *admission, enum admission_class class);

size_t admission_used(const struct admission *admission, enum admission_class class);
size_t admission_used_by(const struct admission *admission, enum admission_class class,
                         admission_client client);
size_t admission_used_total(const struct admission *admission);

/* The class's maximum, and the part of it that the standing classes leave at present. */
size_t admission_maximum(const struct admission *admission, enum admission_class class);
size_t admission_limit(const struct admission *admission, enum admission_class class);

/* For metrics. */
void admission_count_wait(struct admission *admission, enum admission_class class,
                          uint64_t wait_ms);
void admission_count_refusal(struct admission *admission, enum admission_class class);
void admission_read(const struct admission *admission,
                    struct node_admission_class ret_classes[static NODE_ADMISSION_CLASSES_MAX]);

#endif
