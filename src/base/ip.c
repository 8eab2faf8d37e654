#include "base/ip.h"

#include <arpa/inet.h>
#include <string.h>

struct ip ip_parse(const char *text) {
    struct ip ip = {0};
    struct in6_addr v6;
    if (inet_pton(AF_INET, text, ip.data) == 1) {
        ip.len = IP_V4_BYTES;
    } else if (inet_pton(AF_INET6, text, &v6) == 1) {
        ip.len = IN6_IS_ADDR_V4MAPPED(&v6) ? IP_V4_BYTES : IP_V6_BYTES;
        memcpy(ip.data, v6.s6_addr + IP_V6_BYTES - ip.len, ip.len);
    }
    return ip;
}

const char *ip_text(const struct ip *ip, char ret_text[static IP_TEXT_BYTES]) {
    int family = ip->len == IP_V4_BYTES ? AF_INET : AF_INET6;
    if (ip->len == 0 || !inet_ntop(family, ip->data, ret_text, IP_TEXT_BYTES))
        ret_text[0] = '\0';
    return ret_text;
}
