/* The texts whose signatures this node has verified lately, each with its decoded content.
 *
 * A client sends the same token with every call, and to decode and verify it would take a fifth of
 * a get. The table only spares that work: it says nothing about a token's lifetime or rights. */
#ifndef PHALANX_AUTH_VERIFIED_H
#define PHALANX_AUTH_VERIFIED_H

#include "base/bytes.h"

#include <pthread.h>

/* The token of a user whose name has up to 87 bytes. A longer text is verified at each use. */
constexpr size_t AUTH__VERIFIED_TEXT_BYTES_MAX = 192;
constexpr size_t AUTH__VERIFIED_CONTENT_BYTES_MAX = AUTH__VERIFIED_TEXT_BYTES_MAX * 3 / 4;

/* Each text has one slot, which the next text for that slot takes over. */
constexpr size_t AUTH__VERIFIED_SLOTS = 512;

struct auth__verified_text {
    uint64_t key_id; /* of the key that has signed it; 0: the slot is empty */
    size_t text_len;
    size_t content_len;
    uint8_t text[AUTH__VERIFIED_TEXT_BYTES_MAX];
    uint8_t content[AUTH__VERIFIED_CONTENT_BYTES_MAX];
};

/* Starts as all zeros, with an initialized lock. Any thread may use it. */
struct auth__verified {
    pthread_mutex_t lock;
    struct auth__verified_text slots[AUTH__VERIFIED_SLOTS];
};

/* Copies the content of `text` if it was verified with this key. Returns its length, or 0. */
[[nodiscard]] size_t auth__verified_find(struct auth__verified *verified, uint64_t key_id,
                                         struct bytes text, uint8_t *ret_content);

void auth__verified_keep(struct auth__verified *verified, uint64_t key_id, struct bytes text,
                         struct bytes content);

#endif
