/* Tells the perimeter where the other nodes are, so that they are served at public addresses. */
#ifndef PHALANX_PEERS_KNOWN_HOSTS_H
#define PHALANX_PEERS_KNOWN_HOSTS_H

#include "peers/peers.h"

/* Passes on the addresses in PEERS and in the member list, and those that members advertise. */
void peers__known_hosts_tell(const struct peers *peers);

#endif
