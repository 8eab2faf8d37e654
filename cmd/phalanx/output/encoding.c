#include "phalanx/output/encoding.h"

#include <sodium.h>

/* ---- To text ------------------------------------------------------------------------------- */

size_t cli_encoded_size(enum cli_encoding encoding, size_t len) {
    switch (encoding) {
    case CLI_RAW: return len;
    case CLI_HEX: return 2 * len;
    case CLI_BASE64: return (len + 2) / 3 * 4;
    }
    CHECK(!"an encoding");
    return 0;
}

void cli_encode(enum cli_encoding encoding, struct bytes bytes, char *ret_text) {
    size_t size = cli_encoded_size(encoding, bytes.len) + 1;
    switch (encoding) {
    case CLI_RAW:
        if (bytes.len > 0)
            memcpy(ret_text, bytes.data, bytes.len);
        ret_text[bytes.len] = '\0';
        return;
    case CLI_HEX: sodium_bin2hex(ret_text, size, bytes.data, bytes.len); return;
    case CLI_BASE64:
        sodium_bin2base64(ret_text, size, bytes.data, bytes.len, sodium_base64_VARIANT_ORIGINAL);
        return;
    }
}

/* ---- From text ----------------------------------------------------------------------------- */

static bool decode_hex(const char *text, size_t len, uint8_t *data, size_t *ret_len) {
    return sodium_hex2bin(data, len / 2, text, len, NULL, ret_len, NULL) == 0;
}

/* Padding may be left out; unused bits must be zero, so that each byte string has one spelling. */
static bool decode_base64(const char *text, size_t len, uint8_t *data, size_t *ret_len) {
    for (size_t i = 0; i < len; i++)
        if ((unsigned char)text[i] > 127) /* libsodium 1.0.18 takes these for digits */
            return false;
    int variant =
        len % 4 == 0 ? sodium_base64_VARIANT_ORIGINAL : sodium_base64_VARIANT_ORIGINAL_NO_PADDING;
    return sodium_base642bin(data, len, text, len, NULL, ret_len, NULL, variant) == 0;
}

/* Decodes the escape after a backslash. Returns the characters consumed, or 0 if invalid. */
static size_t decode_escape(struct bytes text, uint8_t *ret_byte) {
    switch (text.len == 0 ? '\0' : text.data[0]) {
    case 'n': *ret_byte = '\n'; return 1;
    case 't': *ret_byte = '\t'; return 1;
    case '\\':
    case '"': *ret_byte = text.data[0]; return 1;
    case 'x':
        return text.len >= 3 && decode_hex((const char *)text.data + 1, 2, ret_byte, NULL) ? 3 : 0;
    default: return 0;
    }
}

bool cli_unescape(struct bytes text, uint8_t *ret_data, size_t *ret_len) {
    size_t count = 0;
    for (size_t at = 0; at < text.len; count++) {
        ret_data[count] = text.data[at++];
        if (ret_data[count] != '\\')
            continue;
        size_t len = decode_escape(bytes_of(text.data + at, text.len - at), &ret_data[count]);
        if (len == 0)
            return false;
        at += len;
    }
    *ret_len = count;
    return true;
}

bool cli_decode(enum cli_encoding encoding, const char *text, uint8_t *ret_data, size_t *ret_len) {
    switch (encoding) {
    case CLI_RAW:
        *ret_len = strlen(text);
        memcpy(ret_data, text, *ret_len);
        return true;
    case CLI_HEX: return decode_hex(text, strlen(text), ret_data, ret_len);
    case CLI_BASE64: return decode_base64(text, strlen(text), ret_data, ret_len);
    }
    CHECK(!"an encoding");
    return false;
}
