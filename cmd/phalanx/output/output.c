#include "phalanx/output/output.h"

#include "base/secret.h"

#include <ctype.h>
#include <errno.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

/* ---- JSON ---------------------------------------------------------------------------------- */

struct text_writer *cli_stdout(void) {
    static struct text_writer writer;
    writer = text_writer_to(stdout);
    return &writer;
}

struct json cli_json_begin(void) {
    struct json json = {.w = cli_stdout()};
    json_open(&json, NULL, '{');
    return json;
}

void cli_json_end(struct json *json) {
    json_close(json, '}');
    putchar('\n');
}

void cli_json_bytes(struct json *json, const char *name, struct bytes bytes,
                    enum cli_encoding encoding) {
    if (encoding == CLI_RAW && text_is_utf8(bytes)) {
        json_bytes(json, name, bytes);
        return;
    }
    if (encoding == CLI_RAW)
        encoding = CLI_BASE64;
    char full_name[64];
    snprintf(full_name, sizeof full_name, "%s_%s", name, encoding == CLI_HEX ? "hex" : "base64");
    json_begin_value(json, full_name);
    text_put(json->w, "\"");
    cli_print_bytes(json->w->out, bytes, encoding);
    text_put(json->w, "\"");
}

void cli_json_item_fields(struct json *json, const struct kv_item *item, enum cli_encoding encoding,
                          bool has_value) {
    cli_json_bytes(json, "key", item->key, encoding);
    if (has_value)
        cli_json_bytes(json, "value", item->value, encoding);
    json_i64(json, "mod_revision", item->mod_revision);
    json_i64(json, "create_revision", item->create_revision);
    json_i64(json, "version", item->version);
    if (item->lease != 0)
        json_hex(json, "lease", (uint64_t)item->lease);
}

void cli_json_item(struct json *json, const struct kv_item *item, enum cli_encoding encoding,
                   bool has_value) {
    json_open(json, NULL, '{');
    cli_json_item_fields(json, item, encoding, has_value);
    json_close(json, '}');
}

/* ---- Text ---------------------------------------------------------------------------------- */

/* In pieces, so that a large value needs no second copy; a multiple of three for base64. */
#define PIECE_BYTES ((size_t)3072)

void cli_print_bytes(FILE *out, struct bytes bytes, enum cli_encoding encoding) {
    char text[2 * PIECE_BYTES + 1];
    while (bytes.len > 0) {
        size_t len = bytes.len < PIECE_BYTES ? bytes.len : PIECE_BYTES;
        cli_encode(encoding, bytes_of(bytes.data, len), text);
        fwrite(text, 1, cli_encoded_size(encoding, len), out);
        bytes = bytes_of(bytes.data + len, bytes.len - len);
    }
}

/* The caller has locked `out`, or is its only user. */
static void print_escape(FILE *out, uint8_t c) {
    char digits[sizeof "ff"];
    putc_unlocked('\\', out);
    switch (c) {
    case '\n': putc_unlocked('n', out); return;
    case '\t': putc_unlocked('t', out); return;
    case '\\': putc_unlocked('\\', out); return;
    default:
        putc_unlocked('x', out);
        cli_encode(CLI_HEX, bytes_of(&c, 1), digits);
        fputs_unlocked(digits, out);
    }
}

size_t cli_printable_length(struct bytes bytes) {
    uint8_t c = bytes.data[0];
    size_t len = text_utf8_length(bytes);
    /* C1 controls (U+0080 to U+009F) move cursors as well as the old ones do. */
    bool is_control = c < 0x20 || c == 0x7f || (c == 0xc2 && len == 2 && bytes.data[1] < 0xa0);
    /* `import` drops a byte order mark at the start of a file. */
    bool is_mark = bytes_equal(bytes_of(bytes.data, len), bytes_of_text("\xef\xbb\xbf"));
    return is_control || is_mark ? 0 : len;
}

