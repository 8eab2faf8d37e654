#include "server/space_alarms.h"

#include "server/internal.h"

static bool is_listed(const struct kv_response *response, uint64_t member) {
    for (size_t i = 0; i < response->alarm_count; i++)
        if (response->alarms[i].kind == KV_ALARM_NOSPACE && response->alarms[i].member == member)
            return true;
    return false;
}

static void add(struct kv_response *response, struct kv_alarm *memory, uint64_t member) {
    if (!is_listed(response, member))
        memory[response->alarm_count++] =
            (struct kv_alarm){.member = member, .kind = KV_ALARM_NOSPACE};
}

/* etcdctl calls an endpoint unhealthy if it lists any alarm. So another member is listed only while
 * puts fail: one full follower must not take all members out of service. */
void space_alarms_add(const struct server *s, const struct kv_request *request,
                      struct kv_response *response,
                      struct kv_alarm memory[static SPACE_ALARMS_MAX]) {
    const struct node_report *report = &s->reporter.report;
    if (response->status != STATUS_OK || request->alarm.kind == KV_ALARM_CORRUPT)
        return;
    for (size_t i = 0; i < response->alarm_count; i++)
        memory[i] = response->alarms[i];
    response->alarms = memory;
    if (s->status.disk_is_full)
        add(response, memory, s->status.member_id);
    for (size_t i = 1; i < report->member_count && s->is_cluster_full; i++) {
        const struct node_member *member = &report->members[i];
        if (member->is_connected && member->digest.disk_is_full)
            add(response, memory, member->member_id ? member->member_id : member->identity);
    }
}
