#include "os/text_file.h"

#include "base/bytes.h"
#include "base/check.h"

#include <errno.h>
#include <iconv.h>
#include <stdlib.h>
#include <unistd.h>

#define UTF8_MARK "\xef\xbb\xbf"

struct text_file {
    int fd;
    bool is_started;
    bool is_utf16;
    bool is_after_return; /* the last character was a carriage return */
    iconv_t converter;    /* if it is UTF-16 */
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
static bool start(struct text_file *f) {
    f->is_started = true;
    while (f->raw_len < strlen(UTF8_MARK) && (uint8_t)f->raw[0] >= 0xef && read_raw(f) > 0)
        continue;
    if (starts_with(f, UTF8_MARK)) {
        consume(f, strlen(UTF8_MARK));
    } else if (starts_with(f, "\xff\xfe") || starts_with(f, "\xfe\xff")) {
        f->converter = iconv_open("UTF-8", "UTF-16");
        f->is_utf16 = (intptr_t)f->converter != -1;
        return f->is_utf16;
    }
    return true;
}

/* An incomplete character stays in `raw`. */
static bool decode(struct text_file *f) {
    char *from = f->raw;
    char *to = f->text;
    size_t left = f->raw_len;
    size_t room = sizeof f->text;
    if (!f->is_utf16) {
        to = mempcpy(to, from, left);
        from += left;
    } else if (iconv(f->converter, &from, &left, &to, &room) == (size_t)-1 && errno != EINVAL) {
        return false;
    }
    consume(f, (size_t)(from - f->raw));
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
        if (!(f->is_started || start(f)) || !decode(f))
            return -1;
    }
    size_t len = least(size, f->text_len - f->text_at);
    memcpy(to, f->text + f->text_at, len);
    f->text_at += len;
    return (ssize_t)len;
}

static int close_text(void *cookie) {
    struct text_file *f = cookie;
    if (f->is_utf16)
        iconv_close(f->converter);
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
