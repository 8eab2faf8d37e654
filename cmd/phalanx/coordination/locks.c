/* locks: who holds each lock or leads each election, and who waits. */
#include "phalanx/coordination/locks.h"

#include "base/date.h"
#include "os/clock.h"
#include "phalanx/client/batch.h"
#include "phalanx/commands.h"
#include "phalanx/output/output.h"
#include "phalanx/shared/inspect.h"

#include <inttypes.h>
#include <stdlib.h>

/* The longest wait for the details of a lock's holder. */
#define REPORT_MS_MAX 1000

/* Clients do not mark their locks. Returns what else the keys may be, or NULL if only locks have
 * this form: NAME/LEASE with that lease, and without a value. */
static const char *doubt_about(const struct kv_lock *lock) {
    bool has_lease = false;
    for (size_t i = 0; i < lock->queue_count; i++) {
        const struct kv_contender *contender = &lock->queue[i];
        if (cli_is_queued(contender->key, contender->lease.id) && contender->value.len == 0)
            return NULL;
        has_lease |= contender->lease.id != 0;
    }
    return has_lease ? "may be a lock, an election or service registrations"
                     : "may be ordinary data, or a lock that has lost its lease";
}

/* ---- JSON ------------------------------------------------------------------------------------ */

static void put_time(struct json *json, const char *name, uint64_t at_ms) {
    char text[DATE_TEXT_BYTES];
    if (at_ms == 0)
        json_null(json, name);
    else
        json_text(json, name, date_print_ms(text, at_ms));
}

static void put_contender(struct json *json, const char *name, const struct kv_contender *contender,
                          enum cli_encoding encoding) {
    const struct kv_lease_ttl *lease = &contender->lease;
    json_open(json, name, '{');
    cli_json_bytes(json, "key", contender->key, encoding);
    cli_json_bytes(json, "value", contender->value, encoding);
    json_i64(json, "revision", contender->revision);
    put_time(json, "queued_at", contender->author.at_ms);
    cli_json_bytes(json, "user", contender->author.user, CLI_RAW);
    json_bytes(json, "address", contender->author.address);
    json_hex(json, "lease", (uint64_t)lease->id);
    json_known(json, "ttl", lease->remaining_s < 0 ? NODE_UNKNOWN : (uint64_t)lease->remaining_s);
    json_i64(json, "granted_ttl", lease->granted_s);
    json_close(json, '}');
}

static void print_json(const struct kv_inspected *inspected, enum cli_encoding encoding) {
    struct json json = cli_json_begin();
    json_i64(&json, "revision", inspected->revision);
    json_open(&json, "locks", '[');
    for (size_t i = 0; i < inspected->lock_count; i++) {
        const struct kv_lock *lock = &inspected->locks[i];
        json_open(&json, NULL, '{');
        cli_json_bytes(&json, "name", lock->name, encoding);
        json_bool(&json, "guessed", doubt_about(lock) != NULL);
        put_time(&json, "held_since", lock->held_at_ms);
        json_bool(&json, "held_longer", lock->is_held_longer);
        put_contender(&json, "holder", &lock->queue[0], encoding);
        json_u64(&json, "waiting", lock->waiter_count);
        json_open(&json, "queue", '[');
        for (size_t k = 1; k < lock->queue_count; k++)
            put_contender(&json, NULL, &lock->queue[k], encoding);
        json_close(&json, ']');
        json_close(&json, '}');
    }
    json_close(&json, ']');
    json_bool(&json, "more", inspected->has_more);
    cli_json_end(&json);
}

/* ---- Text ------------------------------------------------------------------------------------ */

static void print_field(FILE *out, const char *label, struct bytes bytes,
                        enum cli_encoding encoding) {
    if (bytes.len == 0)
        return;
    (void)fputs(label, out); /* here and below: errors show when the stream is flushed */
    cli_print_line_bytes(out, bytes, encoding);
}

static void print_since(FILE *out, uint64_t at_ms, bool is_earlier) {
    char time[DATE_TEXT_BYTES], age[TEXT_DURATION_BYTES];
    uint64_t now_ms = clock_unix_ms();
    if (at_ms == 0)
        (void)fputs(", since an unknown time", out);
    else
        (void)fprintf(out, ", since %s%s (%s%s)", is_earlier ? "before " : "",
                      date_print_ms(time, at_ms), is_earlier ? "over " : "",
                      text_print_duration(age, now_ms - least(at_ms, now_ms)));
}

static void print_lease(FILE *out, const struct kv_lease_ttl *lease) {
    if (lease->id == 0) {
        (void)fputs(", no lease: it stays until the key is deleted", out);
        return;
    }
    (void)fprintf(out, ", lease %" PRIx64 ", TTL ", (uint64_t)lease->id);
    if (lease->remaining_s >= 0)
        (void)fprintf(out, "%" PRId64 " of ", lease->remaining_s);
    (void)fprintf(out, "%" PRId64 " s", lease->granted_s);
}

