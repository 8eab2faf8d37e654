#include "os/logger.h"

#include "base/check.h"
#include "base/date.h"
#include "base/text.h"
#include "os/clock.h"
#include "os/log_tail.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

_Static_assert(LOG_LINE_BYTES_MAX <= PIPE_BUF, "a pipe takes a line whole");

/* Reserved for the end of the line: the truncation mark, a brace, the line feed. */
#define LINE_END_BYTES 32
/* A key with its punctuation and a number, or the shortest text that is worth printing. */
#define FIELD_ROOM_BYTES 64

#define CUT_MARK "…"

static _Atomic int level_on = LOG_LEVEL_INFO;
static _Atomic enum log_format format_on = LOG_FORMAT_LOGFMT;
static _Atomic uint64_t lost_lines;

static const char *const level_names[] = {
    [LOG_LEVEL_DEBUG] = "debug",
    [LOG_LEVEL_INFO] = "info",
    [LOG_LEVEL_WARN] = "warn",
    [LOG_LEVEL_ERROR] = "error",
};

const char *log_level_name(enum log_level level) {
    return level_names[level];
}

void log_configure(enum log_level level, enum log_format format) {
    atomic_store_explicit(&level_on, (int)level, memory_order_relaxed);
    atomic_store_explicit(&format_on, format, memory_order_relaxed);
}

bool log_is_on(enum log_level level) {
    return (int)level >= atomic_load_explicit(&level_on, memory_order_relaxed);
}

/* ---- Fields -------------------------------------------------------------------------------- */

struct log_field log_errno(const char *key, int error) {
    const char *text = strerrordesc_np(error);
    return log_text(key, text ? text : "unknown error");
}

/* A logfmt value needs no quotes when no reader could split or unescape it. */
static bool is_bare(struct bytes text) {
    for (size_t i = 0; i < text.len; i++) {
        uint8_t byte = text.data[i];
        if (byte <= ' ' || byte >= 0x7f || byte == '"' || byte == '=' || byte == '\\')
            return false;
    }
    return text.len > 0 && text.len <= LOG_VALUE_BYTES_MAX;
}

static void put_quoted_and_cut(struct text_writer *w, struct bytes text) {
    size_t around = strlen("\"" CUT_MARK "\"");
    size_t room = w->capacity - w->len;
    CHECK(room > around);
    room -= around;
    text_put(w, "\"");
    size_t bytes_max = room < LOG_VALUE_BYTES_MAX ? room : LOG_VALUE_BYTES_MAX;
    if (text_put_escaped(w, text, bytes_max) < text.len)
        text_put(w, CUT_MARK);
    text_put(w, "\"");
}

static void put_text(struct text_writer *w, enum log_format format, struct bytes text) {
    if (format == LOG_FORMAT_LOGFMT && is_bare(text) && text.len < w->capacity - w->len)
        text_put_bytes(w, text);
    else
        put_quoted_and_cut(w, text);
}

static void put_hex(struct text_writer *w, enum log_format format, uint64_t value) {
    const char *quote = format == LOG_FORMAT_JSON ? "\"" : "";
    text_put(w, quote);
    text_put_hex(w, value);
    text_put(w, quote);
}

static void put_value(struct text_writer *w, enum log_format format,
                      const struct log_field *field) {
    switch (field->kind) {
    case LOG_KIND_END: break;
    case LOG_KIND_U64: text_put_u64(w, field->u64); break;
    case LOG_KIND_I64: text_put_i64(w, field->i64); break;
    case LOG_KIND_HEX: put_hex(w, format, field->u64); break;
    case LOG_KIND_BOOL: text_put_bool(w, field->flag); break;
    case LOG_KIND_TEXT: put_text(w, format, field->text); break;
    }
}

static void put_key(struct text_writer *w, enum log_format format, const char *key) {
    bool is_json = format == LOG_FORMAT_JSON;
    if (w->len > 0)
        text_put(w, is_json ? "," : " ");
    else if (is_json)
        text_put(w, "{");
    text_put(w, is_json ? "\"" : "");
    text_put(w, key);
    text_put(w, is_json ? "\":" : "=");
}

/* Leave out a field that may not fit, and all that follow, so that the line stays well-formed. */
static void put_field(struct text_writer *w, enum log_format format,
                      const struct log_field *field) {
    if (w->is_cut || w->capacity - w->len < strlen(field->key) + FIELD_ROOM_BYTES) {
        w->is_cut = true;
        return;
    }
    put_key(w, format, field->key);
    put_value(w, format, field);
}

/* ---- Lines --------------------------------------------------------------------------------- */

