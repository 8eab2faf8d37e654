#include "rpc/codec/codec_revocation.h"

#include "rpc/codec/codec.h"
#include "rpc/codec/codec_upb.h"

#include "phalanx/v1/cluster.upb.h"

grpc_slice rpc__revocation_encode(const struct revocation *revocation) {
    upb_Arena *arena = upb_Arena_New();
    phalanx_v1_RevokeCertificateRequest *to = phalanx_v1_RevokeCertificateRequest_new(arena);
    size_t size = 0;
    CHECK(to != NULL);
    phalanx_v1_RevokeCertificateRequest_set_user(to, rpc__view_of(revocation->user));
    phalanx_v1_RevokeCertificateRequest_set_serial(to, rpc__view_of(revocation->serial));
    phalanx_v1_RevokeCertificateRequest_set_issued_until_ms(to, revocation->issued_until_ms);
    const char *data = phalanx_v1_RevokeCertificateRequest_serialize(to, arena, &size);
    return rpc__slice_copied(arena, data, size);
}

static const char *take(const phalanx_v1_RevokeCertificateRequest *from, struct wire_writer *w) {
    struct node_certificate c;
    if (!rpc__take_text(phalanx_v1_RevokeCertificateRequest_user(from), c.user, sizeof c.user))
        return "user: at most 480 bytes";
    if (!rpc__take_text(phalanx_v1_RevokeCertificateRequest_serial(from), c.serial,
                        sizeof c.serial) ||
        c.serial[strspn(c.serial, "0123456789ABCDEF")] != '\0' || strlen(c.serial) % 2 != 0)
        return "serial: must be up to 32 pairs of upper-case hexadecimal digits";
    if (c.user[0] == '\0' && c.serial[0] == '\0')
        return "user: must not be empty without a serial number";
    revocation_put(w,
                   &(struct revocation){bytes_of_text(c.user), bytes_of_text(c.serial),
                                        phalanx_v1_RevokeCertificateRequest_issued_until_ms(from)});
    return NULL;
}

const char *rpc__revocation_decode(struct bytes body, struct wire_writer *w) {
    upb_Arena *arena = upb_Arena_New();
    const phalanx_v1_RevokeCertificateRequest *from =
        RPC__PARSE(phalanx_v1_RevokeCertificateRequest, body, arena);
    const char *problem = from ? take(from, w) : "the body is not a RevokeCertificateRequest";
    upb_Arena_Free(arena);
    return problem;
}
