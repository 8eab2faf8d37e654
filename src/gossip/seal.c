#include "gossip/internal.h"
#include "node/shared_key.h"

#include <sodium.h>

/* A sealed packet, in this order:
 *
 *   readable, and authenticated   the version with GOSSIP_SEALED, and the label
 *                                 the nonce
 *   encrypted                     the rest of the datagram
 *                                 the tag */
#define NONCE_BYTES ((size_t)crypto_aead_xchacha20poly1305_ietf_NPUBBYTES)
#define TAG_BYTES ((size_t)crypto_aead_xchacha20poly1305_ietf_ABYTES)

_Static_assert(NONCE_BYTES + TAG_BYTES == GOSSIP_SEAL_BYTES, "a datagram leaves room for its seal");
_Static_assert(crypto_aead_xchacha20poly1305_ietf_KEYBYTES == GOSSIP_KEY_BYTES, "keys fit");

/* ---- Keys ------------------------------------------------------------------------------------ */

static bool add_item(struct gossip_keys *keys, const char *text, size_t len) {
    if (keys->accepts_plaintext || !bytes_equal(bytes_of(text, len), bytes_of_text("none")))
        return keys->count < GOSSIP_KEYS_MAX &&
               shared_key_parse(bytes_of(text, len), keys->keys[keys->count++]);
    keys->accepts_plaintext = true;
    keys->sends_plaintext = keys->count == 0;
    return true;
}

enum status gossip_keys_parse_with_none(const char *text, struct gossip_keys *ret_keys) {
    struct gossip_keys keys = {0};
    if (sodium_init() < 0)
        return STATUS_UNAVAILABLE;
    for (const char *at = text; *text != '\0'; at++) {
        size_t len = strcspn(at, ",");
        if (!add_item(&keys, at, len))
            return STATUS_INVALID;
        at += len;
        if (*at == '\0')
            break;
    }
    if (keys.accepts_plaintext && keys.count == 0)
        return STATUS_INVALID;
    *ret_keys = keys;
    return STATUS_OK;
}

/* ---- Packets --------------------------------------------------------------------------------- */

size_t gossip_seal(const struct gossip_keys *keys, struct bytes datagram,
                   uint8_t packet[static GOSSIP_PACKET_BYTES_MAX]) {
    size_t open = gossip__open_bytes(datagram);
    CHECK(open > 0 && datagram.len <= GOSSIP_DATAGRAM_BYTES_MAX);
    if (keys->count == 0 || keys->sends_plaintext) {
        memcpy(packet, datagram.data, datagram.len);
        return datagram.len;
    }
    uint8_t *nonce = packet + open;
    unsigned long long sealed_bytes = 0;
    memcpy(packet, datagram.data, open);
    packet[0] |= GOSSIP_SEALED;
    randombytes_buf(nonce, NONCE_BYTES);
    int failed =
        crypto_aead_xchacha20poly1305_ietf_encrypt(nonce + NONCE_BYTES, &sealed_bytes,
                                                   datagram.data + open, datagram.len - open,
                                                   packet, open, NULL, nonce, keys->keys[0]);
    CHECK(failed == 0);
    return open + NONCE_BYTES + (size_t)sealed_bytes;
}

static bool open_with(const uint8_t *key, struct bytes packet, size_t open, uint8_t *ret_rest) {
    const uint8_t *nonce = packet.data + open;
    return crypto_aead_xchacha20poly1305_ietf_decrypt(ret_rest, NULL, NULL, nonce + NONCE_BYTES,
                                                      packet.len - open - NONCE_BYTES, packet.data,
                                                      open, nonce, key) == 0;
}

static enum status copy_plain(struct bytes packet, uint8_t *ret_datagram, size_t *ret_len) {
    memcpy(ret_datagram, packet.data, packet.len);
    *ret_len = packet.len;
    return STATUS_OK;
}

enum status gossip_open(const struct gossip_keys *keys, struct bytes packet,
                        uint8_t ret_datagram[static GOSSIP_PACKET_BYTES_MAX], size_t *ret_len) {
    size_t open = gossip__open_bytes(packet);
    if (open == 0 || packet.len > GOSSIP_PACKET_BYTES_MAX)
        return STATUS_INVALID;
    bool is_sealed = packet.data[0] & GOSSIP_SEALED;
    if (!is_sealed && keys->count > 0 && !keys->accepts_plaintext)
        return STATUS_INVALID;
    if (!is_sealed)
        return copy_plain(packet, ret_datagram, ret_len);
    if (packet.len - open < GOSSIP_SEAL_BYTES)
        return STATUS_INVALID;
    for (size_t i = 0; i < keys->count; i++)
        if (open_with(keys->keys[i], packet, open, ret_datagram + open)) {
            memcpy(ret_datagram, packet.data, open);
            ret_datagram[0] &= (uint8_t)~GOSSIP_SEALED;
            *ret_len = packet.len - GOSSIP_SEAL_BYTES;
            return STATUS_OK;
        }
    return STATUS_INVALID;
}

const char *gossip_open_problem(const struct gossip_keys *keys, struct bytes packet) {
    if (gossip__open_bytes(packet) == 0 || (packet.data[0] & ~GOSSIP_SEALED) != GOSSIP_VERSION)
        return NULL;
    if (!(packet.data[0] & GOSSIP_SEALED))
        return "gossips without a key, and this node's CLUSTER_KEY or GOSSIP_KEY does not list "
               "none";
    return keys->count > 0
               ? "gossips with a key that is not in this node's CLUSTER_KEY or GOSSIP_KEY"
               : "gossips with a key, and this node has no CLUSTER_KEY or GOSSIP_KEY";
}

/* ---- Tags ------------------------------------------------------------------------------------ */

static void make_tag(const uint8_t *key, struct bytes message,
                     uint8_t ret_tag[static GOSSIP_TAG_BYTES]) {
    int failed = crypto_generichash(ret_tag, GOSSIP_TAG_BYTES, message.data, message.len, key,
                                    GOSSIP_KEY_BYTES);
    CHECK(failed == 0);
}

void gossip_tag(const struct gossip_keys *keys, struct bytes message,
                uint8_t ret_tag[static GOSSIP_TAG_BYTES]) {
    memset(ret_tag, 0, GOSSIP_TAG_BYTES);
    if (keys->count > 0)
        make_tag(keys->keys[0], message, ret_tag);
}

bool gossip_tag_fits(const struct gossip_keys *keys, struct bytes message,
                     const uint8_t tag[static GOSSIP_TAG_BYTES]) {
    bool does_fit = keys->count == 0 || keys->accepts_plaintext;
    for (size_t i = 0; i < keys->count && !does_fit; i++) {
        uint8_t right[GOSSIP_TAG_BYTES];
        make_tag(keys->keys[i], message, right);
        does_fit = sodium_memcmp(right, tag, sizeof right) == 0;
    }
    return does_fit;
}
