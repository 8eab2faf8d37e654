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
    admission = admission_new(ADMISSION_PARTS * MIB, NULL);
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
    *ticket = (struct admission_ticket){.memory = {.admission = admission, .entry.client = client},
                                        .is_refusable = bytes == ADMISSION_SIZE_UNKNOWN,
                                        .message_bytes = bytes};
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
    assert_false(is_admitted(enter(WRITER, 10)));
    struct admission_ticket *renewal = &tickets[ticket_count++];
    *renewal = (struct admission_ticket){.memory.admission = admission,
                                         .is_small_method = true,
                                         .message_bytes = 10};
    assert_true(admission_gate_enter(&gate, renewal));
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
    assert_int_equal(enter(WRITER, ADMISSION_SIZE_UNKNOWN)->memory.class, ADMISSION_BULK_REQUESTS);
}

static void a_waiting_ticket_keeps_its_lane_if_others_displace_its_prediction(void **state) {
    (void)state;
    given_a_message(WRITER, MIB);
    struct admission_ticket *blocker = enter(OTHER_WRITER, 5 * MIB);
    struct admission_ticket *waiting = enter(WRITER, ADMISSION_SIZE_UNKNOWN);
    for (uint32_t method = 0; method < UINT16_MAX; method++) {
        struct admission_ticket other = {
            .memory = {.admission = admission, .entry.client = BYSTANDER},
            .method = method,
        };
        admission_gate_arrive(&gate, &other, 100);
    }
    admission_gate_leave(&gate, blocker);
    assert_ptr_equal(admission_gate_next(&gate), waiting);
    assert_int_equal(waiting->lane, ADMISSION_LANE_BULK);
    assert_int_equal(enter(WRITER, ADMISSION_SIZE_UNKNOWN)->lane, ADMISSION_LANE_NEW);
}

static void a_fast_client_overtakes_only_slow_senders_and_leaves_room_for_small_ones(void **state) {
    (void)state;
    given_a_message(BYSTANDER, 100);
    struct admission_ticket *first = given_a_bulk_writer();
    assert_null(admission_gate_next(&gate));
    gate.has_slow_senders = true;
    assert_ptr_equal(admission_gate_next(&gate), &first[5]);
    assert_null(admission_gate_next(&gate));
    assert_true(is_admitted(enter(BYSTANDER, ADMISSION_SIZE_UNKNOWN)));
    assert_true(admission_gate_step_aside(&gate, &first[5]));
    assert_null(admission_gate_next(&gate));
}

static void only_a_few_clients_overtake_if_they_turn_out_slow(void **state) {
    (void)state;
    for (admission_client client = 100; client < 120; client++)
        given_a_message(client, MIB);
    for (admission_client client = 100; client < 120; client++)
        enter(client, ADMISSION_SIZE_UNKNOWN);
    gate.has_slow_senders = true;
    struct admission_ticket *slow[4];
    for (size_t i = 0; i < 4; i++) {
        slow[i] = admission_gate_next(&gate);
        assert_true(admission_gate_step_aside(&gate, slow[i]));
    }
    assert_null(admission_gate_next(&gate));
    admission_gate_arrive(&gate, slow[0], MIB);
    admission_gate_leave(&gate, slow[1]);
    for (size_t i = 0; i < 2; i++)
        assert_true(admission_gate_step_aside(&gate, admission_gate_next(&gate)));
    assert_null(admission_gate_next(&gate));
}

static void a_slow_client_overtakes_only_with_a_complete_message(void **state) {
    (void)state;
    struct admission_ticket *late = given_a_bulk_writer();
    late->has_arrived_late = true;
    admission_gate_arrive(&gate, late, MIB);
    gate.has_slow_senders = true;
    assert_null(admission_gate_next(&gate));
    struct admission_ticket *complete = enter(OTHER_WRITER, MIB);
    assert_ptr_equal(admission_gate_next(&gate), complete);
}

