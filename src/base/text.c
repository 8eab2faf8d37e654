#include "base/text.h"

#include <inttypes.h>

/* The longest that one character of a source can become: \\xHH or \u00HH. */
#define PIECE_BYTES_MAX 8

void text_put_bytes(struct text_writer *w, struct bytes bytes) {
    if (w->out) {
        fwrite(bytes.data, 1, bytes.len, w->out);
        return;
    }
    if (w->is_cut || w->capacity - w->len < bytes.len) {
        w->is_cut = true;
        return;
    }
    if (bytes.len > 0)
        memcpy(w->data + w->len, bytes.data, bytes.len);
    w->len += bytes.len;
}

void text_put(struct text_writer *w, const char *text) {
    text_put_bytes(w, bytes_of_text(text));
}

void text_put_u64(struct text_writer *w, uint64_t value) {
    char digits[24];
    snprintf(digits, sizeof digits, "%" PRIu64, value);
    text_put(w, digits);
}

void text_put_i64(struct text_writer *w, int64_t value) {
    char digits[24];
    snprintf(digits, sizeof digits, "%" PRId64, value);
    text_put(w, digits);
}

void text_put_thousandths(struct text_writer *w, uint64_t value) {
    char digits[32];
    snprintf(digits, sizeof digits, "%" PRIu64 ".%03u", value / 1000, (unsigned)(value % 1000));
    text_put(w, digits);
}

void text_put_hex(struct text_writer *w, uint64_t value) {
    char digits[24];
    snprintf(digits, sizeof digits, "%016" PRIx64, value);
    text_put(w, digits);
}

void text_put_bool(struct text_writer *w, bool value) {
    text_put(w, value ? "true" : "false");
}

const char *text_print_duration(char text[TEXT_DURATION_BYTES], uint64_t ms) {
    static const struct {
        uint64_t seconds;
        const char *name;
    } units[] = {{1, "s"}, {60, "min"}, {3600, "h"}, {86400, "days"}};
    uint64_t s = ms / 1000 + (ms % 1000 > 0);
    size_t unit = 0;
    while (unit < 3 && s >= 100 * units[unit].seconds)
        unit++;
    uint64_t count = (s + units[unit].seconds / 2) / units[unit].seconds;
    snprintf(text, TEXT_DURATION_BYTES, "%" PRIu64 " %s", count, units[unit].name);
    return text;
}

const char *text_print_latency(char text[TEXT_DURATION_BYTES], uint64_t us) {
    uint64_t tenths = us / 100000;
    if (us < 1000000)
        snprintf(text, TEXT_DURATION_BYTES, "%" PRIu64 " ms", us / 1000);
    else if (tenths < 1000)
        snprintf(text, TEXT_DURATION_BYTES, "%" PRIu64 ".%" PRIu64 " s", tenths / 10, tenths % 10);
    else
        text_print_duration(text, us / 1000);
    return text;
}

const char *text_print_size(char text[TEXT_SIZE_BYTES], uint64_t bytes) {
    static const char *const units[] = {"B", "kB", "MB", "GB", "TB"};
    size_t unit = 0;
    uint64_t rest = 0;
    for (; bytes >= 1000 && unit < 4; unit++) {
        rest = bytes % 1000;
        bytes /= 1000;
    }
    if (unit < 2)
        snprintf(text, TEXT_SIZE_BYTES, "%" PRIu64 " %s", bytes, units[unit]);
    else
        snprintf(text, TEXT_SIZE_BYTES, "%" PRIu64 ".%" PRIu64 " %s", bytes, rest / 100,
                 units[unit]);
    return text;
}

static bool is_continuation(uint8_t byte) {
    return (byte & 0xc0) == 0x80;
}

/* The second byte carries the rules: no overlong forms, no surrogates, nothing above U+10FFFF. */
static bool second_byte_is_valid(uint8_t first, uint8_t second) {
    if (first == 0xe0)
        return second >= 0xa0 && second <= 0xbf;
    if (first == 0xed)
        return second >= 0x80 && second <= 0x9f;
    if (first == 0xf0)
        return second >= 0x90 && second <= 0xbf;
    if (first == 0xf4)
        return second >= 0x80 && second <= 0x8f;
    return is_continuation(second);
}

