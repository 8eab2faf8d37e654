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

static void omit_end(const char *text, char *ret_text, size_t size) {
    size_t clause_end = 0;
    size_t word_end = 0;
    for (size_t at = word_length(text); at <= size && text[at] == ' ';
         at += 1 + word_length(text + at + 1)) {
        if (at > 0 && strchr(";.", text[at - 1]))
            clause_end = at - 1;
        else if (at < size && text[at + 1] == '(')
            clause_end = at;
        if (at + sizeof ELLIPSIS <= size)
            word_end = at;
    }
    if (clause_end >= size * 2 / 3)
        (void)snprintf(ret_text, size, "%.*s", (int)clause_end, text);
    else
        (void)snprintf(ret_text, size, "%.*s" ELLIPSIS, (int)word_end, text);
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
