#include "kv/session.h"

#include "base/wire.h"
#include "kv/retired.h"

#define FORMAT_VERSION 1
#define FORMAT_FORGOTTEN 2 /* a header that also has `forgotten` */
#define HEADER_BYTES (1 + 8 + 8 + 8)
#define ANSWER_BYTES (1 + 8 + 1 + 1 + 8)

/* Sessions that the sweep looks at with each command that has a request ID: more than the command
 * can open. */
#define SWEEP_STEPS 4

/* Logged time between the starts of two rounds of the sweep. Each round steps over the tombstones
 * of the sessions that earlier rounds ended, until a flush has taken them. */
#define SWEEP_PERIOD_MS 10000

/* Sessions that are compared to find the one to evict. */
#define CANDIDATES 8

/* By this share there may be more sessions than SESSIONS_MAX before one is evicted whose client
 * sent more than one request. */
#define PATIENCE_SHARE 8

/* What to do about a write that may have been applied, and whose response is gone. */
#define READ_FIRST ": read the key before you repeat the write with a new client_id"

_Static_assert(SESSION_WINDOW == 256, "a slot is one byte, and the sentences name it");

struct answer {
    uint64_t sequence;
    enum status status;
    bool is_found;
    int64_t revision;
};

static struct kv_internal_key header_key(uint64_t client_id) {
    return kv__number_key(KV_TABLE_SESSION, client_id);
}

static struct kv_internal_key answer_key(uint64_t client_id, uint64_t sequence) {
    struct kv_internal_key key = header_key(client_id);
    key.data[key.len++] = (uint8_t)(sequence % SESSION_WINDOW);
    return key;
}

static bool key_is_header(struct bytes key) {
    return key.len == 1 + sizeof(uint64_t);
}

/* The header's key is the prefix of all keys of a session. */
static bool key_is_of_session(struct bytes key, const struct kv_internal_key *header) {
    return key.len >= header->len && memcmp(key.data, header->data, header->len) == 0;
}

static enum status decode_session(struct bytes record, struct kv_session *ret_session) {
    struct wire_reader r = kv__machine_body(record);
    uint8_t version = wire_get_u8(&r);
    struct kv_session session = {.header = record};
    session.last_sequence = wire_get_u64(&r);
    session.last_used_ms = wire_get_u64(&r);
    session.forgotten = version == FORMAT_FORGOTTEN ? wire_get_u64(&r) : 0;
    if ((version != FORMAT_VERSION && version != FORMAT_FORGOTTEN) || !wire_reader_is_done(&r))
        return STATUS_CORRUPT;
    *ret_session = session;
    return STATUS_OK;
}

static enum status decode_answer(struct bytes record, struct answer *ret_answer) {
    struct wire_reader r = kv__machine_body(record);
    uint8_t version = wire_get_u8(&r);
    struct answer answer = {.sequence = wire_get_u64(&r)};
    answer.status = (enum status)wire_get_u8(&r);
    answer.is_found = wire_get_u8(&r);
    answer.revision = (int64_t)wire_get_u64(&r);
    if (version != FORMAT_VERSION || !wire_reader_is_done(&r) || answer.status >= STATUS_COUNT)
        return STATUS_CORRUPT;
    *ret_answer = answer;
    return STATUS_OK;
}

static enum status put_session(struct kv_machine *m, uint64_t client_id,
                               const struct kv_session *session, uint64_t last_sequence,
                               uint64_t last_used_ms) {
    struct kv_internal_key key = header_key(client_id);
    uint8_t body[HEADER_BYTES];
    struct wire_writer w = wire_writer_of(body, sizeof body);
    wire_put_u8(&w, session->forgotten > 0 ? FORMAT_FORGOTTEN : FORMAT_VERSION);
    wire_put_u64(&w, last_sequence);
    wire_put_u64(&w, last_used_ms);
    if (session->forgotten > 0)
        wire_put_u64(&w, session->forgotten);
    enum status status = kv__machine_put(m, kv__internal_key(&key), session->header,
                                         bytes_of(body, w.len), (struct bytes){0});
    if (status == STATUS_OK && !session->header.data)
        m->meta.session_count++;
    return status;
}