static void print_contender(FILE *out, const struct kv_lock *lock, size_t index,
                            enum cli_encoding encoding) {
    const struct kv_contender *contender = &lock->queue[index];
    char time[DATE_TEXT_BYTES];
    cli_print_line_bytes(out, contender->key, encoding);
    print_field(out, ", value ", contender->value, encoding);
    print_field(out, ", user ", contender->author.user, CLI_RAW);
    print_field(out, ", from ", contender->author.address, CLI_RAW);
    print_since(out, index == 0 ? lock->held_at_ms : contender->author.at_ms,
                index == 0 && lock->is_held_longer);
    if (index == 0 && lock->is_held_longer && contender->author.at_ms != 0)
        (void)fprintf(out, ", queued at %s", date_print_ms(time, contender->author.at_ms));
    print_lease(out, &contender->lease);
}

static void print_lock(const struct kv_lock *lock, enum cli_encoding encoding) {
    cli_print_line_bytes(stdout, lock->name, encoding);
    printf(": %" PRIu64 " waiting", lock->waiter_count);
    printf(doubt_about(lock) ? " (a guess from the keys' form: this %s)\n" : "\n",
           doubt_about(lock));
    for (size_t i = 0; i < lock->queue_count; i++) {
        printf("  %s  ", i == 0 ? "holder" : "waiter");
        print_contender(stdout, lock, i, encoding);
        putchar('\n');
    }
    if (lock->waiter_count >= lock->queue_count)
        printf("  and %" PRIu64 " more\n", lock->waiter_count + 1 - lock->queue_count);
}

static void print(const struct cli_flags *flags, struct bytes prefix,
                  const struct kv_inspected *inspected) {
    if (flags->is_json) {
        print_json(inspected, flags->encoding);
        return;
    }
    for (size_t i = 0; i < inspected->lock_count; i++)
        print_lock(&inspected->locks[i], flags->encoding);
    if (inspected->lock_count == 0)
        printf("no locks are held%s\n", prefix.len > 0 ? " under this prefix" : "");
    if (inspected->has_more)
        cli_error("locks: only the first %zu are listed; use a longer PREFIX",
                  inspected->lock_count);
}

enum cli_exit cli_run_locks(const struct cli_invocation *invocation) {
    return cli_inspect(invocation, KV_INSPECT_LOCKS, print);
}

/* ---- Reporting the holder to a waiter -------------------------------------------------------- */

struct lookup {
    struct kv_inspection inspection;
    struct kv_inspected inspected;
};

/* A failure only leaves the details out, so it is neither retried nor reported. */
static void attempt_lookup(void *context, struct rpc_client *client, uint64_t timeout_ms,
                           struct rpc_outcome *ret_outcome) {
    struct lookup *lookup = context;
    const struct kv_request request = kv_inspection_request(&lookup->inspection, false);
    rpc_client_inspect(client, &request, least(timeout_ms, REPORT_MS_MAX), &lookup->inspected,
                       ret_outcome);
    if (ret_outcome->code != RPC_OK)
        lookup->inspected.lock_count = 0;
    ret_outcome->code = RPC_OK;
}

static const struct kv_lock *find_lock(const struct kv_inspected *inspected, struct bytes name,
                                       int64_t holder_revision) {
    for (size_t i = 0; i < inspected->lock_count; i++) {
        const struct kv_lock *lock = &inspected->locks[i];
        if (bytes_equal(lock->name, name) && lock->queue[0].revision == holder_revision)
            return lock;
    }
    return NULL;
}

void cli_lock_report(struct cli_caller *caller, const struct cli_invocation *invocation,
                     const char *action, struct bytes prefix, const struct kv_item *holder) {
    const char *command = invocation->command->name;
    const struct bytes name = bytes_of(prefix.data, prefix.len - 1);
    struct lookup lookup = {.inspection = {.kind = KV_INSPECT_LOCKS, .prefix = prefix}};
    uint8_t key[KEY_BYTES_MAX];
    size_t key_len = least(holder->key.len, sizeof key);
    int64_t revision = holder->create_revision;
    memcpy(key, holder->key.data, key_len);
    (void)cli_caller_read_keys(caller, command, prefix, true, attempt_lookup, &lookup);
    const struct kv_lock *lock = find_lock(&lookup.inspected, name, revision);

    char *line = NULL;
    size_t len = 0;
    FILE *out = open_memstream(&line, &len);
    CHECK(out != NULL);
    if (lock != NULL)
        print_contender(out, lock, 0, CLI_RAW);
    else
        cli_print_escaped(out, bytes_of(key, key_len));
    CHECK(fclose(out) == 0);
    cli_error("%s: %s: %s is held by %s", command, action, invocation->arguments[0], line);
    free(line);
}
