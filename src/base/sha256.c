#include "base/sha256.h"

#include <sodium.h>

_Static_assert(sizeof(crypto_hash_sha256_state) <= sizeof(struct sha256),
               "the library's state fits");
_Static_assert(_Alignof(crypto_hash_sha256_state) <= _Alignof(struct sha256), "and lies well");

static crypto_hash_sha256_state *state_of(struct sha256 *hash) {
    return (crypto_hash_sha256_state *)(void *)hash->state;
}

void sha256_init(struct sha256 *hash) {
    (void)crypto_hash_sha256_init(state_of(hash)); /* these three always return 0 */
}

void sha256_add(struct sha256 *hash, struct bytes bytes) {
    (void)crypto_hash_sha256_update(state_of(hash), bytes.data, bytes.len);
}

void sha256_finish(struct sha256 *hash, uint8_t ret_digest[static SHA256_BYTES]) {
    (void)crypto_hash_sha256_final(state_of(hash), ret_digest);
}
