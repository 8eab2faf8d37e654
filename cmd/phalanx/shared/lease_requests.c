#include "phalanx/shared/lease_requests.h"

enum cli_exit cli_lease_grant(struct cli_caller *caller, const char *command, int64_t ttl_s,
                              struct kv_response *ret_response) {
    const struct kv_request request = {.operation = KV_LEASE_GRANT, .ttl_s = ttl_s};
    return cli_caller_etcd(caller, command, &request, NULL, true, ret_response);
}

enum cli_exit cli_lease_revoke(struct cli_caller *caller, const char *command, int64_t lease) {
    const struct kv_request request = {.operation = KV_LEASE_REVOKE, .lease = lease};
    struct kv_response response;
    return cli_caller_etcd(caller, command, &request, NULL, true, &response);
}

enum cli_exit cli_lease_renew(struct cli_caller *caller, const char *command, int64_t lease,
                              int64_t *ret_ttl_s) {
    const struct kv_request request = {.operation = KV_LEASE_RENEW, .lease = lease};
    struct kv_response response;
    enum cli_exit end = cli_caller_etcd(caller, command, &request, NULL, true, &response);
    if (end != CLI_EXIT_OK)
        return end;
    *ret_ttl_s = response.ttl_s;
    return response.ttl_s > 0 ? CLI_EXIT_OK : CLI_EXIT_NOT_FOUND;
}
