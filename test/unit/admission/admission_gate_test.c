#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "admission/gate.h"
#include "base/mix.h"

#define TICKETS 320

/* The small class has 2 MiB, and the bulk class 5 MiB. */
static struct admission *admission;
static struct admission_gate gate;
static struct admission_ticket tickets[TICKETS];
static size_t ticket_count;
enum { WRITER = 1, OTHER_WRITER, BYSTANDER };

static int make(void **state) {
    (void)state;
    admission = admission_new(ADMISSION_PARTS * MIB);
    gate = (struct admission_gate){0};
    admission_gate_init(&gate, admission, 1);
    for (size_t i = 0; i < TICKETS; i++)
        tickets[i] = (struct admission_ticket){0};
    ticket_count = 0;
    return 0;
}

static int drop(void **state) {
    (void)state;
    for (size_t i = 0; i < TICKETS; i++)
        admission_gate_leave(&gate, &tickets[i]);
    assert_int_equal(admission_used_total(admission), 0);
    admission_unref(admission);
    return 0;
}

static struct admission_ticket *enter(admission_client client, size_t bytes) {
    struct admission_ticket *ticket = &tickets[ticket_count++];
    *ticket = (struct admission_ticket){.entry.client = client, .message_bytes = bytes};
    bool is_admitted = admission_gate_enter(&gate, ticket);
    assert_int_equal(is_admitted, ticket->place == ADMISSION_ADMITTED);
    return ticket;
}

static bool is_admitted(const struct admission_ticket *ticket) {
    return ticket->place == ADMISSION_ADMITTED;
}

static void given_a_message(admission_client client, size_t bytes) {
    struct admission_ticket *ticket = enter(client, ADMISSION_SIZE_UNKNOWN);
    admission_gate_arrive(&gate, ticket, bytes);
    admission_gate_leave(&gate, ticket);
}

/* Returns the first of five that are admitted. Fifteen more wait. */
static struct admission_ticket *given_a_bulk_writer(void) {
    given_a_message(WRITER, MIB);
    struct admission_ticket *first = &tickets[ticket_count];
    for (size_t i = 0; i < 20; i++)
        assert_int_equal(is_admitted(enter(WRITER, ADMISSION_SIZE_UNKNOWN)), i < 5);
    return first;
}

static void small_messages_pass_bulk_data(void **state) {
    (void)state;
    given_a_bulk_writer();
    struct admission_ticket *newcomer = enter(BYSTANDER, ADMISSION_SIZE_UNKNOWN);
    assert_true(is_admitted(newcomer));
    admission_gate_arrive(&gate, newcomer, 100);
    assert_true(is_admitted(enter(BYSTANDER, ADMISSION_SIZE_UNKNOWN)));
    assert_true(is_admitted(enter(WRITER, 1000)));
    assert_false(is_admitted(enter(BYSTANDER, MIB)));
}

static void newcomers_leave_half_of_the_small_class(void **state) {
    (void)state;
    given_a_message(BYSTANDER, 100);
    for (admission_client client = 100; client < 150; client++)
        enter(client, ADMISSION_SIZE_UNKNOWN);
    assert_true(admission_gate_has_waiting(&gate));
    assert_true(is_admitted(enter(BYSTANDER, ADMISSION_SIZE_UNKNOWN)));
}

static void a_renewal_passes_a_flood_of_small_messages(void **state) {
    (void)state;
    while (is_admitted(enter(WRITER, ADMISSION_SMALL_BYTES_MAX)))
        continue;
    assert_true(is_admitted(enter(WRITER, 10)));
}

static void clients_take_turns(void **state) {
    (void)state;
    struct admission_ticket *first = given_a_bulk_writer();
    struct admission_ticket *other = enter(OTHER_WRITER, MIB);
    admission_gate_leave(&gate, &first[0]);
    admission_gate_leave(&gate, &first[1]);
    assert_ptr_equal(admission_gate_next(&gate), &first[5]);
    assert_ptr_equal(admission_gate_next(&gate), other);
    assert_null(admission_gate_next(&gate));
}

static void a_late_sender_leaves_the_small_class(void **state) {
    (void)state;
    given_a_message(WRITER, 100);
    struct admission_ticket *late = enter(WRITER, ADMISSION_SIZE_UNKNOWN);
    admission_gate_demote(&gate, late);
    assert_int_equal(admission_used(admission, ADMISSION_SMALL_REQUESTS), 0);
    assert_int_equal(enter(WRITER, ADMISSION_SIZE_UNKNOWN)->class, ADMISSION_BULK_REQUESTS);
}

