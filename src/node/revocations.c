#include "node/revocations.h"

void revocation_put(struct wire_writer *w, const struct revocation *revocation) {
    wire_put_bytes(w, revocation->user);
    wire_put_bytes(w, revocation->serial);
    wire_put_varint(w, revocation->issued_until_ms);
}

struct revocation revocation_get(struct wire_reader *r) {
    struct revocation revocation = {.user = wire_get_bytes(r)};
    revocation.serial = wire_get_bytes(r);
    revocation.issued_until_ms = wire_get_varint(r);
    return revocation;
}

void revocations_add(struct bytes list, struct revocation added, struct wire_writer *w) {
    for (struct wire_reader r = wire_reader_of(list); r.len > 0 && !r.has_failed;) {
        struct revocation old = revocation_get(&r);
        if (!bytes_equal(old.user, added.user) || !bytes_equal(old.serial, added.serial))
            revocation_put(w, &old);
        else if (old.issued_until_ms > added.issued_until_ms)
            added = old;
    }
    revocation_put(w, &added);
}

bool revocation_covers(const struct revocation *revocation,
                       const struct node_certificate *certificate) {
    if (!bytes_equal(revocation->user, bytes_of_text(certificate->user)))
        return false;
    return revocation->serial.len > 0
               ? bytes_equal(revocation->serial, bytes_of_text(certificate->serial))
               : certificate->issued_at_ms <= revocation->issued_until_ms;
}

bool revocations_cover(struct bytes list, const struct node_certificate *certificate) {
    for (struct wire_reader r = wire_reader_of(list); r.len > 0 && !r.has_failed;) {
        const struct revocation revocation = revocation_get(&r);
        if (revocation_covers(&revocation, certificate))
            return true;
    }
    return false;
}
