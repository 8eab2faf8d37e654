#include "base/sentence.h"

#include "base/check.h"
#include "base/text.h"

#include <stdio.h>
#include <string.h>

#define ELLIPSIS "..."

/* What remains of a long word. Host names differ in their first label, and other names at their
 * end. Two such words leave space for a sentence in 256 bytes. */
#define HEAD_BYTES ((size_t)32)
#define TAIL_BYTES ((size_t)12)

/* A command in backquotes counts as one word. */
static size_t word_length(const char *word) {
    size_t len = 0;
    for (; word[len] != '\0' && word[len] != ' '; len++) {
        const char *closing = word[len] == '`' ? strchr(word + len + 1, '`') : NULL;
        if (closing)
            len = (size_t)(closing - word);
    }
    return len;
}

/* The start of the UTF-8 character that contains this offset. */
static size_t character_start(const char *text, size_t offset) {
    while (offset > 0 && ((unsigned char)text[offset] & 0xc0U) == 0x80U)
        offset--;
    return offset;
}

static void put_abbreviated(struct text_writer *w, const char *word, size_t len) {
    if (len <= HEAD_BYTES + strlen(ELLIPSIS) + TAIL_BYTES || memchr(word, '`', len)) {
        text_put_bytes(w, bytes_of(word, len));
        return;
    }
    size_t tail = character_start(word, len - TAIL_BYTES);
    text_put_bytes(w, bytes_of(word, character_start(word, HEAD_BYTES)));
    text_put(w, ELLIPSIS);
    text_put_bytes(w, bytes_of(word + tail, len - tail));
}

static void abbreviate(const char *text, char ret_text[static SENTENCE_BYTES_MAX]) {
    struct text_writer w = text_writer_of(ret_text, SENTENCE_BYTES_MAX - 1);
    while (*text != '\0') {
        size_t len = *text == ' ' ? 1 : word_length(text);
        put_abbreviated(&w, text, len);
        text += len;
    }
    ret_text[w.len] = '\0';
}

/* The offset of the last space up to `limit` that follows one of `marks`, or any word if `marks` is
 * NULL. Returns 0 if there is none. */
static size_t last_break(const char *text, size_t limit, const char *marks) {
    size_t found = 0;
    size_t at = word_length(text);
    while (at <= limit && text[at] == ' ') {
        if (at > 0 && (!marks || strchr(marks, text[at - 1])))
            found = at;
        at += 1 + word_length(text + at + 1);
    }
    return found;
}

static void omit_end(const char *text, char *ret_text, size_t size) {
    size_t end = last_break(text, size, ";.");
    if (end == 0)
        end = last_break(text, size, ":");
    if (end > 0) {
        (void)snprintf(ret_text, size, "%.*s", (int)end - 1, text);
        return;
    }
    end = last_break(text, size - sizeof ELLIPSIS, NULL);
    (void)snprintf(ret_text, size, "%.*s" ELLIPSIS, (int)end, text);
}

void sentence_fit(const char *text, char *ret_text, size_t size) {
    char abbreviated[SENTENCE_BYTES_MAX];
    CHECK(size >= 8);
    if (strlen(text) >= size) {
        abbreviate(text, abbreviated);
        text = abbreviated;
    }
    if (strlen(text) >= size)
        omit_end(text, ret_text, size);
    else
        memcpy(ret_text, text, strlen(text) + 1);
}
