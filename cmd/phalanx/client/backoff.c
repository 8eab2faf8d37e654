#include "phalanx/client/backoff.h"

#include "base/bytes.h"
#include "base/check.h"

#include <sys/random.h>

#define RETRY_MS_MIN 100
#define RETRY_MS_MAX 5000

/* Retries stay this frequent for as long as a failover can last, because leases are at stake. */
#define FAILOVER_RETRY_MS 1000

#define COSTLY_MS_MIN 3000
#define COSTLY_MS_MAX 60000

uint64_t cli_random_below(uint64_t bound) {
    uint64_t number = 0;
    CHECK(getrandom(&number, sizeof number, 0) == sizeof number);
    return number % bound;
}

uint64_t cli_jitter_ms(uint64_t longest_ms) {
    return longest_ms - cli_random_below(longest_ms / 2 + 1);
}

uint64_t cli_backoff_retry_ms(uint64_t outage_ms) {
    if (outage_ms < CLI_FAILOVER_MS)
        return cli_jitter_ms(least(RETRY_MS_MIN + outage_ms, FAILOVER_RETRY_MS));
    return cli_jitter_ms(least(FAILOVER_RETRY_MS * outage_ms / CLI_FAILOVER_MS, RETRY_MS_MAX));
}

uint64_t cli_backoff_hanging_ms(uint64_t outage_ms) {
    return CLI_HANDSHAKE_MS + cli_backoff_retry_ms(outage_ms + CLI_HANDSHAKE_MS);
}

uint64_t cli_backoff_costly_ms(uint64_t outage_ms) {
    return cli_jitter_ms(least(COSTLY_MS_MIN + 2 * outage_ms, COSTLY_MS_MAX));
}

bool cli_refusal_stands(const struct cli_refusal *refusal) {
    return refusal->code != 0 && refusal->served_at_ms == 0;
}

/* The requests of one round of a command are at most a failover apart. */
bool cli_refusal_note(struct cli_refusal *refusal, int code, uint64_t now_ms) {
    bool was_over =
        !cli_refusal_stands(refusal) && now_ms > refusal->served_at_ms + CLI_FAILOVER_MS;
    bool is_new = was_over || code != refusal->code;
    *refusal = (struct cli_refusal){code, .since_ms = is_new ? now_ms : refusal->since_ms};
    return is_new;
}

void cli_refusal_note_success(struct cli_refusal *refusal, uint64_t sent_at_ms) {
    if (cli_refusal_stands(refusal))
        refusal->served_at_ms = sent_at_ms;
}
