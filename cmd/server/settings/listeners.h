/* Turns GRPC_ADDR and the LISTEN_ and ADVERTISE_ settings into listeners and addresses. Pure. */
#ifndef PHALANX_SERVER_SETTINGS_LISTENERS_H
#define PHALANX_SERVER_SETTINGS_LISTENERS_H

#include "server/settings/table.h"

/* Fill `listeners` and the addresses that follow from them. Client listeners also serve peers
 * unless LISTEN_PEER is set, and HTTP unless LISTEN_HTTP is. An address of GRPC_ADDR that no URL
 * names is a client listener, with TLS if there is a TLS_CERT. With LISTEN_CLIENT, `grpc_addresses`
 * becomes all client and peer addresses.
 *
 * False: two listeners need the same port, or an https URL has no certificate. */
MUST_USE bool settings__make_listeners(struct settings *settings,
                                       struct settings__conflict *ret_conflict);

#endif
