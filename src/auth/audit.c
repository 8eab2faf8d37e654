#include "auth/auth.h"

#include "os/clock.h"
#include "os/logger.h"

#include <pthread.h>

/* Anybody can cause refusals, at any rate. */
#define REFUSALS_PER_SECOND 20

/* The fields that every line has, those of its subject, `suppressed`, and the end. */
#define FIELDS_MAX (7 + AUTH_AUDIT_SUBJECTS_MAX + 2)

/* Whether a refusal may be logged now, and how many were not since the last one. */
static bool take_turn(uint64_t *ret_suppressed) {
    static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    static uint64_t second, logged, suppressed;
    uint64_t now_s = clock_ms() / 1000;
    CHECK(pthread_mutex_lock(&mutex) == 0);
    logged = now_s == second ? logged : 0;
    second = now_s;
    bool has_turn = logged++ < REFUSALS_PER_SECOND;
    *ret_suppressed = suppressed;
    suppressed = has_turn ? 0 : suppressed + 1;
    CHECK(pthread_mutex_unlock(&mutex) == 0);
    return has_turn;
}

struct auth_audit_subject auth_audit_failed_user(struct bytes user) {
    const uint8_t *colon = user.len > 0 ? memchr(user.data, ':', user.len) : NULL;
    return (struct auth_audit_subject){"user",
                                       colon ? bytes_of(user.data, (size_t)(colon - user.data) + 1)
                                             : user};
}

void auth_audit(const struct auth_audit *audit) {
    enum log_level level = audit->reason ? LOG_LEVEL_WARN : LOG_LEVEL_INFO;
    uint64_t suppressed = 0;
    if (!log_is_on(level) || (audit->is_refused && !take_turn(&suppressed)))
        return;
    struct log_field fields[FIELDS_MAX] = {
        log_text("action", audit->action),
        log_text("result", !audit->reason      ? "ok"
                           : audit->is_refused ? "refused"
                                               : "unknown"),
        log_bytes("by", audit->by),
        log_text("from", audit->from),
        log_text("via", audit->via),
    };
    size_t count = 5;
    for (size_t i = 0; i < AUTH_AUDIT_SUBJECTS_MAX; i++)
        if (audit->subjects[i].value.len > 0)
            fields[count++] = log_bytes(audit->subjects[i].key, audit->subjects[i].value);
    if (audit->reason)
        fields[count++] = log_text("reason", audit->reason);
    if (suppressed > 0)
        fields[count++] = log_u64("suppressed", suppressed);
    fields[count] = LOG_END;
    log_write_private(level, "audit", fields);
}
