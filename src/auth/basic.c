/* The header of HTTP by which browsers send a name and a password. */
#include "auth/auth.h"

#include <sodium.h>
#include <string.h>
#include <strings.h>

#define BASIC "Basic "

/* Longer ones belong to nobody. */
#define TEXT_BYTES_MAX (KEY_BYTES_MAX + 1 + AUTH_PASSWORD_BYTES_MAX)

enum status auth_basic_read(const char *header, struct auth_login *ret_login,
                            struct auth_password *ret_password) {
    char text[TEXT_BYTES_MAX];
    size_t len = 0;
    if (strncasecmp(header, BASIC, strlen(BASIC)) != 0 ||
        sodium_base642bin((uint8_t *)text, sizeof text, header + strlen(BASIC),
                          strlen(header + strlen(BASIC)), NULL, &len, NULL,
                          sodium_base64_VARIANT_ORIGINAL) != 0)
        return STATUS_INVALID;
    const char *colon = memchr(text, ':', len);
    size_t user_len = colon ? (size_t)(colon - text) : len;
    bool is_valid = colon && user_len <= sizeof ret_login->user &&
                    auth_password_set(ret_password, bytes_of(colon + 1, len - user_len - 1));
    if (is_valid) {
        memcpy(ret_login->user, text, user_len);
        ret_login->caller = (struct kv_caller){.user = bytes_of(ret_login->user, user_len)};
    }
    explicit_bzero(text, sizeof text);
    return is_valid ? STATUS_OK : STATUS_INVALID;
}

bool auth_password_set_encoded_hash(const struct auth *auth, struct auth_password *password,
                                    struct bytes base64) {
    uint8_t hash[AUTH_HASH_BYTES_MAX];
    size_t len = 0;
    return sodium_base642bin(hash, sizeof hash, (const char *)base64.data, base64.len, NULL, &len,
                             NULL, sodium_base64_VARIANT_ORIGINAL) == 0 &&
           auth_password_set_hash(auth, password, bytes_of(hash, len));
}
