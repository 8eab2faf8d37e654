/* RevokeCertificateRequest. */
#include "rpc/codec/codec_cluster.h"

#include "rpc/codec/codec_map.h"

#include "phalanx/v1/cluster.upb.h"

grpc_slice rpc__revocation_encode(const struct revocation *revocation) {
    struct rpc__map m;
    phalanx_v1_RevokeCertificateRequest *message = RPC__MAP_NEW(&m, RevokeCertificateRequest);
    RPC__SET(RevokeCertificateRequest, user, rpc__view_of(revocation->user));
    RPC__SET(RevokeCertificateRequest, serial, rpc__view_of(revocation->serial));
    RPC__SET(RevokeCertificateRequest, issued_until_ms, revocation->issued_until_ms);
    return rpc__map_encode(&m);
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
    struct rpc__map m;
    const char *problem = take(RPC__MAP_PARSE(&m, RevokeCertificateRequest, body), w);
    return rpc__map_finish(&m) != NULL ? m.problem : problem;
}
