/* gRPC and OpenSSL at the end of a process. */
#include "rpc/rpc.h"

#include <openssl/crypto.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

static void exit_with_the_state_of_openssl(void) {
    _exit(OPENSSL_init_crypto(0, NULL) == 1 ? EXIT_SUCCESS : EXIT_FAILURE);
}

/* A thread of gRPC that ends during exit() still frees what OpenSSL keeps for it. */
static void openssl_outlasts_the_exit_handlers(void **state) {
    (void)state;
    int status = -1;
    pid_t child = fork();
    assert_true(child >= 0);
    if (child == 0) {
        if (atexit(exit_with_the_state_of_openssl) == 0) { /* it runs after later ones */
            OPENSSL_init_crypto(OPENSSL_INIT_ADD_ALL_DIGESTS, NULL);
            rpc_init();
            rpc_shutdown();
        }
        exit(EXIT_FAILURE);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(openssl_outlasts_the_exit_handlers)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
