/* IP addresses, without a port or a zone. */
#ifndef PHALANX_IP_H
#define PHALANX_IP_H

#include "base/bytes.h"

#define IP_V4_BYTES 4
#define IP_V6_BYTES 16

struct ip {
    uint8_t len; /* IP_V4_BYTES or IP_V6_BYTES; 0: there is no address */
    uint8_t data[IP_V6_BYTES];
};

/* False: no address has this length. */
static inline bool ip_of_bytes(struct bytes bytes, struct ip *ret_ip) {
    if (bytes.len != 0 && bytes.len != IP_V4_BYTES && bytes.len != IP_V6_BYTES)
        return false;
    *ret_ip = (struct ip){.len = (uint8_t)bytes.len};
    if (bytes.len > 0)
        memcpy(ret_ip->data, bytes.data, bytes.len);
    return true;
}

/* Parses an address. An IPv4-mapped address becomes IPv4. Invalid text gives a `len` of 0. */
struct ip ip_parse(const char *text);

/* Returns `ret_text`, which is empty if there is no address. */
#define IP_TEXT_BYTES 46
const char *ip_text(const struct ip *ip, char ret_text[static IP_TEXT_BYTES]);

#endif
