#include "phalanx/security/invite_addresses.h"

#include "base/address.h"
#include "base/networks.h"

#include <stdlib.h>
#include <strings.h>

#define FLY_NETWORK "[fdaa:"
#define FLY_DOMAIN ".internal"

struct list {
    const char *all[CLI_ADDRESSES_MAX];
    size_t count;
};

static void add(struct list *list, const char *address) {
    for (size_t i = 0; i < list->count; i++)
        if (strcmp(list->all[i], address) == 0)
            return;
    if (list->count < CLI_ADDRESSES_MAX)
        list->all[list->count++] = address;
}

/* Whether the address means another server, or none, on another host. */
static bool is_local(const char *text) {
    struct address address;
    if (address_socket_path(text) != NULL || !address_split(text, &address))
        return true;
    const struct ip ip = ip_of_authority(bytes_of_text(text));
    return ip_is_loopback(&ip) || address_is_wildcard(&address) ||
           strcasecmp(address.host, "localhost") == 0;
}

static void attempt_report(void *report, struct rpc_client *client, uint64_t timeout_ms,
                           struct rpc_outcome *ret_outcome) {
    rpc_client_report(client, timeout_ms, report, ret_outcome);
}

/* Fly.io changes the private address of a machine that it moves, so the app's name in DNS is added.
 * That name is the cluster's label there. */
static enum cli_exit add_name_on_fly(struct list *list, struct cli_caller *caller) {
    static struct node_report report; /* large */
    static char name[ADDRESS_BYTES_MAX];
    CHECK(list->count > 0);
    const char *last = list->all[list->count - 1];
    if (strncmp(last, FLY_NETWORK, strlen(FLY_NETWORK)) != 0)
        return CLI_EXIT_OK;
    enum cli_exit end = cli_caller_read(caller, "invite", true, attempt_report, &report);
    const char *domain = strrchr(report.label, '.');
    if (end == CLI_EXIT_OK && domain != NULL && strcmp(domain, FLY_DOMAIN) == 0) {
        (void)snprintf(name, sizeof name, "%s%s", report.label, strrchr(last, ':'));
        add(list, name);
    }
    return end;
}

static bool reaches(struct cli_caller *caller, struct cli_flags flags, const char *address) {
    static struct node_report report; /* large */
    struct rpc_outcome outcome;
    flags.addresses = address;
    struct cli_caller *probe = cli_caller_new_beside(caller, &flags);
    if (probe == NULL)
        return false;
    cli_caller_ask(probe, 0, attempt_report, &report, &outcome);
    cli_caller_free(probe);
    return outcome.code == RPC_OK;
}

/* A member's host reaches the leader at the leader's own address. Elsewhere a local address is a
 * tunnel or a port mapping, which the guest may need too. A cluster that runs on this host alone
 * has only local addresses, and keeps them. */
static enum cli_exit replace_local(struct list *list, struct cli_caller *caller,
                                   const struct cli_flags *flags) {
    static struct rpc_members members; /* large */
    struct list remote = {0};
    for (size_t i = 0; i < list->count; i++)
        if (!is_local(list->all[i]))
            add(&remote, list->all[i]);
    if (remote.count == list->count)
        return CLI_EXIT_OK;
    const char *leader = NULL;
    enum cli_exit end = cli_caller_members(caller, "invite", &members);
    for (size_t i = 0; end == CLI_EXIT_OK && i < members.count; i++) {
        const struct rpc_member *member = &members.members[i];
        if (member->address[0] == '\0' || member->is_invited)
            continue;
        add(list, member->address);
        if (!is_local(member->address))
            add(&remote, member->address);
        if (member->is_leader)
            leader = member->address;
    }
    if (remote.count > 0 && leader != NULL && reaches(caller, *flags, leader))
        *list = remote;
    return end;
}

enum cli_exit cli_invite_addresses(struct cli_caller *caller, const struct cli_flags *flags,
                                   char **ret_addresses) {
    struct list list = {0};
    for (size_t i = 0; i < cli_caller_count(caller); i++)
        add(&list, cli_caller_address(caller, i));
    enum cli_exit end = replace_local(&list, caller, flags);
    if (end == CLI_EXIT_OK)
        end = add_name_on_fly(&list, caller);
    if (end != CLI_EXIT_OK)
        return end;
    size_t len = 0;
    FILE *out = open_memstream(ret_addresses, &len);
    CHECK(out != NULL);
    for (size_t i = 0; i < list.count; i++)
        (void)fprintf(out, "%s%s", i > 0 ? "," : "", list.all[i]);
    CHECK(fclose(out) == 0);
    return CLI_EXIT_OK;
}
