#include "phalanx/keys/txn_words.h"

#include <openssl/asn1.h>

#include <errno.h>
#include <stdlib.h>

static void advance(struct bytes *text, size_t len) {
    *text = bytes_of(text->data + len, text->len - len);
}

static bool is_blank(uint8_t c) {
    return c == ' ' || c == '\t' || c == '\r';
}

int cli_words_peek(struct cli_words *words) {
    while (words->line.len > 0 && is_blank(words->line.data[0]))
        advance(&words->line, 1);
    return words->line.len > 0 ? words->line.data[0] : -1;
}

bool cli_words_skip(struct cli_words *words, const char *text) {
    size_t len = strlen(text);
    if (cli_words_peek(words) < 0 || words->line.len < len ||
        memcmp(words->line.data, text, len) != 0)
        return false;
    advance(&words->line, len);
    return true;
}

struct bytes cli_words_take_plain(struct cli_words *words, const char *stops) {
    struct bytes *line = &words->line;
    const uint8_t *start = line->data;
    while (line->len > 0 && !is_blank(line->data[0]) && !strchr(stops, line->data[0]))
        advance(line, 1);
    return bytes_of(start, (size_t)(line->data - start));
}

/* ---- Quotes -------------------------------------------------------------------------------- */

static bool take_digits(struct bytes *text, size_t count, int base, uint32_t *ret_number) {
    char digits[9] = "";
    memcpy(digits, text->data, least(count, text->len));
    if (strspn(digits, base == 8 ? "01234567" : "0123456789abcdefABCDEF") != count)
        return false;
    *ret_number = (uint32_t)strtoul(digits, NULL, base);
    advance(text, count);
    return true;
}

/* Encodes `code` as UTF-8. Returns the length, or 0 if the code point is invalid. */
static size_t put_utf8(uint32_t code, uint8_t *to) {
    int len = UTF8_putc(to, 4, code);
    return len > 0 ? (size_t)len : 0;
}

/* Decodes the escape after a backslash. Returns the number of bytes written, or 0 if invalid. */
static size_t take_escape(struct bytes *text, uint8_t *to) {
    static const char letters[] = "abfnrtv\\\"";
    static const uint8_t meanings[] = "\a\b\f\n\r\t\v\\\"";
    uint32_t code = 0;
    if (take_digits(text, 3, 8, &code)) {
        *to = (uint8_t)code;
        return code <= UINT8_MAX;
    }
    uint8_t letter = text->data[0];
    const char *simple = memchr(letters, letter, sizeof letters - 1);
    advance(text, 1);
    if (letter == 'u' || letter == 'U')
        return take_digits(text, letter == 'u' ? 4 : 8, 16, &code) ? put_utf8(code, to) : 0;
    if (!simple && (letter != 'x' || !take_digits(text, 2, 16, &code)))
        return 0;
    *to = simple ? meanings[simple - letters] : (uint8_t)code;
    return 1;
}

static const char *take_quoted(struct bytes *line, uint8_t *to, size_t *ret_len) {
    uint8_t quote = line->data[0];
    size_t len = 0;
    advance(line, 1);
    while (line->len > 0 && line->data[0] != quote) {
        to[len] = line->data[0];
        advance(line, 1);
        bool is_escape = quote == '"' && to[len] == '\\' && line->len > 0;
        size_t added = is_escape ? take_escape(line, to + len) : 1;
        if (added == 0)
            return "a backslash must begin an escape such as \\\\, \\\", \\n, \\t or \\xHH";
        len += added;
    }
    if (line->len == 0)
        return "a quote is not closed";
    advance(line, 1);
    *ret_len = len;
    return NULL;
}

/* ---- Words --------------------------------------------------------------------------------- */

const char *cli_words_take(struct cli_words *words, const char *stops, enum cli_encoding encoding,
                           struct bytes *ret_word) {
    uint8_t *data = words->free_memory;
    size_t len = 0;
    int first = cli_words_peek(words);
    if (first < 0)
        return "an argument is missing";
    if (cli_words_skip(words, "“") || cli_words_skip(words, "‘"))
        return "a word begins with a typographic quote: use \" or '";
    if (first == '"' || first == '\'') {
        const char *wrong = take_quoted(&words->line, data, &len);
        if (wrong)
            return wrong;
        if (cli_words_take_plain(words, stops).len > 0)
            return "a space must follow the closing quote";
    } else {
        struct bytes text = cli_words_take_plain(words, stops);
        len = text.len;
        memcpy(data, text.data, len);
    }
    data[len] = '\0';
    words->free_memory += len + 1;
    if (encoding != CLI_RAW && !cli_decode(encoding, (const char *)data, data, &len))
        return encoding == CLI_HEX ? "not valid hexadecimal" : "not valid base64";
    *ret_word = bytes_of(data, len);
    return NULL;
}

const char *cli_words_take_number(struct cli_words *words, int base, int64_t *ret_number) {
    struct bytes word;
    const char *wrong = cli_words_take(words, "", CLI_RAW, &word);
    if (wrong)
        return wrong;
    char *end = NULL;
    errno = 0;
    *ret_number = strtoll((const char *)word.data, &end, base); /* the word is NUL-terminated */
    bool is_number = word.len > 0 && errno == 0 && end == (const char *)word.data + word.len;
    return is_number ? NULL
                     : "only a value is compared with a string; all other targets need a number";
}
