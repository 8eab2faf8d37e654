#include "node/shared_key.h"

#include <sodium.h>

bool shared_key_parse(struct bytes text, uint8_t ret_key[static SHARED_KEY_BYTES]) {
    const char *digits = (const char *)text.data;
    size_t len = 0;
    int result = text.len == 2 * SHARED_KEY_BYTES
                     ? sodium_hex2bin(ret_key, SHARED_KEY_BYTES, digits, text.len, NULL, &len, NULL)
                     : sodium_base642bin(ret_key, SHARED_KEY_BYTES, digits, text.len, NULL, &len,
                                         NULL, sodium_base64_VARIANT_ORIGINAL);
    return result == 0 && len == SHARED_KEY_BYTES;
}
