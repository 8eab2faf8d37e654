#include "os/text_file.h"

#include "base/bytes.h"
#include "base/check.h"

#include <openssl/asn1.h>

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#define UTF8_MARK "\xef\xbb\xbf"

struct text_file {
    int fd;
    bool is_started;
    bool is_utf16;
    bool is_after_return; /* the last character was a carriage return */
    bool is_big_endian;   /* if it is UTF-16 */
    size_t raw_len;
    char raw[BUFSIZ]; /* read, and not yet decoded */
    size_t text_at;
    size_t text_len;
    char text[2 * BUFSIZ]; /* decoded, and not yet returned */
};

/* As read(). */
static ssize_t read_raw(struct text_file *f) {
    ssize_t len;
    do
        len = read(f->fd, f->raw + f->raw_len, sizeof f->raw - f->raw_len);
    while (len < 0 && errno == EINTR);
    f->raw_len += len > 0 ? (size_t)len : 0;
    return len;
}

static void consume(struct text_file *f, size_t len) {
    f->raw_len -= len;
    memmove(f->raw, f->raw + len, f->raw_len);
}

static bool starts_with(const struct text_file *f, const char *mark) {
    return f->raw_len >= strlen(mark) && memcmp(f->raw, mark, strlen(mark)) == 0;
}

/* Waits for more input only while it may be a byte order mark: somebody may be typing. */
static void start(struct text_file *f) {
    f->is_started = true;
    while (f->raw_len < strlen(UTF8_MARK) && (uint8_t)f->raw[0] >= 0xef && read_raw(f) > 0)
        continue;
    if (starts_with(f, UTF8_MARK)) {
        consume(f, strlen(UTF8_MARK));
    } else if (starts_with(f, "\xff\xfe") || starts_with(f, "\xfe\xff")) {
        f->is_utf16 = true;
        f->is_big_endian = starts_with(f, "\xfe\xff");
        consume(f, 2);
    }
}

static uint32_t utf16_unit(const struct text_file *f, size_t at) {
    uint32_t first = (uint8_t)f->raw[at], second = (uint8_t)f->raw[at + 1];
    return f->is_big_endian ? first << 8 | second : second << 8 | first;
}

/* Returns the end of `text`, or NULL for an unpaired surrogate. An incomplete character stays in
 * `raw`. iconv() would load a module for this, which the release archive cannot rely on, and
 * OPENSSL_uni2utf8() returns other characters for an unpaired surrogate. */
static char *take_utf16(struct text_file *f) {
    enum { HIGH = 0xd800, LOW = 0xdc00, KIND = 0xfc00 };
    char *to = f->text;
    size_t at = 0;
    while (at + 2 <= f->raw_len) {
        uint32_t code = utf16_unit(f, at);
        bool is_pair = (code & KIND) == HIGH;
        if (is_pair && at + 4 > f->raw_len)
            break;
        if ((code & KIND) == LOW || (is_pair && (utf16_unit(f, at + 2) & KIND) != LOW))
            return NULL;
        if (is_pair)
            code = 0x10000 + ((code - HIGH) << 10) + (utf16_unit(f, at + 2) - LOW);
        to += UTF8_putc((uint8_t *)to, 4, code);
        at += is_pair ? 4 : 2;
    }
    consume(f, at);
    return to;
}

static char *take_utf8(struct text_file *f) {
    char *to = mempcpy(f->text, f->raw, f->raw_len);
    f->raw_len = 0;
    return to;
}

static bool decode(struct text_file *f) {
    const char *to = f->is_utf16 ? take_utf16(f) : take_utf8(f);
    if (!to) {
        errno = EILSEQ;
        return false;
    }
    f->text_at = 0;
    f->text_len = 0;
    for (const char *at = f->text; at < to; at++) {
        char c = *at;
        if (c != '\n' || !f->is_after_return)
            f->text[f->text_len++] = (char)(c == '\r' ? '\n' : c);
        f->is_after_return = c == '\r';
    }
    return true;
}

static ssize_t read_text(void *cookie, char *to, size_t size) {
    struct text_file *f = cookie;
    while (f->text_at == f->text_len) {
        ssize_t len = read_raw(f);
        if (len == 0 && f->raw_len > 0) {
            errno = EILSEQ;
            return -1;
        }
        if (len <= 0)
            return len;
        if (!f->is_started)
            start(f);
        if (!decode(f))
            return -1;
    }
    size_t len = least(size, f->text_len - f->text_at);
    memcpy(to, f->text + f->text_at, len);
    f->text_at += len;
    return (ssize_t)len;
}

static int close_text(void *cookie) {
    struct text_file *f = cookie;
    explicit_bzero(f, sizeof *f); /* it may have held a password */
    free(f);
    return 0;
}

FILE *text_file_open(int fd) {
    struct text_file *f = calloc(1, sizeof *f);
    CHECK(f != NULL);
    f->fd = fd;
    FILE *stream =
        fopencookie(f, "r", (cookie_io_functions_t){.read = read_text, .close = close_text});
    CHECK(stream != NULL);
    return stream;
}
