/* Bytes as text: hexadecimal, base64, escapes. */
#ifndef PHALANX_CLI_ENCODING_H
#define PHALANX_CLI_ENCODING_H

#include "base/bytes.h"
#include "base/check.h"

#include <stdbool.h>
#include <stddef.h>

enum cli_encoding { CLI_RAW, CLI_HEX, CLI_BASE64 };

/* Bytes of text that `len` bytes become, without a final zero. */
size_t cli_encoded_size(enum cli_encoding encoding, size_t len);
/* Writes that many, and a final zero. */
void cli_encode(enum cli_encoding encoding, struct bytes bytes, char *ret_text);

/* The bytes that a text stands for; at most as many as the text has. False: it is not written in
 * this encoding. */
MUST_USE bool cli_decode(enum cli_encoding encoding, const char *text, uint8_t *ret_data,
                         size_t *ret_len);

/* The bytes that cli_print_escaped() has written as `text`, and \" for a quote; at most as many as
 * the text has, and `ret_data` may be where it is. False: a backslash begins nothing of these. */
MUST_USE bool cli_unescape(struct bytes text, uint8_t *ret_data, size_t *ret_len);

#endif
