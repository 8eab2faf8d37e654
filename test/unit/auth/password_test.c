/* Passwords: hashed, and compared with what was kept. */
#include "auth/auth.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/container.h"
#include "support/await.h"

#include <semaphore.h>
#include <string.h>

struct work {
    struct auth_password password;
    sem_t done;
};

struct gate {
    struct auth_password password;
    sem_t is_reached;
    sem_t is_open;
};

static void on_done(struct auth_password *password) {
    sem_post(&CONTAINER_OF(password, struct work, password)->done);
}

static void prepare(struct work *work, const char *text) {
    assert_true(auth_password_set(&work->password, bytes_of_text(text)));
    assert_int_equal(sem_init(&work->done, 0, 0), 0);
    work->password.done = on_done;
}

static void wait_for(struct work *work) {
    AWAIT(sem_trywait(&work->done) == 0);
    sem_destroy(&work->done);
}

/* What is kept of a password. */
static void hash(struct auth *auth, const char *text, char ret_hash[AUTH_HASH_BYTES_MAX]) {
    struct work work = {0};
    prepare(&work, text);
    assert_int_equal(auth_password_post(auth, &work.password), STATUS_OK);
    wait_for(&work);
    memcpy(ret_hash, work.password.hash, AUTH_HASH_BYTES_MAX);
}

static bool is_right(struct auth *auth, const char *text, const char *hash) {
    struct work work = {.password.is_comparison = true};
    prepare(&work, text);
    memcpy(work.password.hash, hash, strlen(hash) + 1);
    assert_int_equal(auth_password_post(auth, &work.password), STATUS_OK);
    wait_for(&work);
    assert_string_equal(work.password.password, ""); /* erased */
    return work.password.is_right;
}

static void only_the_password_itself_is_right(void **state) {
    (void)state;
    struct auth *auth = auth_new();
    char kept[AUTH_HASH_BYTES_MAX], again[AUTH_HASH_BYTES_MAX];
    hash(auth, "secret", kept);
    hash(auth, "secret", again);
    assert_string_not_equal(kept, again); /* two users of one password cannot be told */
    assert_memory_equal(kept, "$2b$10$", 7);
    assert_true(is_right(auth, "secret", kept));
    assert_false(is_right(auth, "Secret", kept));
    assert_false(is_right(auth, "", kept));
    auth_free(auth);
}

/* As etcd keeps them. */
static void a_password_that_comes_from_etcd_stays_right(void **state) {
    (void)state;
    struct auth *auth = auth_new();
    const char *kept = "$2a$10$zEghX4s4rmWmKW8yrig.DuZNzkRP2TT.Juy4yy58tJwzrMcZkZA8a";
    assert_true(is_right(auth, "moves", kept));
    assert_false(is_right(auth, "stays", kept));
    auth_free(auth);
}

static void no_password_is_right_for_who_has_none(void **state) {
    (void)state;
    struct auth *auth = auth_new();
    assert_false(is_right(auth, "", ""));
    assert_false(is_right(auth, "nobody", ""));
    assert_false(is_right(auth, "secret", "not a hash"));
    auth_free(auth);
}

static void a_password_that_would_be_cut_is_refused(void **state) {
    (void)state;
    struct auth_password password;
    char text[AUTH_PASSWORD_BYTES_MAX + 2] = {0};
    memset(text, 'x', AUTH_PASSWORD_BYTES_MAX);
    assert_true(auth_password_set(&password, bytes_of_text(text)));
    text[AUTH_PASSWORD_BYTES_MAX] = 'x';
    assert_false(auth_password_set(&password, bytes_of_text(text)));
    assert_false(auth_password_set(&password, bytes_of("a\0b", 3)));
}

