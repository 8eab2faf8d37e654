#include "rpc/server/audit.h"

#include "rpc/server/caller.h"
#include "rpc/server/in_process.h"
#include "rpc/transport/credentials.h"

#include <inttypes.h>
#include <stdio.h>

#define ID_BYTES_MAX sizeof "0123456789abcdef"

/* What the subjects of a change of members point to. */
struct change_texts {
    struct rpc_change change;
    char id[ID_BYTES_MAX];
    char next_id[ID_BYTES_MAX];
};

/* ---- Who ------------------------------------------------------------------------------------- */

/* gRPC's "ipv6:%5B::1%5D" becomes "::1". */
static const char *ip_of(char *peer) {
    char *ip = strncmp(peer, "ipv", strlen("ipv")) == 0 ? peer + strlen("ipv4:") : peer;
    if (ip[0] == '[' || strncmp(ip, "%5B", strlen("%5B")) == 0) {
        ip += ip[0] == '[' ? 1 : strlen("%5B");
        ip[strcspn(ip, "]%")] = '\0';
    }
    return ip;
}

static void find_client(const struct rpc_call *call, char peer[static RPC__PEER_BYTES_MAX],
                        struct auth_audit *audit) {
    size_t len = rpc__in_process_metadata(call, RPC_CLIENT_HOST, peer, RPC__PEER_BYTES_MAX - 1);
    peer[len] = '\0';
    if (call->origin != NULL && call->origin->peer != NULL)
        memcpy(peer, call->origin->peer, strlen(call->origin->peer) + 1);
    else if (len == 0)
        rpc__peer_of(call->grpc, peer);
    audit->from = ip_of(peer);
    audit->via = len > 0 ? "http" : rpc_call_is_forwarded(call) ? "forwarded" : "grpc";
    audit->by = rpc__caller_of(call->caller).user;
}

/* Before authentication is enabled, a client certificate still says who called. */
static struct bytes name_in_certificate(const struct rpc_call *call,
                                        uint8_t name[static NAME_BYTES_MAX]) {
    size_t len = rpc__in_process_metadata(call, RPC_CLIENT_NAME, name, NAME_BYTES_MAX);
    if (len == 0 && call->grpc != NULL && !rpc_call_is_forwarded(call))
        len = rpc__credentials_common_name(call->grpc, name, NAME_BYTES_MAX);
    return bytes_of(name, len);
}

/* ---- What ------------------------------------------------------------------------------------ */

static void describe_users(const struct kv_auth_request *request, struct auth_audit *audit) {
    static const char *const kinds[] = {
        [KV_READ] = "read", [KV_WRITE] = "write", [KV_READ_WRITE] = "readwrite"};
    size_t kind = request->permission.kind;
    bool has_kind = request->change == KV_ROLE_GRANT && kind < sizeof kinds / sizeof kinds[0];
    const struct auth_audit_subject subjects[] = {
        audit->reason ? auth_audit_failed_user(request->user)
                      : (struct auth_audit_subject){"user", request->user},
        {"role", request->role},
        {"permission", bytes_of_text(has_kind ? kinds[kind] : "")},
        {"key", request->permission.span.key},
        {"range_end", request->permission.span.end},
    };
    _Static_assert(sizeof subjects <= sizeof audit->subjects, "they fit");
    memcpy(audit->subjects, subjects, sizeof subjects);
}

static struct bytes print_id(raft_id id, char text[static ID_BYTES_MAX]) {
    int len = snprintf(text, ID_BYTES_MAX, "%016" PRIx64, id);
    return bytes_of(text, id != 0 ? (size_t)len : 0);
}

static void describe_members(struct rpc_call *call, struct change_texts *texts,
                             struct auth_audit *audit) {
    const struct rpc_change *change = &texts->change;
    struct bytes body;
    if (!rpc__call_body(call, &body) ||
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

/* A call without one, such as a probe's read, is no failed login. */
static bool has_token(const struct rpc_call *call) {
    for (size_t i = 0; i < call->metadata.count; i++)
        if (grpc_slice_str_cmp(call->metadata.metadata[i].key, "token") == 0 ||
            grpc_slice_str_cmp(call->metadata.metadata[i].key, "authorization") == 0)
            return true;
    return false;
}

static bool is_logged(const struct rpc_call *call, grpc_status_code code) {
    /* The node at the other end of a link has the client, and logs it. */
    if (call->is_forwarded || (call->grpc == NULL && call->origin == NULL))
        return false;
    if (code == GRPC_STATUS_PERMISSION_DENIED && call->caller != NULL)
        return true;
    if (!(call->method->flags & RPC__AUDITED))
        return code == GRPC_STATUS_UNAUTHENTICATED && call->grpc != NULL && has_token(call);
    return !is_login(call) || code == GRPC_STATUS_INVALID_ARGUMENT || code == GRPC_STATUS_UNKNOWN;
}

/* Whether the change may have been made all the same. */
static bool is_in_doubt(const struct rpc__answer *answer) {
    return !answer->is_not_applied &&
           (answer->code == GRPC_STATUS_UNAVAILABLE || answer->code == GRPC_STATUS_CANCELLED ||
            answer->code == GRPC_STATUS_DEADLINE_EXCEEDED || answer->code == GRPC_STATUS_INTERNAL);
}

static void write_line(struct rpc_call *call, const struct rpc__answer *answer) {
    char peer[RPC__PEER_BYTES_MAX];
    uint8_t name[NAME_BYTES_MAX];
    struct change_texts texts = {0};
    const char *path = call->method->path;
    struct auth_audit audit = {.action = path ? strrchr(path, '/') + 1 : "unknown"};
    if (answer->code != GRPC_STATUS_OK) {
        audit.reason = answer->detail ? answer->detail : "";
        audit.is_refused = !is_in_doubt(answer);
    }
    find_client(call, peer, &audit);
    if (audit.by.len == 0)
        audit.by = name_in_certificate(call, name);
    if (call->method->on_call == rpc__change_on_call)
        describe_members(call, &texts, &audit);
    else if (call->has_request && is_login(call))
        audit.subjects[0] = auth_audit_failed_user(call->request.auth.user);
    else if (call->has_request && call->request.operation == KV_AUTH_CHANGE)
        describe_users(&call->request.auth, &audit);
    auth_audit(&audit);
}

void rpc__audit(struct rpc_call *call, const struct rpc__answer *answer) {
    if (is_logged(call, answer->code))
        write_line(call, answer);
}
