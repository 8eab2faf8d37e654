/* The first record of a TLS client. */
#ifndef PHALANX_TEST_HELLO_H
#define PHALANX_TEST_HELLO_H

#include <stdint.h>
#include <string.h>

struct hello {
    uint8_t data[512];
    size_t len;
};

static inline void put(struct hello *hello, const void *data, size_t len) {
    memcpy(hello->data + hello->len, data, len);
    hello->len += len;
}

static inline void put_u16(struct hello *hello, size_t value) {
    const uint8_t digits[] = {(uint8_t)(value >> 8), (uint8_t)value};
    put(hello, digits, 2);
}

/* A ClientHello as a record, with a server name, and the protocols if there are any: "\2h2". */
static inline struct hello hello_with(const char *protocols) {
    static const uint8_t begin[] = {22, 3, 1, 0, 0, 1, 0, 0, 0, 3, 3};
    static const uint8_t zeros[32];
    struct hello hello = {0};
    size_t len = protocols == NULL ? 0 : strlen(protocols);
    put(&hello, begin, sizeof begin);
    put(&hello, zeros, 32);
    put(&hello, "\4abcd", 5);     /* session */
    put(&hello, "\0\2\x13\1", 4); /* cipher suites */
    put(&hello, "\1\0", 2);       /* compression */
    put_u16(&hello, 4 + 6 + (len > 0 ? 6 + len : 0));
    put(&hello, "\0\0\0\6server", 10);
    if (len > 0) {
        put_u16(&hello, 16);
        put_u16(&hello, 2 + len);
        put_u16(&hello, len);
        put(&hello, protocols, len);
    }
    hello.data[3] = (uint8_t)((hello.len - 5) >> 8);
    hello.data[4] = (uint8_t)(hello.len - 5);
    hello.data[8] = (uint8_t)(hello.len - 9);
    return hello;
}

#endif