static enum status put_answer(struct kv_machine *m, const struct kv_request *request,
                              const struct kv_session *session,
                              const struct kv_response *response) {
    struct kv_internal_key key = answer_key(request->client_id, request->sequence);
    uint8_t body[ANSWER_BYTES];
    struct wire_writer w = wire_writer_of(body, sizeof body);
    wire_put_u8(&w, FORMAT_VERSION);
    wire_put_u64(&w, request->sequence);
    wire_put_u8(&w, (uint8_t)response->status);
    wire_put_u8(&w, response->is_found);
    wire_put_u64(&w, (uint64_t)response->revision);
    return kv__machine_put(m, kv__internal_key(&key), session->answer, bytes_of(body, w.len),
                           (struct bytes){0});
}

static bool is_idle(const struct kv_machine *m, const struct kv_session *session) {
    return m->meta.logged_ms >= session->last_used_ms &&
           m->meta.logged_ms - session->last_used_ms > SESSION_IDLE_MS_MAX;
}

/* Remove the header and all responses of a session. */
static enum status end_session(struct kv_machine *m, uint64_t client_id) {
    struct kv_internal_key header = header_key(client_id);
    struct kv_cursor cursor;
    enum status status = kv__cursor_seek(&cursor, &m->view, kv__internal_key(&header));
    while (status == STATUS_OK && key_is_of_session(cursor.key, &header)) {
        status = kv__machine_remove(m, cursor.key, cursor.record);
        if (status == STATUS_OK)
            status = kv__cursor_next(&cursor);
    }
    if (status != STATUS_OK && status != STATUS_NOT_FOUND)
        return status;
    m->meta.session_count--;
    return STATUS_OK;
}

/* The client's session, after ending one that was idle for too long. */
static enum status find_session(struct kv_machine *m, uint64_t client_id,
                                struct kv_session *ret_session) {
    struct kv_internal_key key = header_key(client_id);
    struct bytes record;
    struct kv_session session;
    enum status status = kv__view_get(&m->view, kv__internal_key(&key), &record);
    if (status == STATUS_OK)
        status = decode_session(record, &session);
    if (status != STATUS_OK)
        return status;
    if (is_idle(m, &session)) {
        status = end_session(m, client_id);
        return status == STATUS_OK ? STATUS_NOT_FOUND : status;
    }
    *ret_session = session;
    return STATUS_OK;
}

/* A refusal never sets is_not_applied: an earlier try may have been applied, and its session may
 * have ended since. */
static void refuse(const char *detail, struct kv_response *response,
                   enum kv_session_verdict *verdict) {
    *response = (struct kv_response){.status = STATUS_ABORTED, .detail = detail};
    *verdict = KV_SESSION_REFUSED;
}

static enum status begin_new(struct kv_machine *m, const struct kv_request *request,
                             struct kv_response *response, enum kv_session_verdict *verdict) {
    bool is_retired = false;
    enum status status = kv__retired_has(m, request->client_id, &is_retired);
    *verdict = KV_SESSION_APPLY;
    if (is_retired)
        refuse("request_id: this client's session was evicted: continue with a new client_id",
               response, verdict);
    else if (request->sequence > SESSION_WINDOW)
        refuse("request_id: unknown client with a sequence above 256: its session expired or was "
               "lost in a restore: continue with a new client_id and sequence 1",
               response, verdict);
    return status;
}

static struct kv_response answer_response(const struct answer *answer) {
    struct kv_response response = {.status = answer->status, .is_found = answer->is_found};
    if (answer->status == STATUS_PRECONDITION)
        response = kv__precondition_failed();
    response.revision = answer->revision;
    return response;
}

static bool is_below_window(const struct kv_session *session, uint64_t sequence) {
    return sequence <= session->forgotten || (session->last_sequence >= SESSION_WINDOW &&
                                              sequence <= session->last_sequence - SESSION_WINDOW);
}

/* Whether the sequence was applied before, and the response that it got. */
static enum status begin_in_window(struct kv_machine *m, const struct kv_request *request,
                                   struct kv_session *session, struct kv_response *response,
                                   enum kv_session_verdict *verdict) {
    struct kv_internal_key key = answer_key(request->client_id, request->sequence);
    struct answer answer;
    *verdict = KV_SESSION_APPLY;
    enum status status = kv__view_get(&m->view, kv__internal_key(&key), &session->answer);
    if (status == STATUS_NOT_FOUND)
        return STATUS_OK;
    if (status == STATUS_OK)
        status = decode_answer(session->answer, &answer);
    if (status != STATUS_OK || answer.sequence != request->sequence)
        return status;
    *response = answer_response(&answer);
    *verdict = KV_SESSION_SEEN;
    return put_session(m, request->client_id, session, session->last_sequence, m->meta.logged_ms);
}

