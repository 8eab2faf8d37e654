#include "rpc/transport/protocol.h"

#include <string.h>

/* Looks into the SETTINGS frame that gRPC sends together with the preface (RFC 9113, 6.5). */
static bool has_bulk_mark(struct bytes first) {
    enum { SETTINGS_AT = 24 + 9, LENGTH_AT = 24 + 2, INITIAL_WINDOW_SIZE = 4 };
    static const uint8_t mark[] = {0,
                                   INITIAL_WINDOW_SIZE,
                                   0,
                                   RPC__BULK_WINDOW_MARK >> 16,
                                   RPC__BULK_WINDOW_MARK >> 8 & 0xff,
                                   RPC__BULK_WINDOW_MARK & 0xff};
    for (size_t at = SETTINGS_AT; at + sizeof mark <= first.len; at += sizeof mark)
        if (memcmp(first.data + at, mark, sizeof mark) == 0)
            return at - SETTINGS_AT < first.data[LENGTH_AT];
    return false;
}

enum rpc__protocol rpc__protocol_of(struct bytes first) {
    static const char preface[] = "PRI * HTTP/2";
    size_t len = sizeof preface - 1;
    size_t seen = first.len < len ? first.len : len;
    if (memcmp(first.data, preface, seen) != 0)
        return RPC__PROTOCOL_HTTP;
    if (has_bulk_mark(first))
        return RPC__PROTOCOL_BULK;
    return seen == len ? RPC__PROTOCOL_GRPC : RPC__PROTOCOL_OPEN;
}

/* ---- TLS: RFC 8446, sections 4.1.2 and 5.1; ALPN: RFC 7301 ----------------------------------- */

enum {
    RECORD_HANDSHAKE = 22,
    RECORD_HEADER_BYTES = 5,
    HANDSHAKE_CLIENT_HELLO = 1,
    HANDSHAKE_HEADER_BYTES = 4,
    VERSION_AND_RANDOM_BYTES = 2 + 32,
    EXTENSION_SERVER_NAME = 0,
    EXTENSION_ALPN = 16,
};

/* Cut `len` bytes off the front. False: there are fewer, and nothing is left. */
static bool take(struct bytes *from, size_t len, struct bytes *ret_part) {
    bool is_there = len <= from->len;
    len = is_there ? len : from->len;
    *ret_part = bytes_of(from->data, len);
    *from = bytes_of(from->data + len, from->len - len);
    return is_there;
}

/* The same for a part that begins with its length, in `prefix` bytes. */
static bool take_vector(struct bytes *from, size_t prefix, struct bytes *ret_part) {
    struct bytes digits;
    size_t len = 0;
    if (!take(from, prefix, &digits))
        return false;
    for (size_t i = 0; i < prefix; i++)
        len = len << 8 | digits.data[i];
    return take(from, len, ret_part);
}

/* The extensions of a ClientHello, from its version on. False: it is none. */
static bool find_extensions(struct bytes hello, struct bytes *ret_extensions) {
    struct bytes skipped;
    return take(&hello, VERSION_AND_RANDOM_BYTES, &skipped) &&
           take_vector(&hello, 1, &skipped) && /* session */
           take_vector(&hello, 2, &skipped) && /* cipher suites */
           take_vector(&hello, 1, &skipped) && /* compression */
           take_vector(&hello, 2, ret_extensions);
}

/* False: the client has not sent this extension. */
static bool find_list(struct bytes extensions, uint8_t extension, struct bytes *ret_list) {
    struct bytes type;
    struct bytes body;
    while (take(&extensions, 2, &type) && take_vector(&extensions, 2, &body))
        if (type.data[0] == 0 && type.data[1] == extension)
            return take_vector(&body, 2, ret_list);
    return false;
}

static bool has_bulk_name(struct bytes extensions) {
    struct bytes names, type, name;
    return find_list(extensions, EXTENSION_SERVER_NAME, &names) && take(&names, 1, &type) &&
           take_vector(&names, 2, &name) && bytes_equal(name, bytes_of_text(RPC__BULK_SERVER_NAME));
}

static bool offers(struct bytes protocols, const char *protocol) {
    struct bytes name;
    while (take_vector(&protocols, 1, &name))
        if (bytes_equal(name, bytes_of_text(protocol)))
            return true;
    return false;
}

enum rpc__protocol rpc__protocol_of_tls(struct bytes first) {
    struct bytes record;
    struct bytes hello;
    struct bytes extensions;
    struct bytes protocols;
    if (first.len > 0 && first.data[0] != RECORD_HANDSHAKE)
        return RPC__PROTOCOL_GRPC; /* no TLS at all: gRPC refuses it */
    if (first.len < RECORD_HEADER_BYTES)
        return RPC__PROTOCOL_OPEN;
    record = bytes_of(first.data + 3, first.len - 3);
    if (!take_vector(&record, 2, &hello))
        return first.len < RPC__FIRST_BYTES_MAX ? RPC__PROTOCOL_OPEN : RPC__PROTOCOL_GRPC;
    if (hello.len <= HANDSHAKE_HEADER_BYTES || hello.data[0] != HANDSHAKE_CLIENT_HELLO)
        return RPC__PROTOCOL_GRPC;
    hello = bytes_of(hello.data + HANDSHAKE_HEADER_BYTES, hello.len - HANDSHAKE_HEADER_BYTES);
    if (!find_extensions(hello, &extensions))
        return RPC__PROTOCOL_GRPC;
    if (has_bulk_name(extensions))
        return RPC__PROTOCOL_BULK;
    bool has_protocols = find_list(extensions, EXTENSION_ALPN, &protocols);
    return has_protocols && !offers(protocols, "http/1.1") ? RPC__PROTOCOL_GRPC
                                                           : RPC__PROTOCOL_HTTP;
}

bool rpc__protocol_is_hello_of_client(struct bytes first) {
    struct bytes header, record, type, hello, extensions, protocols;
    if (!take(&first, 3, &header) || header.data[0] != RECORD_HANDSHAKE ||
        !take_vector(&first, 2, &record))
        return false;
    if (!take(&record, 1, &type) || type.data[0] != HANDSHAKE_CLIENT_HELLO ||
        !take_vector(&record, 3, &hello) || !find_extensions(hello, &extensions))
        return false;
    return !find_list(extensions, EXTENSION_ALPN, &protocols) ||
           !offers(protocols, RPC__PEER_PROTOCOL);
}
