#include "kv/alarm.h"

static bool is_put(const struct kv_request *request) {
    return request->operation == KV_PUT || request->operation == KV_LEASE_GRANT ||
           (request->operation == KV_TXN && !request->is_freeing);
}

/* Leases end nevertheless, and the leader's own work goes on. */
static bool is_change(const struct kv_request *request) {
    return is_put(request) || request->operation == KV_DELETE || request->operation == KV_TXN ||
           request->operation == KV_COMPACT;
}

bool kv__alarm_refuses(const struct kv_machine *m, const struct kv_request *request,
                       struct kv_response *response) {
    uint32_t alarms = m->meta.alarms;
    if (alarms == 0)
        return false;
    *response = (struct kv_response){.status = STATUS_OK};
    if ((alarms & KV_ALARM_BIT(KV_ALARM_CORRUPT)) && is_change(request)) {
        response->status = STATUS_CORRUPT;
        response->detail = "the CORRUPT alarm is active";
    } else if ((alarms & KV_ALARM_BIT(KV_ALARM_NOSPACE)) && is_put(request)) {
        response->status = STATUS_DISK_FULL;
        response->detail = "the NOSPACE alarm is active";
    }
    response->is_not_applied = response->status != STATUS_OK;
    return response->is_not_applied;
}

/* ---- Records ------------------------------------------------------------------------------- */

static struct kv_internal_key key_of(const struct kv_alarm *alarm) {
    struct kv_internal_key key = kv__number_key(KV_TABLE_ALARM, alarm->member);
    key.data[key.len++] = (uint8_t)alarm->kind;
    return key;
}

static struct kv_alarm alarm_of(struct bytes key) {
    return (struct kv_alarm){.member = kv__key_number(key),
                             .kind = (enum kv_alarm_kind)key.data[key.len - 1]};
}

/* Alarms of one kind, or with KV_ALARM_ANY of all, by member. There are few. */
static enum status collect(struct kv_machine *m, enum kv_alarm_kind kind,
                           const struct kv_alarm **ret_alarms, size_t *ret_count) {
    const struct kv_alarm first = {0};
    struct kv_internal_key from = key_of(&first);
    struct kv_alarm *alarms = arena_take(&m->results, KV_ALARMS_MAX * sizeof *alarms);
    struct kv_cursor cursor;
    size_t count = 0;
    if (!alarms)
        return STATUS_NO_MEMORY;
    enum status status = kv__cursor_seek(&cursor, &m->view, kv__internal_key(&from));
    while (status == STATUS_OK && cursor.key.data[0] == KV_TABLE_ALARM && count < KV_ALARMS_MAX) {
        alarms[count] = alarm_of(cursor.key);
        count += kind == KV_ALARM_ANY || alarms[count].kind == kind;
        status = kv__cursor_next(&cursor);
    }
    *ret_alarms = alarms;
    *ret_count = count;
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

/* ---- Commands and reads -------------------------------------------------------------------- */

static enum status put_alarm(struct kv_machine *m, struct bytes key, const struct kv_alarm *alarm) {
    const struct kv_alarm *all;
    size_t count;
    enum status status = collect(m, KV_ALARM_ANY, &all, &count);
    if (status != STATUS_OK || count == KV_ALARMS_MAX)
        return status;
    m->meta.alarms |= KV_ALARM_BIT(alarm->kind);
    return kv__machine_put(m, key, (struct bytes){0}, (struct bytes){0}, (struct bytes){0});
}

static enum status remove_alarm(struct kv_machine *m, struct bytes key, struct bytes record,
                                const struct kv_alarm *alarm) {
    const struct kv_alarm *others;
    size_t count = 0;
    enum status status = kv__machine_remove(m, key, record);
    if (status == STATUS_OK)
        status = collect(m, alarm->kind, &others, &count);
    if (status == STATUS_OK && count == 0)
        m->meta.alarms &= ~KV_ALARM_BIT(alarm->kind);
    return status;
}

/* The response has the alarm that was raised or lifted, if there is one. */
enum status kv__alarm_set(struct kv_machine *m, const struct kv_request *request,
                          struct kv_response *response) {
    struct kv_internal_key key = key_of(&request->alarm);
    struct bytes record;
    enum status status = kv__view_get(&m->view, kv__internal_key(&key), &record);
    bool is_raised = status == STATUS_OK;
    if (status != STATUS_OK && status != STATUS_NOT_FOUND)
        return status;
    if (request->alarm.kind == KV_ALARM_ANY || (!is_raised && !request->raises_alarm))
        return STATUS_OK;
    struct kv_alarm *alarm = arena_take(&m->results, sizeof *alarm);
    if (!alarm)
        return STATUS_NO_MEMORY;
    *alarm = request->alarm;
    response->alarms = alarm;
    response->alarm_count = 1;
    if (is_raised == request->raises_alarm)
        return STATUS_OK;
    return is_raised ? remove_alarm(m, kv__internal_key(&key), record, alarm)
                     : put_alarm(m, kv__internal_key(&key), alarm);
}

enum status kv__alarm_list(struct kv_machine *m, const struct kv_request *request,
                           struct kv_response *response) {
    return collect(m, request->alarm.kind, &response->alarms, &response->alarm_count);
}
