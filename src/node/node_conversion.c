#include "node/node_conversion.h"

unsigned node_conversion_roles(const struct node_conversion *conversion, uint64_t member_id) {
    for (size_t i = 0; i < conversion->count; i++)
        if (conversion->members[i].id == member_id)
            return conversion->members[i].roles;
    return 0;
}

void node_conversion_set(struct node_conversion *c, uint64_t member_id, unsigned roles) {
    for (size_t i = 0; i < c->count; i++)
        if (c->members[i].id == member_id)
            c->members[i] = c->members[--c->count];
    if (roles != 0 && c->count < sizeof c->members / sizeof *c->members)
        c->members[c->count++] = (struct node_etcd_member){member_id, roles};
}

size_t node_conversion_count(const struct node_conversion *conversion, enum node_etcd_role role) {
    size_t count = 0;
    for (size_t i = 0; i < conversion->count; i++)
        count += (conversion->members[i].roles & role) != 0;
    return count;
}

void node_conversion_put(struct wire_writer *w, const struct node_conversion *conversion) {
    wire_put_u64(w, conversion->commit_term);
    wire_put_u64(w, conversion->commit_index);
    wire_put_u8(w, (uint8_t)conversion->count);
    for (size_t i = 0; i < conversion->count; i++) {
        wire_put_u64(w, conversion->members[i].id);
        wire_put_u8(w, (uint8_t)conversion->members[i].roles);
    }
}

struct node_conversion node_conversion_get(struct wire_reader *r) {
    struct node_conversion c = {.commit_term = wire_get_u64(r)};
    c.commit_index = wire_get_u64(r);
    for (size_t left = least(wire_get_u8(r), MEMBERS_MAX); left > 0; left--) {
        uint64_t id = wire_get_u64(r);
        node_conversion_set(&c, id, wire_get_u8(r));
    }
    return r->has_failed ? (struct node_conversion){0} : c;
}
