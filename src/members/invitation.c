#include "members/invitation.h"

#include "base/address.h"
#include "base/sha256.h"

#include <stdio.h>
#include <string.h>

/* Before the address of those that stay learners. */
#define LEARNER "learner@"

#define ETCD_CLIENT_PORT 2379
#define ETCD_PEER_PORT 2380

bool invitation_name(const struct invitation *invitation, char ret_name[static NAME_BYTES_MAX]) {
    int len = snprintf(ret_name, NAME_BYTES_MAX, "%s%s", invitation->is_to_vote ? "" : LEARNER,
                       invitation->address);
    return (size_t)len < NAME_BYTES_MAX;
}

bool invitation_read(const char *name, struct invitation *ret_invitation) {
    bool is_learner = strncmp(name, LEARNER, strlen(LEARNER)) == 0;
    if (strchr(name, ':') == NULL)
        return false;
    ret_invitation->is_to_vote = !is_learner;
    snprintf(ret_invitation->address, sizeof ret_invitation->address, "%s",
             name + (is_learner ? strlen(LEARNER) : 0));
    return true;
}

raft_id invitation_id(const char *address) {
    struct sha256 hash;
    uint8_t digest[SHA256_BYTES];
    raft_id id = 0;
    sha256_init(&hash);
    sha256_add(&hash, bytes_of_text(address));
    sha256_finish(&hash, digest);
    for (size_t i = 0; i < sizeof id; i++)
        id = id << 8 | digest[i];
    return id != 0 ? id : 1;
}

static bool is_at(raft_id place, const char *host, unsigned port) {
    char address[ADDRESS_BYTES_MAX + sizeof "[]:65535"];
    snprintf(address, sizeof address, strchr(host, ':') ? "[%s]:%u" : "%s:%u", host, port);
    return place == invitation_id(address);
}

bool invitation_is_for(raft_id place, const char *node_name, const char *node_address) {
    struct address node;
    if (!address_split(node_address, &node))
        return false;
    bool has_etcds_port = node.port == ETCD_CLIENT_PORT;
    return is_at(place, node.host, node.port) || is_at(place, node_name, node.port) ||
           (has_etcds_port &&
            (is_at(place, node.host, ETCD_PEER_PORT) || is_at(place, node_name, ETCD_PEER_PORT)));
}
