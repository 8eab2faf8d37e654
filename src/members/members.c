#include "members/internal.h"

#include <stdlib.h>

enum status members_new(const struct members_config *config, struct members **ret_members) {
    struct members *m = calloc(1, sizeof *m);
    if (!m)
        return STATUS_NO_MEMORY;
    m->config = *config;
    m->own_id = config->identity->id;
    STAILQ_INIT(&m->deferred);
    placement_init(&m->placer.placement, &config->placement);
    enum status status = members__runner_init(m);
    if (status == STATUS_OK)
        *ret_members = m;
    else
        free(m);
    return status;
}

void members_free(struct members *m) {
    free(m);
}

void members_follow(struct members *m, struct replica *replica) {
    m->replica = replica;
}

void members_set_auth(struct members *m, bool is_enabled) {
    m->is_guarded = is_enabled && !m->config.knows_nodes;
}

void members_change_done(void *members, struct replica_change *change) {
    struct members *m = members;
    if (change == &m->runner.change)
        members__runner_change_done(&m->runner);
    else if (change == &m->placer.change)
        members__placer_change_done(&m->placer);
    else
        members__request_done(change);
    members__requests_resume(m);
}
