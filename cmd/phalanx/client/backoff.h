/* The CLI's retry intervals. They grow with the length of an outage, and are random, so that a
 * fleet of clients does not sustain the overload that made its requests fail. */
#ifndef PHALANX_CLI_BACKOFF_H
#define PHALANX_CLI_BACKOFF_H

#include <stdbool.h>
#include <stdint.h>

/* The longest failover. After a longer outage, the cluster may even have been replaced. */
#define CLI_FAILOVER_MS 10000

/* A dial with TLS: three round trips around the world. */
#define CLI_HANDSHAKE_MS 1000

/* `bound` is not 0. */
uint64_t cli_random_below(uint64_t bound);

/* Between half of `longest_ms` and all of it. */
uint64_t cli_jitter_ms(uint64_t longest_ms);

/* From one attempt at a server, which is a request or a dial, to the next one there. */
uint64_t cli_backoff_retry_ms(uint64_t outage_ms);

/* From a dial that hangs until another one may take its place. */
uint64_t cli_backoff_hanging_ms(uint64_t outage_ms);

/* Between two costly attempts: logins or TLS handshakes at a server that responds, but does not
 * serve. It grows from 3 s to a minute. */
uint64_t cli_backoff_costly_ms(uint64_t outage_ms);

/* A refusal that lasts. Other requests may succeed in between, as the reads before a denied write
 * do. Starts zeroed. */
struct cli_refusal {
    int code;              /* 0: nothing was refused yet */
    uint64_t since_ms;     /* the first refusal with this code */
    uint64_t served_at_ms; /* the first success after the last refusal; 0: there was none */
};

/* Notes a refused request. True: this is a new refusal, which is worth a line in the log. */
bool cli_refusal_note(struct cli_refusal *refusal, int code, uint64_t now_ms);
void cli_refusal_note_success(struct cli_refusal *refusal, uint64_t sent_at_ms);

/* Whether no request has succeeded since the last refusal. */
bool cli_refusal_stands(const struct cli_refusal *refusal);

#endif