/* Whoever can change users may have put anything there. */
static void what_is_no_hash_of_ours_is_no_password(void **state) {
    (void)state;
    struct auth *auth = auth_new();
    struct auth_password password = {.hash = "of another user"};
    char text[AUTH_HASH_BYTES_MAX];
    memset(text, 'x', sizeof text);
    memcpy(text, "$2a$12$", 7);
    assert_false(auth_password_set_hash(auth, &password, bytes_of(text, sizeof text)));
    assert_string_equal(password.hash, "");
    assert_true(auth_password_set_hash(auth, &password, bytes_of(text, sizeof text - 1)));
    assert_int_equal(strlen(password.hash), sizeof text - 1);
    const char *others[] = {"",         "$2b$",     "$2b$13$x",
                            "$2b$31$x", "$y$j9T$x", "$6$rounds=999999999$x"};
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++)
        assert_false(auth_password_set_hash(auth, &password, bytes_of_text(others[i])));
    assert_string_equal(password.hash, "");
    auth_configure(auth, AUTH_TOKEN_S, 13);
    assert_true(auth_password_set_hash(auth, &password, bytes_of_text("$2b$13$x")));
    auth_free(auth);
}

static void a_flood_of_logins_is_refused_and_leaves_nothing(void **state) {
    (void)state;
    struct auth *auth = auth_new();
    static struct work works[100];
    size_t taken = 0;
    for (size_t i = 0; i < 100; i++) {
        prepare(&works[i], "x");
        works[i].password.is_comparison = true;
        memcpy(works[i].password.hash, "not a hash", 11); /* is compared in no time */
        taken += auth_password_post(auth, &works[i].password) == STATUS_OK;
    }
    assert_true(taken > 0);
    auth_free(auth); /* answers them all */
    size_t done = 0;
    for (size_t i = 0; i < 100; i++)
        done += sem_trywait(&works[i].done) == 0;
    assert_int_equal(done, taken);
}

/* The thread of the passwords stays in here. */
static void wait_at_gate(struct auth_password *password) {
    struct gate *gate = CONTAINER_OF(password, struct gate, password);
    sem_post(&gate->is_reached);
    while (sem_wait(&gate->is_open) != 0)
        continue;
}

static size_t served_count;
static size_t other_place;

static void note_place(struct auth_password *password) {
    served_count++;
    if (strcmp(password->peer, "b") == 0)
        other_place = served_count;
}

static void a_flood_from_one_peer_leaves_room_for_others(void **state) {
    (void)state;
    struct auth *auth = auth_new();
    struct gate gate = {.password = {.is_comparison = true, .done = wait_at_gate}};
    static struct work works[AUTH_WAITING_MAX],
        other = {.password = {.is_comparison = true, .peer = "b"}};
    size_t taken = 0;
    sem_init(&gate.is_reached, 0, 0);
    sem_init(&gate.is_open, 0, 0);
    assert_int_equal(auth_password_post(auth, &gate.password), STATUS_OK);
    AWAIT(sem_trywait(&gate.is_reached) == 0);
    for (size_t i = 0; i < AUTH_WAITING_MAX; i++) {
        works[i].password =
            (struct auth_password){.is_comparison = true, .peer = "a", .hash = "not a hash"};
        works[i].password.done = note_place;
        taken += auth_password_post(auth, &works[i].password) == STATUS_OK;
    }
    assert_int_equal(taken, AUTH_WAITING_MAX / 2);
    other.password.done = note_place;
    assert_int_equal(auth_password_post(auth, &other.password), STATUS_OK);
    sem_post(&gate.is_open);
    auth_free(auth);
    assert_int_equal(other_place, 2);
    assert_int_equal(served_count, taken + 1);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_password_itself_is_right),
        cmocka_unit_test(a_password_that_comes_from_etcd_stays_right),
        cmocka_unit_test(no_password_is_right_for_who_has_none),
        cmocka_unit_test(a_password_that_would_be_cut_is_refused),
        cmocka_unit_test(what_is_no_hash_of_ours_is_no_password),
        cmocka_unit_test(a_flood_of_logins_is_refused_and_leaves_nothing),
        cmocka_unit_test(a_flood_from_one_peer_leaves_room_for_others),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