static size_t utf8_length_by_first(uint8_t first) {
    if (first < 0x80)
        return 1;
    if (first >= 0xc2 && first <= 0xdf)
        return 2;
    if (first >= 0xe0 && first <= 0xef)
        return 3;
    if (first >= 0xf0 && first <= 0xf4)
        return 4;
    return 0;
}

size_t text_utf8_length(struct bytes source) {
    if (source.len == 0)
        return 0;
    size_t length = utf8_length_by_first(source.data[0]);
    if (length > source.len)
        return 0;
    if (length >= 2 && !second_byte_is_valid(source.data[0], source.data[1]))
        return 0;
    for (size_t i = 2; i < length; i++)
        if (!is_continuation(source.data[i]))
            return 0;
    return length;
}

bool text_is_utf8(struct bytes source) {
    while (source.len > 0) {
        size_t length = source.data[0] < 0x80 ? 1 : text_utf8_length(source);
        if (length == 0)
            return false;
        source = bytes_of(source.data + length, source.len - length);
    }
    return true;
}

/* The C1 controls, U+0080 to U+009F, steer terminals as the C0 ones do. */
static bool is_control(const uint8_t *at, size_t length) {
    if (length == 1)
        return at[0] < 0x20 || at[0] == 0x7f;
    return length == 2 && at[0] == 0xc2 && at[1] <= 0x9f;
}

static const char *short_escape(uint8_t byte) {
    switch (byte) {
    case '"': return "\\\"";
    case '\\': return "\\\\";
    case '\n': return "\\n";
    case '\r': return "\\r";
    case '\t': return "\\t";
    default: return NULL;
    }
}

/* Writes the escaped form of the first character of `source`. Returns that character's length. */
static size_t escape_one(struct bytes source, char piece[PIECE_BYTES_MAX], size_t *ret_len) {
    const uint8_t *at = source.data;
    size_t length = text_utf8_length(source);
    const char *escaped = length == 1 ? short_escape(at[0]) : NULL;
    if (escaped) {
        memcpy(piece, escaped, 2);
        *ret_len = 2;
    } else if (length == 0) {
        *ret_len = (size_t)snprintf(piece, PIECE_BYTES_MAX, "\\\\x%02x", at[0]);
    } else if (is_control(at, length)) {
        *ret_len = (size_t)snprintf(piece, PIECE_BYTES_MAX, "\\u00%02x", at[length - 1]);
    } else {
        memcpy(piece, at, length);
        *ret_len = length;
    }
    return length == 0 ? 1 : length;
}

/* How many bytes at the start are ASCII that needs no escape, up to `bytes_max`. */
static size_t plain_length(struct bytes source, size_t bytes_max) {
    size_t len = 0;
    while (len < least(source.len, bytes_max) && source.data[len] >= ' ' &&
           source.data[len] <= '~' && source.data[len] != '"' && source.data[len] != '\\')
        len++;
    return len;
}

size_t text_put_escaped(struct text_writer *w, struct bytes source, size_t bytes_max) {
    size_t taken = 0;
    size_t written = 0;
    while (taken < source.len && !w->is_cut) {
        const struct bytes rest = bytes_of(source.data + taken, source.len - taken);
        size_t space = least(bytes_max - written, w->out ? SIZE_MAX : w->capacity - w->len);
        size_t step = plain_length(rest, space);
        struct bytes piece = bytes_of(rest.data, step);
        char escaped[PIECE_BYTES_MAX];
        if (step == 0) {
            step = escape_one(rest, escaped, &piece.len);
            piece.data = (const uint8_t *)escaped;
        }
        if (written + piece.len > bytes_max)
            break;
        text_put_bytes(w, piece);
        if (w->is_cut)
            break;
        taken += step;
        written += piece.len;
    }
    return taken;
}

void text_put_quoted(struct text_writer *w, struct bytes source) {
    struct text_writer whole = *w;
    text_put(&whole, "\"");
    text_put_escaped(&whole, source, SIZE_MAX);
    text_put(&whole, "\"");
    if (whole.is_cut)
        w->is_cut = true;
    else
        *w = whole;
}