enum status kv__session_begin(struct kv_machine *m, const struct kv_request *request,
                              struct kv_session *ret_session, struct kv_response *ret_response,
                              enum kv_session_verdict *ret_verdict) {
    struct kv_session session = {0};
    enum status status = find_session(m, request->client_id, &session);
    if (status == STATUS_NOT_FOUND) {
        status = begin_new(m, request, ret_response, ret_verdict);
    } else if (status == STATUS_OK && is_below_window(&session, request->sequence)) {
        refuse(session.forgotten >= request->sequence
                   ? "request_id: the response to this sequence is no longer kept" READ_FIRST
                   : "request_id: the sequence is below the last 256" READ_FIRST,
               ret_response, ret_verdict);
    } else if (status == STATUS_OK) {
        status = begin_in_window(m, request, &session, ret_response, ret_verdict);
    }
    if (status == STATUS_OK)
        *ret_session = session;
    return status;
}

enum status kv__session_record(struct kv_machine *m, const struct kv_request *request,
                               const struct kv_session *session,
                               const struct kv_response *response) {
    uint64_t last_sequence =
        request->sequence > session->last_sequence ? request->sequence : session->last_sequence;
    enum status status = put_answer(m, request, session, response);
    return status == STATUS_OK
               ? put_session(m, request->client_id, session, last_sequence, m->meta.logged_ms)
               : status;
}

/* ---- The next session ---------------------------------------------------------------------- */

/* The first session at or after a client id; STATUS_NOT_FOUND: there is none. */
static enum status next_header(struct kv_machine *m, uint64_t from, uint64_t *ret_client_id,
                               struct kv_session *ret_session) {
    struct kv_internal_key key = header_key(from);
    struct kv_cursor cursor;
    enum status status = kv__cursor_seek(&cursor, &m->view, kv__internal_key(&key));
    if (status == STATUS_OK && cursor.key.data[0] != KV_TABLE_SESSION)
        status = STATUS_NOT_FOUND;
    if (status != STATUS_OK)
        return status;
    if (!key_is_header(cursor.key))
        return STATUS_CORRUPT; /* a response without its session's header */
    *ret_client_id = kv__key_number(cursor.key);
    return decode_session(cursor.record, ret_session);
}

/* ---- Eviction ------------------------------------------------------------------------------ */

struct candidate {
    uint64_t client_id; /* 0: none yet */
    struct kv_session session;
};

static bool has_asked_once(const struct kv_session *session) {
    return session->last_sequence == 1;
}

static bool goes_before(const struct kv_session *a, const struct kv_session *b) {
    if (has_asked_once(a) != has_asked_once(b))
        return has_asked_once(a);
    return a->last_used_ms < b->last_used_ms;
}

/* Where the search for a session to evict continues. It goes round all sessions, so that it steps
 * over the tombstones of removed ones only once a round. */
static struct bytes hand_key(void) {
    static const uint8_t key[] = {KV_TABLE_RETIRED};
    return bytes_of(key, sizeof key);
}

static enum status read_hand(struct kv_machine *m, struct bytes *ret_record, uint64_t *ret_hand) {
    enum status status = kv__view_get(&m->view, hand_key(), ret_record);
    if (status == STATUS_NOT_FOUND) {
        *ret_record = (struct bytes){0};
        *ret_hand = 0;
        return STATUS_OK;
    }
    if (status != STATUS_OK)
        return status;
    struct wire_reader r = kv__machine_body(*ret_record);
    *ret_hand = wire_get_u64(&r);
    return wire_reader_is_done(&r) ? STATUS_OK : STATUS_CORRUPT;
}

static enum status move_hand(struct kv_machine *m, struct bytes record, uint64_t hand) {
    uint8_t body[8];
    struct wire_writer w = wire_writer_of(body, sizeof body);
    wire_put_u64(&w, hand);
    return kv__machine_put(m, hand_key(), record, bytes_of(body, w.len), (struct bytes){0});
}

static enum status choose(struct kv_machine *m, uint64_t client_id, struct candidate *ret_chosen) {
    struct candidate chosen = {0};
    struct bytes record;
    uint64_t from = 0;
    enum status found = read_hand(m, &record, &from);
    if (found != STATUS_OK)
        return found;
    for (int i = 0; i < CANDIDATES; i++) {
        struct candidate next = {0};
        enum status status = next_header(m, from, &next.client_id, &next.session);
        if (status != STATUS_OK && status != STATUS_NOT_FOUND)
            return status;
        bool is_there = status == STATUS_OK && next.client_id != client_id;
        if (is_there && (chosen.client_id == 0 || goes_before(&next.session, &chosen.session)))
            chosen = next;
        from = status == STATUS_OK ? next.client_id + 1 : 0; /* wraps around */
    }
    *ret_chosen = chosen;
    return move_hand(m, record, from);
}