static void slow_senders_may_exceed_their_class_by_a_quarter_while_memory_is_low(void **state) {
    (void)state;
    admission_note_resident(admission, ADMISSION_PARTS * MIB / 4 * 3 + 1);
    size_t fitting = admission_maximum(admission, ADMISSION_SLOW_REQUESTS) / 4 * 5 / MIB;
    for (admission_client count = 1; count <= fitting + 20; count++) {
        assert_true(admission_gate_step_aside(&gate, enter(count, ADMISSION_SIZE_UNKNOWN)));
        assert_int_equal(admission_has_too_many_slow_senders(admission), count > fitting);
    }
    admission_note_resident(admission, ADMISSION_PARTS * MIB / 4 * 3);
    assert_false(admission_has_too_many_slow_senders(admission));
}

static void slow_senders_that_were_charged_as_small_do_not_stay_in_the_bulk_class(void **state) {
    (void)state;
    given_a_message(WRITER, 100);
    struct admission_ticket *slow = &tickets[ticket_count];
    while (is_admitted(enter(WRITER, ADMISSION_SIZE_UNKNOWN)))
        continue;
    for (; is_admitted(slow); slow++)
        assert_true(admission_gate_step_aside(&gate, slow));
    assert_int_equal(admission_used(admission, ADMISSION_BULK_REQUESTS), 0);
    assert_ptr_equal(admission_gate_next(&gate), slow); /* by now, it is charged as bulk */
    assert_false(admission_gate_step_aside(&gate, slow));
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
            admission_gate_arrive(&gate, ticket, ticket->memory.entry.client < 256 ? 100 : MIB);
        else
            admission_gate_leave(&gate, ticket);
        while (admission_gate_next(&gate) != NULL)
            continue;
        assert_true(admission_used(admission, ADMISSION_BULK_REQUESTS) < 7 * MIB);
        assert_true(!admission_gate_has_waiting(&gate) ||
                    admission_used(admission, ADMISSION_BULK_REQUESTS) >= 5 * MIB);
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
    *part =
        (struct admission_ticket){.memory = {.admission = admission, .entry.client = OTHER_WRITER},
                                  .message_bytes = MIB};
    admission_gate_enter_part(&gate, part, whole);
    admission_gate_leave(&gate, whole);
    assert_false(is_admitted(enter(OTHER_WRITER + 10, ADMISSION_SIZE_UNKNOWN)));
}

static size_t refuse_excess(size_t resident_bytes) {
    size_t count = 0;
    admission_note_resident(admission, resident_bytes);
    for (struct admission_ticket *ticket; (ticket = admission_gate_find_excess(&gate)); count++)
        admission_gate_leave(&gate, ticket);
    return count;
}

static void low_memory_refuses_the_newest_requests_of_the_busiest_client(void **state) {
    (void)state;
    given_a_message(BYSTANDER, MIB);
    struct admission_ticket *oldest = given_a_bulk_writer() + 5;
    while (admission_refusable_count(admission, WRITER) < 299)
        enter(WRITER, ADMISSION_SIZE_UNKNOWN);
    struct admission_ticket *arrived = enter(WRITER, MIB);
    struct admission_ticket *modest = enter(BYSTANDER, ADMISSION_SIZE_UNKNOWN);
    assert_int_equal(refuse_excess(72 * MIB), 0);
    assert_int_equal(refuse_excess(80 * MIB), 300 - 128);
    assert_int_equal(refuse_excess(100 * MIB), 128 - 16);
    assert_int_equal(oldest->place, ADMISSION_WAITING);
    assert_int_equal(arrived->place, ADMISSION_WAITING);
    assert_int_equal(modest->place, ADMISSION_WAITING);
}

static void the_gate_narrows_for_bulk_messages_only_while_memory_is_low(void **state) {
    (void)state;
    admission_note_resident(admission, 73 * MIB);
    assert_true(is_admitted(enter(WRITER, 2 * MIB)));
    struct admission_ticket *next = enter(WRITER, MIB);
    assert_false(is_admitted(next));
    assert_true(is_admitted(enter(BYSTANDER, KIB)));
    admission_note_resident(admission, 72 * MIB);
    assert_ptr_equal(admission_gate_next(&gate), next);
}

