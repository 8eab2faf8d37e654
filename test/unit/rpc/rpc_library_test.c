/* gRPC and OpenSSL at the start and the end of a process. */
#include "rpc/rpc.h"

#include <grpc/support/sync.h>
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

/* With deadlock detection on, Debian's Abseil aborts when two mutexes are taken in both orders. */
static void abseil_does_not_track_the_order_of_mutexes(void **state) {
    (void)state;
    gpr_mu mutexes[2];
    rpc_init();
    gpr_mu_init(&mutexes[0]);
    gpr_mu_init(&mutexes[1]);
    for (int first = 0; first < 2; first++) {
        gpr_mu_lock(&mutexes[first]);
        gpr_mu_lock(&mutexes[!first]);
        gpr_mu_unlock(&mutexes[!first]);
        gpr_mu_unlock(&mutexes[first]);
    }
    gpr_mu_destroy(&mutexes[0]);
    gpr_mu_destroy(&mutexes[1]);
    rpc_shutdown();
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(openssl_outlasts_the_exit_handlers),
        cmocka_unit_test(abseil_does_not_track_the_order_of_mutexes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
