#include "auth/verified.h"

#include "auth/auth.h"
#include "base/check.h"
#include "base/mix.h"

static bool fits(struct bytes text) {
    return text.len >= sizeof(uint64_t) && text.len <= AUTH__VERIFIED_TEXT_BYTES_MAX;
}

/* A text begins with its signature, which is as good as random. */
static struct auth__verified_text *lock_slot(struct auth__verified *verified, struct bytes text) {
    uint64_t start;
    memcpy(&start, text.data, sizeof start);
    CHECK(pthread_mutex_lock(&verified->lock) == 0);
    return &verified->slots[mix_bits(start) % AUTH__VERIFIED_SLOTS];
}

/* The comparison takes constant time, because the slot may hold another user's token. */
size_t auth__verified_find(struct auth__verified *verified, uint64_t key_id, struct bytes text,
                           uint8_t *ret_content) {
    CHECK(key_id != 0);
    if (!fits(text))
        return 0;
    const struct auth__verified_text *slot = lock_slot(verified, text);
    const bool is_found = slot->key_id == key_id &&
                          auth_secrets_are_equal(bytes_of(slot->text, slot->text_len), text);
    const size_t len = is_found ? slot->content_len : 0;
    memcpy(ret_content, slot->content, len);
    CHECK(pthread_mutex_unlock(&verified->lock) == 0);
    return len;
}

void auth__verified_keep(struct auth__verified *verified, uint64_t key_id, struct bytes text,
                         struct bytes content) {
    if (!fits(text))
        return;
    CHECK(key_id != 0 && content.len <= AUTH__VERIFIED_CONTENT_BYTES_MAX);
    struct auth__verified_text *slot = lock_slot(verified, text);
    slot->key_id = key_id;
    slot->text_len = text.len;
    slot->content_len = content.len;
    memcpy(slot->text, text.data, text.len);
    memcpy(slot->content, content.data, content.len);
    CHECK(pthread_mutex_unlock(&verified->lock) == 0);
}
