/* Two bugs for the validators to catch, and one for test/planted/divergence.py. The linker puts
 * these functions between the server's own (--wrap), and PHALANX_PLANT chooses one. */
#include "base/plant.h"
#include "kv/change.h"

#define ONE_IN 20
#define LAST_REVISION 200 /* watchers still get the last event, which the test waits for */

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names */
__typeof__(kv__change_put) __real_kv__change_put, __wrap_kv__change_put;
__typeof__(kv_machine_history) __real_kv_machine_history, __wrap_kv_machine_history;

/* With lose_write, all members acknowledge the same puts without storing them, so their hashes
 * still agree. */
enum status __wrap_kv__change_put(struct kv_machine *m, struct kv_changes *changes,
                                  const struct kv_put *put) {
    if (PLANTED(lose_write) && kv__crc32c(0, put->value) % ONE_IN == 0)
        return STATUS_OK;
    struct kv_put applied = *put;
    if (PLANTED(misapply_put) && bytes_equal(put->value, bytes_of_text("port=5432")))
        applied.value = bytes_of_text("port=5433");
    return __real_kv__change_put(m, changes, &applied);
}

enum status __wrap_kv_machine_history(struct kv_machine *m, int64_t from, size_t bytes_max,
                                      bool wants_previous, const struct kv_event **ret_events,
                                      size_t *ret_count, int64_t *ret_next) {
    enum status status = __real_kv_machine_history(m, from, bytes_max, wants_previous, ret_events,
                                                   ret_count, ret_next);
    if (PLANTED(lose_event) && status == STATUS_OK && *ret_count > 0 && from % ONE_IN == 0 &&
        from < LAST_REVISION) {
        ++*ret_events;
        --*ret_count;
    }
    return status;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