/* Tickets enter, arrive and leave in any order. None may wait at an empty gate. */
static void random_traffic_drains(void **state) {
    (void)state;
    uint64_t random = 38;
    for (size_t step = 0; step < 100000; step++) {
        ticket_count = mix_next(&random) % TICKETS;
        struct admission_ticket *ticket = &tickets[ticket_count];
        if (ticket->place == ADMISSION_OUTSIDE)
            enter((admission_client)(mix_next(&random) % 9 * 64), ADMISSION_SIZE_UNKNOWN);
        else if (is_admitted(ticket) && ticket->message_bytes == ADMISSION_SIZE_UNKNOWN)
            admission_gate_arrive(&gate, ticket, ticket->entry.client < 256 ? 100 : MIB);
        else
            admission_gate_leave(&gate, ticket);
        while (admission_gate_next(&gate) != NULL)
            continue;
        assert_true(admission_used(admission, ADMISSION_BULK_REQUESTS) < 7 * MIB);
        assert_true(!admission_gate_has_waiting(&gate) || gate.bulk_bytes >= gate.bulk_bytes_max);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, make, drop)

static void the_parts_of_bulk_messages_do_not_pass_through_the_small_class(void **state) {
    (void)state;
    given_a_bulk_writer();
    struct admission_ticket *whole = enter(OTHER_WRITER, ADMISSION_SIZE_UNKNOWN);
    assert_true(is_admitted(whole));
    admission_gate_arrive(&gate, whole, MIB);
    struct admission_ticket *part = &tickets[ticket_count++];
    *part = (struct admission_ticket){.entry.client = OTHER_WRITER, .message_bytes = MIB};
    admission_gate_enter_part(&gate, part, whole);
    admission_gate_leave(&gate, whole);
    assert_false(is_admitted(enter(OTHER_WRITER + 10, ADMISSION_SIZE_UNKNOWN)));
}

static bool may_wait(admission_client client) {
    const struct admission_ticket ticket = {.entry.client = client,
                                            .message_bytes = ADMISSION_SIZE_UNKNOWN};
    return admission_gate_may_wait(&gate, &ticket);
}

/* Returns how many of 100 further calls may wait, while another class holds `other_bytes`. */
static size_t count_waiting(admission_client client, size_t other_bytes) {
    struct admission_reservation other;
    admission_reservation_init(&other, admission, ADMISSION_LISTS, BYSTANDER);
    admission_resize(&other, other_bytes);
    size_t count = 0;
    for (; count < 100 && may_wait(client); count++)
        assert_false(is_admitted(enter(client, ADMISSION_SIZE_UNKNOWN)));
    assert_true(may_wait(BYSTANDER));
    admission_release(&other);
    return count;
}

static void given_many_large_messages(admission_client client) {
    for (size_t i = 0; i < 8; i++)
        given_a_message(client, MIB);
}

static void large_messages_wait_only_in_a_third_of_the_free_memory(void **state) {
    (void)state;
    given_many_large_messages(OTHER_WRITER);
    given_a_bulk_writer();
    admission_note_resident(admission, ADMISSION_PARTS * MIB);
    size_t free_bytes = ADMISSION_POOL_PARTS * MIB;
    assert_int_equal(count_waiting(OTHER_WRITER, free_bytes), 16); /* each client gets these */
    assert_int_equal(count_waiting(OTHER_WRITER, free_bytes - 9 * MIB), 32);
    assert_int_equal(admission_used(admission, ADMISSION_WINDOWS), 3 * MIB);
    assert_int_equal(count_waiting(OTHER_WRITER, 0), 100);
    assert_true(admission_has_room(admission, ADMISSION_LISTS,
                                   admission_maximum(admission, ADMISSION_LISTS)));
}

static void waiting_messages_have_a_maximum_while_memory_is_low(void **state) {
    (void)state;
    given_many_large_messages(OTHER_WRITER);
    given_a_bulk_writer();
    admission_note_resident(admission, ADMISSION_PARTS * MIB);
    assert_int_equal(count_waiting(OTHER_WRITER, 0), 100);
    assert_int_equal(count_waiting(OTHER_WRITER, 0), 100);
    assert_int_equal(count_waiting(OTHER_WRITER, 0), 72);
    assert_int_equal(admission_used(admission, ADMISSION_WINDOWS), 17 * MIB);
}

static void a_prediction_alone_gets_no_call_refused(void **state) {
    (void)state;
    given_many_large_messages(OTHER_WRITER);
    given_a_bulk_writer();
    assert_int_equal(count_waiting(OTHER_WRITER, ADMISSION_PARTS * MIB), 100);
}

static void a_rare_large_message_gets_no_call_refused(void **state) {
    (void)state;
    given_many_large_messages(OTHER_WRITER);
    given_a_message(OTHER_WRITER, 100);
    given_a_message(OTHER_WRITER, MIB);
    given_a_bulk_writer();
    admission_note_resident(admission, ADMISSION_PARTS * MIB);
    assert_int_equal(count_waiting(OTHER_WRITER, ADMISSION_PARTS * MIB), 100);
    assert_int_equal(admission_used(admission, ADMISSION_WINDOWS), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(small_messages_pass_bulk_data),
        TEST(newcomers_leave_half_of_the_small_class),
        TEST(a_renewal_passes_a_flood_of_small_messages),
        TEST(clients_take_turns),
        TEST(a_late_sender_leaves_the_small_class),
        TEST(random_traffic_drains),
        TEST(the_parts_of_bulk_messages_do_not_pass_through_the_small_class),
        TEST(large_messages_wait_only_in_a_third_of_the_free_memory),
        TEST(waiting_messages_have_a_maximum_while_memory_is_low),
        TEST(a_prediction_alone_gets_no_call_refused),
        TEST(a_rare_large_message_gets_no_call_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