bool cli_is_printable(struct bytes bytes) {
    for (size_t at = 0, len = 0; at < bytes.len; at += len) {
        len = cli_printable_length(bytes_of(bytes.data + at, bytes.len - at));
        if (len == 0)
            return false;
    }
    return true;
}

/* How many bytes at the start need no escape. */
static size_t plain_length(struct bytes bytes) {
    size_t at = 0;
    while (at < bytes.len && bytes.data[at] != '\\') {
        bool is_ascii = bytes.data[at] >= ' ' && bytes.data[at] <= '~';
        size_t len = is_ascii ? 1 : cli_printable_length(bytes_of(bytes.data + at, bytes.len - at));
        if (len == 0)
            break;
        at += len;
    }
    return at;
}

/* `kept_length` returns how many bytes at the start are printed as they are. */
static void print_with_escapes(FILE *out, struct bytes bytes, size_t (*kept_length)(struct bytes)) {
    flockfile(out);
    while (bytes.len > 0) {
        size_t len = kept_length(bytes);
        if (len > 0)
            fwrite_unlocked(bytes.data, 1, len, out);
        else
            print_escape(out, bytes.data[len++]);
        bytes = bytes_of(bytes.data + len, bytes.len - len);
    }
    funlockfile(out);
}

void cli_print_escaped(FILE *out, struct bytes bytes) {
    print_with_escapes(out, bytes, plain_length);
}

static size_t text_length(struct bytes bytes) {
    size_t at = plain_length(bytes);
    bool is_kept = at < bytes.len && memchr("\n\t\\", bytes.data[at], 3) != NULL;
    return at + is_kept;
}

void cli_print_text(FILE *out, struct bytes text) {
    print_with_escapes(out, text, text_length);
}

void cli_print_shell_word(FILE *out, struct bytes word) {
    bool is_plain = word.len > 0;
    for (size_t i = 0; i < word.len; i++)
        is_plain &= isalnum(word.data[i]) || strchr("/._-:,@=+", word.data[i]);
    (void)fputs(is_plain ? " " : " '", out);
    for (size_t i = 0; i < word.len; i++)
        (void)fprintf(out, word.data[i] == '\'' ? "'\\'%c" : "%c", word.data[i]);
    (void)fputs(is_plain ? "" : "'", out);
}

void cli_print_line_bytes(FILE *out, struct bytes bytes, enum cli_encoding encoding) {
    if (encoding == CLI_RAW)
        cli_print_escaped(out, bytes);
    else
        cli_print_bytes(out, bytes, encoding);
}

void cli_print_item(FILE *out, const struct kv_item *item, enum cli_encoding encoding,
                    bool has_value) {
    cli_print_line_bytes(out, item->key, encoding);
    if (has_value) {
        putc('\t', out);
        cli_print_line_bytes(out, item->value, encoding);
    }
    putc('\n', out);
}

void cli_error(const char *format, ...) {
    va_list arguments;
    char *text = NULL, *line = NULL;
    size_t line_len = 0;
    va_start(arguments, format);
    CHECK(vasprintf(&text, format, arguments) >= 0);
    va_end(arguments);
    FILE *out = open_memstream(&line, &line_len);
    CHECK(out != NULL);
    print_with_escapes(out, bytes_of_text(text), cli_printable_length);
    CHECK(fclose(out) == 0);
    fprintf(stderr, "phalanx: %s\n", line);
    free(line);
    free(text);
}

void cli_error_hiding_secrets(const char *format, ...) {
    char line[2048];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(line, sizeof line, format, arguments); /* may be cut */
    va_end(arguments);
    secret_hide(line, sizeof line);
    cli_error("%s", line);
}

/* errno of the first failed write to stdout; 0: none failed. */
static int output_error;

bool cli_output_flush(void) {
    if (fflush(stdout) == 0 && !ferror(stdout))
        return true;
    if (output_error == 0)
        output_error = errno;
    return false;
}

bool cli_output_finish(void) {
    if (cli_output_flush())
        return true;
    if (output_error != EPIPE)
        cli_error("cannot write the output: %s", strerror(output_error));
    return false;
}
