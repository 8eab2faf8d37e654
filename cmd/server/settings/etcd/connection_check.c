#include "server/settings/etcd/connection_check.h"

#include "pki/pem.h"
#include "server/credentials.h"
#include "server/settings/etcd/stored_members.h"
#include "server/settings/peer_list.h"
#include "server/settings/tls.h"

#include <signal.h>

#define PEER_CA_ADVICE \
    "Give every member --peer-trusted-ca-file. For a public CA, give --peer-cert-allowed-cn or " \
    "--peer-cert-allowed-hostname instead"
#define URL_ADVICE "Update --initial-cluster and --initial-advertise-peer-urls to the URLs above"

/* ---- Clients --------------------------------------------------------------------------------- */

/* With --experimental-enable-v2v3, etcd stores the v2 keys as v3 keys under this prefix. */
static bool may_have_emulated_keys(const struct recovery_trial *trial, const char *prefix) {
    uint8_t end[SETTINGS_PATH_BYTES_MAX];
    struct bytes key = bytes_of_text(prefix);
    if (key.len == 0)
        return false;
    const struct kv_request request = {
        .operation = KV_RANGE,
        .range = {.span = {key, bytes_of(end, kv_prefix_end(key, end))}, .is_count_only = true}};
    struct kv_response response;
    kv_machine_read(trial->machine, &request, &response);
    return response.status != STATUS_OK || response.result.count > 0;
}

static enum status check_clients(const struct settings_etcd_differences *differences,
                                 const struct recovery_trial *trial, struct failure *failure) {
    if (differences->has_v2_api &&
        (trial->has_v2_keys || may_have_emulated_keys(trial, differences->v2_prefix)))
        return FAILURE(failure, STATUS_INVALID,
                       "clients have used the v2 API, which Phalanx does not serve. Move them to "
                       "v3 (in Patroni, from etcd: to etcd3:), and then remove --enable-v2");
    if (differences->is_client_tls_forced)
        return FAILURE(failure, STATUS_INVALID,
                       "all client URLs have http, but Phalanx would serve only TLS on them, "
                       "because a certificate is set. Remove --cert-file and the other TLS "
                       "settings for clients, or add an https URL to --listen-client-urls");
    return STATUS_OK;
}

/* ---- Peers ----------------------------------------------------------------------------------- */

struct peer_check {
    const struct settings *given;
    const struct settings *converted;
    const struct node_conversion *members;
    uint64_t own_id;
    size_t verified_count;       /* of the other members' certificates */
    size_t distinct_count;       /* silent members that cannot share this certificate */
    size_t outdated_count;       /* voters that are no longer where the flags say */
    bool is_valid_at_stored_url; /* this member's certificate */
    struct failure *failure;
};

/* Without a CA file, etcd verifies peers by the system's CAs, and Phalanx by other files. */
static bool changes_trust(const struct settings *s) {
    return s->etcd_differences.uses_system_cas && settings_dials_with_tls(s) &&
           !s->has_unverified_peers && !settings_has_cluster_key(s);
}

/* That works only if all members share the certificate. */
static bool trusts_only_own_certificate(const struct settings *s) {
    static const char start[] = "-----BEGIN CERTIFICATE";
    const struct settings_tls tls = settings_peer_tls(s);
    size_t len = 0;
    char *text = strcmp(tls.ca, tls.certificate) == 0 ? pem_read(tls.ca, &len) : NULL;
    const char *first = text ? strstr(text, start) : NULL;
    bool is_single = first && !strstr(first + 1, start);
    pem_free(text, len);
    return is_single;
}

/* Whether this member's TLS files would be valid for the member `name` at `url`. */
static bool is_valid_for(const struct settings *own, const char *name, const struct url *url) {
    char problem[RPC_PROBLEM_BYTES_MAX];
    struct settings other = *own;
    snprintf(other.node_id, sizeof other.node_id, "%s", name);
    snprintf(other.advertise_peer_urls, sizeof other.advertise_peer_urls, "https://%s",
             url->address);
    return credentials_check(&other, true, problem) == STATUS_OK;
}

