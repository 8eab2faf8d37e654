#include "node/node_key.h"

#include <sodium.h>
#include <sys/random.h>

_Static_assert(NODE_SECRET_BYTES == crypto_sign_SEEDBYTES, "a secret is a seed");
_Static_assert(NODE_KEY_BYTES == crypto_sign_PUBLICKEYBYTES, "a public key fits");
_Static_assert(NODE_SIGNATURE_BYTES == crypto_sign_BYTES, "a signature fits");

static void expand(const struct node_secret *secret, uint8_t key[static crypto_sign_PUBLICKEYBYTES],
                   uint8_t pair[static crypto_sign_SECRETKEYBYTES]) {
    CHECK(crypto_sign_seed_keypair(key, pair, secret->bytes) == 0);
}

enum status node_key_make(struct node_secret *ret_secret, uint64_t *ret_id) {
    struct node_secret secret;
    uint8_t key[NODE_KEY_BYTES];
    uint64_t id = 0;
    if (sodium_init() < 0)
        return STATUS_IO;
    while (id == 0) {
        if (getrandom(secret.bytes, sizeof secret.bytes, 0) != (ssize_t)sizeof secret.bytes)
            return STATUS_IO;
        node_key_public(&secret, key);
        id = node_key_id(key);
    }
    *ret_secret = secret;
    *ret_id = id;
    return STATUS_OK;
}

void node_key_public(const struct node_secret *secret, uint8_t ret_key[static NODE_KEY_BYTES]) {
    uint8_t pair[crypto_sign_SECRETKEYBYTES];
    expand(secret, ret_key, pair);
    sodium_memzero(pair, sizeof pair);
}

uint64_t node_key_id(const uint8_t key[static NODE_KEY_BYTES]) {
    uint8_t digest[crypto_generichash_BYTES];
    uint64_t id = 0;
    CHECK(crypto_generichash(digest, sizeof digest, key, NODE_KEY_BYTES, NULL, 0) == 0);
    for (size_t i = 0; i < sizeof id; i++)
        id |= (uint64_t)digest[i] << (8 * i);
    return id;
}

void node_key_sign(const struct node_secret *secret, struct bytes message,
                   uint8_t ret_signature[static NODE_SIGNATURE_BYTES]) {
    uint8_t key[NODE_KEY_BYTES];
    uint8_t pair[crypto_sign_SECRETKEYBYTES];
    expand(secret, key, pair);
    CHECK(crypto_sign_detached(ret_signature, NULL, message.data, message.len, pair) == 0);
    sodium_memzero(pair, sizeof pair);
}

bool node_key_verify(uint64_t id, const uint8_t key[static NODE_KEY_BYTES], struct bytes message,
                     const uint8_t signature[static NODE_SIGNATURE_BYTES]) {
    return node_key_id(key) == id &&
           crypto_sign_verify_detached(signature, message.data, message.len, key) == 0;
}
