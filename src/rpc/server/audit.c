#include "rpc/server/audit.h"

#include "rpc/server/access.h"
#include "rpc/server/caller.h"

#include <inttypes.h>
#include <stdio.h>

#define ID_BYTES_MAX sizeof "0123456789abcdef"

/* Storage for the strings in the audit record of a membership change. */
struct change_texts {
    struct rpc_change change;
    char id[ID_BYTES_MAX];
    char next_id[ID_BYTES_MAX];
};

/* ---- Who ------------------------------------------------------------------------------------- */

/* Before authentication is enabled, a client certificate still says who called. */
static void find_client(const struct rpc_call *call, char address[static NODE_CLIENT_BYTES_MAX],
                        uint8_t name[static NAME_BYTES_MAX], struct auth_audit *audit) {
    bool is_forwarded = rpc_call_is_forwarded(call);
    rpc__call_address(call, address);
    audit->from = address;
    audit->via = call->endpoint->is_in_process ? "http" : is_forwarded ? "forwarded" : "grpc";
    audit->by = rpc__caller_of(call->caller).user;
    if (audit->by.len == 0 && !is_forwarded)
        audit->by = bytes_of(name, rpc__call_certificate_name(call, name, NAME_BYTES_MAX));
}

static void find_stream_client(const struct rpc__origin *stream, struct auth_audit *audit) {
    audit->by = stream->identity.user;
    audit->from = stream->identity.address;
    audit->via = stream->via;
}

/* ---- What ------------------------------------------------------------------------------------ */

static struct bytes print_id(raft_id id, char text[static ID_BYTES_MAX]) {
    int len = snprintf(text, ID_BYTES_MAX, "%016" PRIx64, id);
    return bytes_of(text, id != 0 ? (size_t)len : 0);
}

static bool is_change_of_members(const struct rpc__method *method) {
    return (method->flags & RPC__AUDITED) && (method->flags & RPC__FORWARDED_AS_CALL);
}

static void describe_members(struct rpc_call *call, struct change_texts *texts,
                             struct auth_audit *audit) {
    const struct rpc_change *change = &texts->change;
    struct bytes body = rpc__call_body(call);
    if (body.len > call->route->bytes_max ||
        rpc__api(call)->decode_change(call->method, body, &texts->change).code != GRPC_STATUS_OK)
        return;
    const struct auth_audit_subject subjects[] = {
        {"member", bytes_of_text(change->member.name)},
        {"member_id", print_id(change->member.id, texts->id)},
        {"new_member", bytes_of_text(change->next.name)},
        {"new_member_id", print_id(change->next.id, texts->next_id)},
        {"address", bytes_of_text(change->peer_urls[0] ? change->peer_urls : change->address)},
    };
    _Static_assert(sizeof subjects <= sizeof audit->subjects, "they fit");
    memcpy(audit->subjects, subjects, sizeof subjects);
}

/* ---- Lines ----------------------------------------------------------------------------------- */

static bool is_login(const struct rpc_call *call) {
    return call->method->access == RPC__FOR_ALL;
}

/* Whether the caller lacks a login or a permission. etcd's API gives these errors various codes,
 * and a response from the leader has nothing but the code and the text. */
static bool is_denial(const struct rpc__route *route, const struct rpc__answer *answer) {
    static const enum kv_problem problems[] = {KV_PROBLEM_NO_LOGIN, KV_PROBLEM_LOGIN_ENDED,
                                               KV_PROBLEM_LOGIN_OLD, KV_PROBLEM_PERMISSION_DENIED};
    const struct rpc__api *api = route->service->api;
    for (size_t i = 0; i < sizeof problems / sizeof problems[0] && answer->detail != NULL; i++)
        if (strcmp(answer->detail,
                   api->error_of(route->method, STATUS_INVALID, problems[i], NULL).detail) == 0)
            return true;
    return answer->code == GRPC_STATUS_PERMISSION_DENIED ||
           answer->code == GRPC_STATUS_UNAUTHENTICATED;
}

/* The gateway's health probes read this key without a login. */
static bool is_probe(const struct rpc_call *call) {
    return call->endpoint != NULL && call->endpoint->is_in_process && call->has_request &&
           call->request.operation == KV_GET && bytes_equal(call->request.key, kv_smallest_key());
}

static bool is_logged(const struct rpc_call *call, const struct rpc__answer *answer) {
    /* The node at the other end of a link has the client, and logs it. */
    if (call->is_forwarded || (call->grpc == NULL && call->origin == NULL))
        return false;
    if (!(call->method->flags & RPC__AUDITED))
        return is_denial(call->route, answer) && !is_probe(call);
    if (call->is_poll)
        return answer->code != GRPC_STATUS_OK;
    return !is_login(call) || answer->code == GRPC_STATUS_INVALID_ARGUMENT ||
           answer->code == GRPC_STATUS_UNKNOWN;
}

/* Whether the change may have been made all the same. */
static bool is_in_doubt(const struct rpc__answer *answer) {
    return !answer->is_not_applied &&
           (answer->code == GRPC_STATUS_UNAVAILABLE || answer->code == GRPC_STATUS_CANCELLED ||
            answer->code == GRPC_STATUS_DEADLINE_EXCEEDED || answer->code == GRPC_STATUS_INTERNAL);
}

static void write_line(struct rpc_call *call, const struct rpc__answer *answer) {
    char address[NODE_CLIENT_BYTES_MAX];
    uint8_t name[NAME_BYTES_MAX];
    struct change_texts texts = {0};
    const char *path = call->method->path;
    struct auth_audit audit = {.action = path ? strrchr(path, '/') + 1 : "unknown"};
    if (answer->code != GRPC_STATUS_OK) {
        audit.reason = answer->detail ? answer->detail : "";
        audit.is_refused = !is_in_doubt(answer);
    }
    if (call->origin != NULL)
        find_stream_client(call->origin, &audit);
    else
        find_client(call, address, name, &audit);
    if (is_change_of_members(call->method))
        describe_members(call, &texts, &audit);
    else if (call->has_request)
        audit.request = &call->request;
    auth_audit(&audit);
}

void rpc__audit(struct rpc_call *call, const struct rpc__answer *answer) {
    if (call->has_request && (answer->code == GRPC_STATUS_OK || !is_denial(call->route, answer)))
        rpc__access_note_answer(call, answer);
    if (is_logged(call, answer))
        write_line(call, answer);
}

void rpc__audit_denial(const struct rpc__origin *stream, const struct rpc__route *route,
                       const struct rpc__answer *answer) {
    if (!is_denial(route, answer))
        return;
    struct auth_audit audit = {.action = strrchr(route->method->path, '/') + 1,
                               .reason = answer->detail,
                               .is_refused = true};
    find_stream_client(stream, &audit);
    auth_audit(&audit);
}
