#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "hello.h"
#include "rpc/transport/protocol.h"

#include <stdlib.h>

static enum rpc__protocol of_text(const char *text) {
    return rpc__protocol_of(bytes_of_text(text));
}

static void tells_http2_by_its_preface(void **state) {
    (void)state;
    assert_int_equal(of_text("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"), RPC__PROTOCOL_GRPC);
    assert_int_equal(of_text("GET /health HTTP/1.1\r\n"), RPC__PROTOCOL_HTTP);
    assert_int_equal(of_text("POST /v3/kv/put HTTP/1.1\r\n"), RPC__PROTOCOL_HTTP);
    assert_int_equal(of_text("PRI * HTTP/1.1\r\n"), RPC__PROTOCOL_HTTP);
    assert_int_equal(of_text("\x16\x03\x01"), RPC__PROTOCOL_HTTP);
}

static void tells_a_bulk_connection_by_its_window(void **state) {
    (void)state;
    char first[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
                   "\0\0\x0c\4\0\0\0\0\0"
                   "\0\2\0\0\0\0"
                   "\0\4\0\1\x0b\x17";
    size_t len = sizeof first - 1;
    assert_int_equal(rpc__protocol_of(bytes_of(first, len)), RPC__PROTOCOL_BULK);
    assert_int_equal(rpc__protocol_of(bytes_of(first, len - 1)), RPC__PROTOCOL_GRPC);
    first[len - 1]++;
    assert_int_equal(rpc__protocol_of(bytes_of(first, len)), RPC__PROTOCOL_GRPC);
}

static void waits_while_both_are_possible(void **state) {
    (void)state;
    assert_int_equal(of_text(""), RPC__PROTOCOL_OPEN);
    assert_int_equal(of_text("P"), RPC__PROTOCOL_OPEN);
    assert_int_equal(of_text("PRI * HTTP/"), RPC__PROTOCOL_OPEN);
    assert_int_equal(of_text("PO"), RPC__PROTOCOL_HTTP);
}

/* ---- TLS ------------------------------------------------------------------------------------- */

static enum rpc__protocol of_hello(const char *protocols) {
    struct hello hello = hello_with(protocols);
    return rpc__protocol_of_tls(bytes_of(hello.data, hello.len));
}

static void tells_by_the_protocols_offered_under_tls(void **state) {
    (void)state;
    assert_int_equal(of_hello("\2h2"), RPC__PROTOCOL_GRPC);
    assert_int_equal(of_hello("\10grpc-exp\2h2"), RPC__PROTOCOL_GRPC);
    assert_int_equal(of_hello("\2h2\10http/1.1"), RPC__PROTOCOL_HTTP);
    assert_int_equal(of_hello("\10http/1.1"), RPC__PROTOCOL_HTTP);
    assert_int_equal(of_hello(NULL), RPC__PROTOCOL_HTTP);
}

static void waits_for_the_whole_hello(void **state) {
    (void)state;
    struct hello hello = hello_with("\2h2");
    for (size_t len = 0; len < hello.len; len++) {
        uint8_t *part = malloc(len + 1); /* a read beyond it is seen by a sanitizer */
        memcpy(part, hello.data, len);
        assert_int_equal(rpc__protocol_of_tls(bytes_of(part, len)), RPC__PROTOCOL_OPEN);
        free(part);
    }
}

static void leaves_what_is_no_hello_to_grpc(void **state) {
    (void)state;
    struct hello hello = hello_with("\2h2\10http/1.1");
    assert_int_equal(rpc__protocol_of_tls(bytes_of_text("GET / HTTP/1.1\r\n")), RPC__PROTOCOL_GRPC);
    for (size_t i = 5; i < hello.len; i++) { /* lengths that lie */
        uint8_t was = hello.data[i];
        hello.data[i] = 0xff;
        assert_int_not_equal(rpc__protocol_of_tls(bytes_of(hello.data, hello.len)),
                             RPC__PROTOCOL_OPEN);
        hello.data[i] = was;
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(tells_http2_by_its_preface),
        cmocka_unit_test(tells_a_bulk_connection_by_its_window),
        cmocka_unit_test(waits_while_both_are_possible),
        cmocka_unit_test(tells_by_the_protocols_offered_under_tls),
        cmocka_unit_test(waits_for_the_whole_hello),
        cmocka_unit_test(leaves_what_is_no_hello_to_grpc),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