/* Remove the responses up to a sequence. The session stays. */
static enum status forget_answers(struct kv_machine *m, const struct candidate *chosen) {
    struct kv_session session = chosen->session;
    uint64_t from = session.forgotten + 1;
    if (session.last_sequence >= SESSION_WINDOW && from <= session.last_sequence - SESSION_WINDOW)
        from = session.last_sequence - SESSION_WINDOW + 1;
    session.forgotten = session.last_sequence - SESSION_ANSWERS_KEPT;
    for (uint64_t sequence = from; sequence <= session.forgotten; sequence++) {
        struct kv_internal_key key = answer_key(chosen->client_id, sequence);
        struct bytes record;
        enum status status = kv__view_get(&m->view, kv__internal_key(&key), &record);
        if (status == STATUS_OK)
            status = kv__machine_remove(m, kv__internal_key(&key), record);
        if (status != STATUS_OK && status != STATUS_NOT_FOUND)
            return status;
    }
    struct kv_internal_key key = header_key(chosen->client_id);
    enum status status = kv__view_get(&m->view, kv__internal_key(&key), &session.header);
    return status == STATUS_OK ? put_session(m, chosen->client_id, &session, session.last_sequence,
                                             session.last_used_ms)
                               : status;
}

static enum status retire(struct kv_machine *m, uint64_t client_id) {
    enum status status = kv__retired_add(m, client_id);
    m->sessions_retired++;
    return status == STATUS_OK ? end_session(m, client_id) : status;
}

static enum status make_room(struct kv_machine *m, uint64_t client_id, bool is_full) {
    struct candidate chosen;
    enum status status = choose(m, client_id, &chosen);
    if (status != STATUS_OK || chosen.client_id == 0)
        return status;
    const struct kv_session *session = &chosen.session;
    bool is_urgent = m->meta.session_count >= SESSIONS_MAX + SESSIONS_MAX / PATIENCE_SHARE;
    if (is_full && (has_asked_once(session) || is_urgent))
        return retire(m, chosen.client_id);
    bool is_long = session->last_sequence > session->forgotten + SESSION_ANSWERS_KEPT;
    return is_long && !is_full ? forget_answers(m, &chosen) : STATUS_OK;
}

/* Two at a time: one for the session that this request may open, one to catch up after a search
 * that found none. */
enum status kv__session_make_room(struct kv_machine *m, uint64_t client_id) {
    enum status status = STATUS_OK;
    for (int i = 0; i < 2 && status == STATUS_OK; i++) {
        bool is_full = m->meta.session_count >= SESSIONS_MAX;
        if (!is_full && m->meta.session_records < SESSION_RECORDS_MAX)
            return STATUS_OK;
        status = make_room(m, client_id, is_full);
    }
    return status;
}

/* ---- The sweep ----------------------------------------------------------------------------- */

void kv__session_clock(struct kv_machine *m, uint64_t logged_ms) {
    if (logged_ms <= m->meta.logged_ms)
        return;
    bool is_due = logged_ms / SWEEP_PERIOD_MS > m->meta.logged_ms / SWEEP_PERIOD_MS;
    m->meta.logged_ms = logged_ms;
    if (is_due && m->meta.sweep_client == 0)
        m->meta.sweep_client = 1; /* the least client id */
}

static enum status sweep_one(struct kv_machine *m) {
    uint64_t client_id;
    struct kv_session session;
    enum status status = next_header(m, m->meta.sweep_client, &client_id, &session);
    if (status == STATUS_NOT_FOUND) {
        m->meta.sweep_client = 0;
        return STATUS_OK;
    }
    if (status != STATUS_OK)
        return status;
    m->meta.sweep_client = client_id + 1; /* after the greatest one: 0, the round is over */
    return is_idle(m, &session) ? end_session(m, client_id) : STATUS_OK;
}

enum status kv__session_sweep(struct kv_machine *m) {
    for (int i = 0; i < SWEEP_STEPS && m->meta.sweep_client != 0; i++) {
        enum status status = sweep_one(m);
        if (status != STATUS_OK)
            return status;
    }
    return STATUS_OK;
}
