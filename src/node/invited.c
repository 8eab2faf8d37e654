#include "node/invited.h"

struct bytes invited_name(struct bytes user, uint8_t memory[static INVITED_NAME_BYTES]) {
    struct sha256 hash;
    memcpy(memory, INVITED_SETTING, sizeof INVITED_SETTING);
    sha256_init(&hash);
    sha256_add(&hash, user);
    sha256_finish(&hash, memory + INVITED_NAME_BYTES - SHA256_BYTES);
    return bytes_of(memory, INVITED_NAME_BYTES);
}

void invited_put_value(struct wire_writer *w, const struct node_certificate *certificate) {
    wire_put_bytes(w, bytes_of_text(certificate->serial));
    wire_put_bytes(w, bytes_of_text(certificate->issuer));
    wire_put_u64(w, certificate->issued_at_ms);
    wire_put_u64(w, certificate->expires_at_s);
}

/* `ret_text` is zeroed. */
static void get_text(struct wire_reader *r, char *ret_text, size_t capacity) {
    const struct bytes text = wire_get_bytes(r);
    if (text.len > 0)
        memcpy(ret_text, text.data, least(text.len, capacity - 1));
}

struct node_certificate invited_of_value(struct bytes value) {
    struct wire_reader r = wire_reader_of(value);
    struct node_certificate certificate = {0};
    get_text(&r, certificate.serial, sizeof certificate.serial);
    get_text(&r, certificate.issuer, sizeof certificate.issuer);
    certificate.issued_at_ms = wire_get_u64(&r);
    certificate.expires_at_s = wire_get_u64(&r);
    return certificate;
}
