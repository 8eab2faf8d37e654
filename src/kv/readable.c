#include "kv/readable.h"

#include "kv/permission.h"

enum status kv_machine_readable(struct kv_machine *m, struct bytes user,
                                const struct kv_span **ret_spans, size_t *ret_count) {
    const struct kv_request request = {.operation = KV_GET, .caller.user = user};
    const struct kv_auth_status *auth;
    enum status status = kv_machine_auth(m, &auth); /* loads whether it is enabled */
    if (status == STATUS_OK)
        status = kv__permission_readable(m, &request, ret_spans, ret_count);
    if (status != STATUS_NOT_FOUND)
        return status;
    *ret_spans = nullptr;
    *ret_count = 0;
    return STATUS_OK;
}
