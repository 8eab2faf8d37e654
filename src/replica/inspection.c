/* The reply to an inspection, which a reader thread has run. */
#include "kv/inspect.h"
#include "replica/internal.h"

static void add_ttl(struct replica *r, struct kv_lease_ttl *lease) {
    lease->remaining_s = leases_left_s(&r->leases, lease->id, r->lease_ms);
}

static void add_ttls(struct replica *r, struct kv_inspected *inspected) {
    for (size_t i = 0; i < inspected->lease_count; i++)
        add_ttl(r, &inspected->leases[i].lease);
    for (size_t i = 0; i < inspected->lock_count; i++)
        for (size_t k = 0; k < inspected->locks[i].queue_count; k++)
            add_ttl(r, &inspected->locks[i].queue[k].lease);
}

void replica_reply_inspection(struct replica *r, struct replica_request *request,
                              struct kv_response response) {
    if (response.status == STATUS_CORRUPT) /* another node has a valid copy */
        response = (struct kv_response){.status = STATUS_UNAVAILABLE,
                                        .detail = "this node's state is corrupt"};
    if (response.status == STATUS_OK && replica_leads(r))
        add_ttls(r, response.inspected);
    response.cluster_id = r->config.identity.cluster_id;
    r->ports->reply(r->ports->context, request, &response);
}
