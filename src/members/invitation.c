#include "members/invitation.h"

#include "base/address.h"
#include "base/sha256.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* Before the address of those that stay learners. */
#define LEARNER "learner@"

#define ETCD_CLIENT_PORT 2379
#define ETCD_PEER_PORT 2380

/* Stored placeholders have this in their names, so it must not change. */
static uint32_t hash_of(const char *address) {
    struct sha256 hash;
    uint8_t digest[SHA256_BYTES];
    uint32_t value = 0;
    sha256_init(&hash);
    sha256_add(&hash, bytes_of_text(address));
    sha256_finish(&hash, digest);
    for (size_t i = 0; i < sizeof value; i++)
        value = value << 8 | digest[sizeof value + i];
    return value;
}

void invitation_name(const struct invitation *invitation, char ret_name[static NAME_BYTES_MAX]) {
    char *end = stpcpy(ret_name, invitation->is_to_vote ? "" : LEARNER);
    size_t room = SHORT_NAME_BYTES_MAX - 1 - (size_t)(end - ret_name);
    size_t len = strlen(invitation->address);
    if (len > room) {
        end += sprintf(end, "%08" PRIx32 "~", hash_of(invitation->address));
        room = SHORT_NAME_BYTES_MAX - 1 - (size_t)(end - ret_name);
    }
    size_t kept = len < room ? len : room;
    memcpy(end, invitation->address + len - kept, kept + 1);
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

bool invitation_is_for(const char *address, const char *node_name, const char *node_address) {
    struct address invited, node;
    if (!address_split(address, &invited) || !address_split(node_address, &node))
        return false;
    bool has_port = invited.port == node.port ||
                    (invited.port == ETCD_PEER_PORT && node.port == ETCD_CLIENT_PORT);
    return has_port &&
           (strcmp(invited.host, node.host) == 0 || strcmp(invited.host, node_name) == 0);
}