size_t log_line(char line[LOG_LINE_BYTES_MAX], enum log_format format,
                const struct log_event *event) {
    struct text_writer w = text_writer_of(line, LOG_LINE_BYTES_MAX - LINE_END_BYTES);
    char time_text[DATE_TEXT_BYTES];
    const struct log_field head[] = {
        log_text("time", date_print_ms(time_text, event->unix_ms)),
        log_text("level", log_level_name(event->level)),
        log_text("msg", event->name),
    };
    for (size_t i = 0; i < sizeof head / sizeof head[0]; i++)
        put_field(&w, format, &head[i]);
    if (event->lost_lines > 0)
        put_field(&w, format,
                  &(struct log_field){.key = "lost_lines",
                                      .kind = LOG_KIND_U64,
                                      .u64 = event->lost_lines});
    for (const struct log_field *field = event->fields; field->kind != LOG_KIND_END; field++)
        put_field(&w, format, field);

    bool is_cut = w.is_cut;
    w = (struct text_writer){.data = line, .capacity = LOG_LINE_BYTES_MAX, .len = w.len};
    if (is_cut) {
        put_key(&w, format, "truncated");
        text_put_bool(&w, true);
    }
    text_put(&w, format == LOG_FORMAT_JSON ? "}\n" : "\n");
    CHECK(!w.is_cut);
    return w.len;
}

/* ---- Output -------------------------------------------------------------------------------- */

/* poll() promises space for PIPE_BUF bytes, but only to one thread. */
static bool has_room(int fd, int wait_ms) {
    struct pollfd request = {.fd = fd, .events = POLLOUT};
    return poll(&request, 1, wait_ms) > 0 && (request.revents & POLLOUT) != 0;
}

/* The second pass is for a signal, or for a file whose disk took only a part. */
static bool write_whole(int fd, const char *data, size_t len) {
    while (len > 0) {
        ssize_t written = write(fd, data, len);
        if (written < 0 && errno == EINTR)
            continue;
        if (written <= 0)
            return false;
        data += written;
        len -= (size_t)written;
    }
    return true;
}

/* In the tail, all lines look the same, whatever the format on standard error is. */
static void remember(const struct log_event *event) {
    char text[LOG_TAIL_BYTES_MAX];
    struct text_writer w = text_writer_of(text, sizeof text - sizeof CUT_MARK);
    text_put(&w, event->name);
    for (const struct log_field *field = event->fields; field->kind != LOG_KIND_END; field++)
        put_field(&w, LOG_FORMAT_LOGFMT, field);
    snprintf(text + w.len, sizeof text - w.len, "%s", w.is_cut ? CUT_MARK : "");
    log_tail_add(event->level, event->unix_ms, text);
}

static bool write_line(enum log_level level, const char *event, const struct log_field *fields,
                       enum log_format format, bool is_remembered) {
    int saved_errno = errno;
    uint64_t lost = atomic_exchange_explicit(&lost_lines, 0, memory_order_relaxed);
    const struct log_event row = {
        .level = level,
        .unix_ms = clock_unix_ms(),
        .name = event,
        .fields = fields,
        .lost_lines = lost,
    };
    char line[LOG_LINE_BYTES_MAX];
    size_t len = log_line(line, format, &row);
    bool is_written = has_room(STDERR_FILENO, lost > 0 ? 0 : LOG_WAIT_MS_MAX) &&
                      write_whole(STDERR_FILENO, line, len);
    if (!is_written)
        atomic_fetch_add_explicit(&lost_lines, lost + 1, memory_order_relaxed);
    if (is_remembered)
        remember(&row);
    errno = saved_errno;
    return is_written;
}

void log_write(enum log_level level, const char *event, const struct log_field *fields) {
    write_line(level, event, fields, format_on, true);
}

void log_write_private(enum log_level level, const char *event, const struct log_field *fields) {
    if (log_is_on(level))
        write_line(level, event, fields, format_on, false);
}

void log_write_json(enum log_level level, const char *event, const struct log_field *fields) {
    if (log_is_on(level))
        write_line(level, event, fields, LOG_FORMAT_JSON, false);
}

bool log_write_always(enum log_level level, const char *event, const struct log_field *fields) {
    return write_line(level, event, fields, format_on, false);
}

/* ---- Pace ---------------------------------------------------------------------------------- */

bool log_pace_take_at(struct log_pace *pace, uint64_t now_ms, uint64_t interval_ms,
                      uint64_t *ret_suppressed) {
    uint64_t next_ms = atomic_load_explicit(&pace->next_ms, memory_order_relaxed);
    /* Several threads may find that a line is due. The one that moves the time forward writes
     * it. */
    if (now_ms < next_ms ||
        !atomic_compare_exchange_strong_explicit(&pace->next_ms, &next_ms, now_ms + interval_ms,
                                                 memory_order_relaxed, memory_order_relaxed)) {
        atomic_fetch_add_explicit(&pace->suppressed, 1, memory_order_relaxed);
        return false;
    }
    *ret_suppressed = atomic_exchange_explicit(&pace->suppressed, 0, memory_order_relaxed);
    return true;
}

bool log_pace_take(struct log_pace *pace, uint64_t interval_ms, uint64_t *ret_suppressed) {
    return log_pace_take_at(pace, clock_us() / 1000, interval_ms, ret_suppressed);
}