static enum status check_certificate(struct peer_check *check, const char *name,
                                     const struct url *url) {
    char reason[RPC_PROBLEM_BYTES_MAX];
    enum status status = url->has_tls ? credentials_probe_peer(check->given, url->address, reason)
                                      : STATUS_UNAVAILABLE;
    if (status == STATUS_INVALID)
        return FAILURE(check->failure, status,
                       "this member would refuse %s, whose certificate %s. " PEER_CA_ADVICE, name,
                       reason);
    if (status == STATUS_OK) {
        check->verified_count++;
        return STATUS_OK;
    }
    printf("warning: the certificate of %s was not checked: no TLS response from %s\n", name,
           url->address);
    if (!trusts_only_own_certificate(check->given))
        return STATUS_OK;
    if (is_valid_for(check->converted, name, url))
        printf("warning: unless %s has the same peer certificate as this member, give every "
               "member --peer-trusted-ca-file\n",
               name);
    else
        check->distinct_count++;
    return STATUS_OK;
}

static enum status check_peer(void *context, uint64_t id, struct bytes json) {
    struct peer_check *check = context;
    char name[NAME_BYTES_MAX];
    struct url url;
    if (!etcd__read_stored_member(json, name, &url))
        return STATUS_OK;
    if (id == check->own_id) {
        check->is_valid_at_stored_url = is_valid_for(check->converted, name, &url);
        return STATUS_OK;
    }
    if (url.has_tls && !settings_dials_with_tls(check->given))
        return FAILURE(check->failure, STATUS_INVALID,
                       "%s has an https peer URL, but this member would connect without TLS. Give "
                       "every member --peer-cert-file and https in --initial-advertise-peer-urls",
                       name);
    const struct settings_peer *peer = settings__peer_find(check->converted, name);
    if (peer && strcmp(peer->address, url.address) != 0 && !rpc_probe_address(peer->address) &&
        rpc_probe_address(url.address)) {
        printf("warning: %s is at %s, but this member would connect to %s. " URL_ADVICE "\n", name,
               url.address, peer->address);
        if (node_conversion_roles(check->members, id) & NODE_ETCD_VOTER)
            check->outdated_count++;
    }
    return changes_trust(check->given) ? check_certificate(check, name, &url) : STATUS_OK;
}

static enum status check_peers(struct peer_check *check, const struct etcd_database *database) {
    char problem[RPC_PROBLEM_BYTES_MAX];
    (void)signal(SIGPIPE, SIG_IGN); /* a member may close the connection of a probe */
    if (etcd_database_each_member(database, check_peer, check) == STATUS_INVALID)
        return STATUS_INVALID;
    if (2 * check->outdated_count >= node_conversion_count(check->members, NODE_ETCD_VOTER))
        return FAILURE(check->failure, STATUS_INVALID,
                       "this member would not reach a majority. " URL_ADVICE);
    if (check->verified_count == 0 && check->distinct_count > 0)
        return FAILURE(check->failure, STATUS_INVALID,
                       "this member would trust no certificate but its own. " PEER_CA_ADVICE);
    if (credentials_check(check->converted, true, problem) == STATUS_OK)
        return STATUS_OK;
    if (!check->is_valid_at_stored_url)
        return FAILURE(check->failure, STATUS_INVALID,
                       "%s. Correct --peer-cert-file or --peer-trusted-ca-file; Phalanx uses "
                       "mutual TLS between peers whenever they are set",
                       problem);
    printf("warning: %s. " URL_ADVICE "\n", problem);
    return STATUS_OK;
}

enum status etcd__check_connections(const struct settings *given, const struct settings *converted,
                                    const struct recovery_trial *trial, struct failure *failure) {
    struct peer_check check = {given, converted, &trial->database->members, trial->member_id,
                               .failure = failure};
    enum status status = check_clients(&given->etcd_differences, trial, failure);
    if (status != STATUS_OK || trial->database->members.count < 2 || settings_is_alone(converted))
        return status;
    return check_peers(&check, trial->database);
}
