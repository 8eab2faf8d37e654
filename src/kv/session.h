/* Client sessions: a request with a request ID takes effect only once (thesis 6.3).
 *
 * Both kinds of records are in the session table, and are flushed and sent in snapshots like any
 * other record:
 *
 *     header    key    client id (8, big-endian)
 *               body   u8 format, u64 last sequence, u64 last use (logged ms),
 *                      u64 forgotten (format 2 only)
 *     response  key    client id, slot (1) = sequence % 256
 *               body   u8 format, u64 sequence, u8 status, u8 found, i64 revision
 *
 * All decisions here depend on the log alone: on logged time, never on a clock. A session that was
 * idle for too long ends when its client returns, or when the sweep reaches it. The sweep runs in
 * rounds. A round looks at each session once, a few with each command. Rounds begin as logged time
 * advances. While no round is under way (meta.sweep_client is 0), a command does not pay for it. */
#ifndef PHALANX_KV_SESSION_H
#define PHALANX_KV_SESSION_H

#include "kv/machine.h"

enum kv_session_verdict {
    KV_SESSION_APPLY,   /* new: apply it, then call kv__session_record() */
    KV_SESSION_SEEN,    /* the ID was used: ret_response has the response of the first time */
    KV_SESSION_REFUSED, /* ret_response says why; it must not be applied */
};

/* A client's session when a request arrives. `forgotten`: responses up to this sequence are no
 * longer kept. The records are borrowed from the view. So no other session may change between
 * kv__session_begin() and kv__session_record(); writes to clients' keys are allowed. */
struct kv_session {
    uint64_t last_sequence;
    uint64_t last_used_ms;
    uint64_t forgotten;
    struct bytes header; /* sealed; data NULL: the client is new */
    struct bytes answer; /* sealed; what is in the request's slot: its response, or an older one */
};

/* Advance logged time. It never goes back. */
void kv__session_clock(struct kv_machine *m, uint64_t logged_ms);

/* Look up a request before it is applied. Ends the client's session first if it was idle for too
 * long.
 *
 * STATUS_CORRUPT, STATUS_IO, STATUS_NO_MEMORY: there is no verdict. */
enum status kv__session_begin(struct kv_machine *m, const struct kv_request *request,
                              struct kv_session *ret_session, struct kv_response *ret_response,
                              enum kv_session_verdict *ret_verdict);

/* Store the response to a request that was just applied. Opens a session for a new client. */
enum status kv__session_record(struct kv_machine *m, const struct kv_request *request,
                               const struct kv_session *session,
                               const struct kv_response *response);

/* Make space for one more session when there are too many. It looks at a few sessions and evicts
 * the one that was idle longest. Sessions of clients that sent only one request go first, as some
 * clients take a new client ID for each request. Others go only when the number has grown well
 * beyond SESSIONS_MAX. When there are too many session records, a session that was idle for long
 * keeps only its last responses. The session of `client_id` is never chosen. */
enum status kv__session_make_room(struct kv_machine *m, uint64_t client_id);

/* Continue the sweep if a round is under way: look at the next few sessions, and end those that
 * were idle for too long. */
enum status kv__session_sweep(struct kv_machine *m);

#endif
