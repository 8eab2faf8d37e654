#include "rpc/server/denial.h"

#include "base/text.h"
#include "rpc/server/caller.h"

#include <stdlib.h>

/* Clients keep 256 bytes of an error. */
#define NAME_TEXT_BYTES_MAX 160
#define DETAIL_BYTES_MAX 256

static void put_user(struct text_writer *w, const struct rpc__caller *caller) {
    struct bytes user = rpc__caller_of(caller).user;
    text_put(w, " (user \"");
    bool is_whole = text_put_escaped(w, user, NAME_TEXT_BYTES_MAX) == user.len;
    text_put(w, is_whole ? "\")" : "...\")");
}

const char *rpc__denial_detail(struct rpc_call *call, struct rpc__error error) {
    if (error.code != GRPC_STATUS_PERMISSION_DENIED || rpc__caller_of(call->caller).user.len == 0 ||
        strcmp(error.detail, kv_problem_text(KV_PROBLEM_PERMISSION_DENIED)) != 0)
        return error.detail;
    char text[DETAIL_BYTES_MAX] = "";
    struct text_writer w = text_writer_of(text, sizeof text - 1);
    text_put(&w, error.detail);
    put_user(&w, call->caller);
    return rpc__call_keep_detail(call, text);
}

void rpc__denial_add_trailer(grpc_op *op, const struct rpc__caller *caller) {
    size_t *count = &op->data.send_status_from_server.trailing_metadata_count;
    if (rpc__caller_of(caller).user.len == 0 || *count == RPC__TRAILERS_MAX)
        return;
    char text[DETAIL_BYTES_MAX];
    struct text_writer w = text_writer_of(text, sizeof text);
    put_user(&w, caller);
    op->data.send_status_from_server.trailing_metadata[(*count)++] =
        (grpc_metadata){.key = grpc_slice_from_static_string(RPC__DENIED_USER),
                        .value = grpc_slice_from_copied_buffer(text, w.len)};
}

bool rpc__has_unread_certificate(const struct rpc_call *call) {
    uint8_t name[KEY_BYTES_MAX];
    bool is_of_stream = call->on_answer != NULL; /* the stream has checked the name */
    return call->has_unread_certificate &&
           (is_of_stream || rpc__call_certificate_name(call, name, sizeof name) > 0);
}

void rpc__denial_excuse_lag(struct rpc_call *call) {
    if (!call->has_unread_certificate || call->answer.detail == NULL)
        return;
    struct rpc__error no_login =
        rpc__api(call)->error_of(call->method, STATUS_INVALID, KV_PROBLEM_NO_LOGIN, NULL);
    if (strcmp(call->answer.detail, no_login.detail) == 0 && rpc__has_unread_certificate(call))
        call->answer = (struct rpc__answer){.code = GRPC_STATUS_UNAVAILABLE,
                                            .detail = RPC__USERS_LAG_TEXT,
                                            .is_not_applied = true};
}