static void an_arrived_request_steps_aside_only_into_free_memory_unless_it_is_tiny(void **state) {
    (void)state;
    struct admission_reservation list;
    admission_reservation_init(&list, admission, ADMISSION_LISTS, BYSTANDER);
    admission_resize(&list, 48 * MIB);
    assert_true(admission_gate_step_aside(&gate, enter(WRITER, 2 * MIB)));
    struct admission_ticket *small = enter(WRITER, KIB);
    assert_false(admission_gate_step_aside(&gate, small));
    assert_true(is_admitted(small));
    assert_true(admission_gate_step_aside(&gate, enter(WRITER, 100)));
    admission_release(&list);
    assert_true(admission_gate_step_aside(&gate, small));
    assert_int_equal(admission_used(admission, ADMISSION_SMALL_REQUESTS), 0);
}

/* Fills one gate after the other, and returns how many messages they admit. */
static size_t count_admitted(size_t memory_bytes, size_t gate_count, size_t busy_count,
                             size_t bytes) {
    struct admission *node = admission_new(memory_bytes, NULL);
    static struct admission_gate busy;
    size_t count = 0;
    for (size_t i = 0; i < busy_count; i++) {
        busy = (struct admission_gate){0};
        admission_gate_init(&busy, node, gate_count);
        while (admission_gate_enter(&busy, &(struct admission_ticket){.memory.admission = node,
                                                                      .message_bytes = bytes}))
            count++;
    }
    admission_unref(node);
    return count;
}

static void the_gate_is_narrower_than_the_log_at_every_size(void **state) {
    (void)state;
    for (size_t memory = 64 * MIB; memory <= 65536 * MIB; memory *= 4) {
        for (size_t gates = 1; gates <= 8; gates *= 2) {
            assert_true(count_admitted(memory, gates, gates, MIB) * MIB <= UNAPPLIED_BYTES_MAX);
            assert_true(count_admitted(memory, gates, gates, 1) <= UNAPPLIED_ENTRIES_MAX);
        }
    }
}

static void one_thread_may_use_a_whole_class_and_another_still_gets_its_part(void **state) {
    (void)state;
    assert_int_equal(count_admitted(2048 * MIB, 8, 1, MIB), 24);
    assert_int_equal(count_admitted(2048 * MIB, 8, 2, MIB), 24 + 3);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(small_messages_pass_bulk_data),
        TEST(newcomers_leave_half_of_the_small_class),
        TEST(a_renewal_passes_a_flood_of_small_messages),
        TEST(clients_take_turns),
        TEST(the_gate_narrows_for_bulk_messages_only_while_memory_is_low),
        TEST(an_arrived_request_steps_aside_only_into_free_memory_unless_it_is_tiny),
        TEST(a_late_sender_leaves_the_small_class),
        TEST(a_waiting_ticket_keeps_its_lane_if_others_displace_its_prediction),
        TEST(a_fast_client_overtakes_only_slow_senders_and_leaves_room_for_small_ones),
        TEST(only_a_few_clients_overtake_if_they_turn_out_slow),
        TEST(a_slow_client_overtakes_only_with_a_complete_message),
        TEST(slow_senders_may_exceed_their_class_by_a_quarter_while_memory_is_low),
        TEST(slow_senders_that_were_charged_as_small_do_not_stay_in_the_bulk_class),
        TEST(random_traffic_drains),
        TEST(the_parts_of_bulk_messages_do_not_pass_through_the_small_class),
        TEST(low_memory_refuses_the_newest_requests_of_the_busiest_client),
        TEST(the_gate_is_narrower_than_the_log_at_every_size),
        TEST(one_thread_may_use_a_whole_class_and_another_still_gets_its_part),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
