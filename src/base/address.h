/* Network addresses as text: host:port, [v6]:port, or :port for all addresses of this host; and
 * unix://PATH for a Unix socket. */
#ifndef PHALANX_ADDRESS_H
#define PHALANX_ADDRESS_H

#include "base/bounds.h"
#include "base/check.h"

#include <stdbool.h>
#include <stdint.h>

struct address {
    char host[ADDRESS_BYTES_MAX]; /* without brackets; may be empty */
    uint16_t port;
    bool has_brackets;
};

/* Takes an address apart; whether there is such a host is not looked at. False: it is too long, has
 * no port from 0 to 65535 in digits, or has colons in its host without brackets. */
MUST_USE bool address_split(const char *text, struct address *ret_address);

/* Whether it stands for all addresses of this host: no host, ::, or 0.0.0.0. */
bool address_is_wildcard(const struct address *address);

#define ADDRESS_SOCKET_PREFIX "unix://"

/* The path in the address of a Unix socket. NULL: it is another address, or the path is empty, is
 * too long for a socket, or has a comma or a control character. */
const char *address_socket_path(const char *text);

#endif
