#include "phalanx/shared/export_format.h"

#include "kv/inspect.h"
#include "phalanx/output/output.h"
#include "phalanx/shared/past/origin.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <strings.h>

#define LEASE_LABEL "lease="
#define TTL_LABEL " ttl="

static bool is_framed;
static char header[sizeof "key\tvalue\n"]; /* the first line, until it is known if others follow */

/* ---- Doubts ---------------------------------------------------------------------------------- */

static bool is_quoted(struct bytes text) {
    return text.len >= 2 && text.data[0] == '"' && text.data[text.len - 1] == '"';
}

/* A spreadsheet quotes a cell that has quotes, and doubles those. */
static bool is_quoted_cell(struct bytes text) {
    size_t pairs = 0;
    for (size_t i = 1; is_quoted(text) && i < text.len - 1; i++) {
        if (text.data[i] != '"')
            continue;
        if (++i == text.len - 1 || text.data[i] != '"')
            return false;
        pairs++;
    }
    return pairs > 0;
}

static bool has_member_name(struct bytes text) {
    return text.len > 0 && memmem(text.data, text.len, "\":", 2) != NULL;
}

const char *cli_export_doubt(struct bytes key, struct bytes value, bool is_first) {
    if (key.data[0] == '#' && (key.len == 1 || key.data[1] == ' '))
        return "it looks like a comment, but its tab makes it a key. Remove the tab";
    if (is_first && (key.data[0] == '{' || key.data[0] == '[') &&
        (has_member_name(key) || (key.len <= 2 && has_member_name(value))))
        return "it looks like JSON, but its tab makes it a key and a value. Remove the tab";
    if (is_quoted(key) || is_quoted_cell(value))
        return "it has a spreadsheet's quotes, which would be stored. Remove them";
    return NULL;
}

static bool is_word(struct bytes text, const char *word) {
    return text.len == strlen(word) && strncasecmp((const char *)text.data, word, text.len) == 0;
}

bool cli_export_is_header(struct bytes key, struct bytes value) {
    return is_word(key, "key") && is_word(value, "value");
}

/* ---- Leases ---------------------------------------------------------------------------------- */

/* Takes a label and the number after it. */
static bool take_number(const char **text, const char *label, int base, int64_t *ret_number) {
    size_t len = strlen(label);
    if (strncmp(*text, label, len) != 0 || !isxdigit((uint8_t)(*text)[len]))
        return false;
    char *end = NULL;
    errno = 0;
    *ret_number = (int64_t)strtoull(*text + len, &end, base);
    *text = end;
    return errno == 0;
}

bool cli_export_parse_lease(const char *column, int64_t *ret_lease, int64_t *ret_ttl_s) {
    return take_number(&column, LEASE_LABEL, 16, ret_lease) &&
           take_number(&column, TTL_LABEL, 10, ret_ttl_s) && *column == '\0';
}

/* ---- Printing -------------------------------------------------------------------------------- */

void cli_export_begin(const struct cli_flags *flags, int64_t revision, bool is_long) {
    is_framed = is_long && flags->before_at_ms != 0 && !flags->is_json;
    if (is_framed)
        fputs(CLI_EXPORT_OPENING_LINE, stdout);
    if (flags->is_json)
        printf("{\"revision\":%" PRId64 ",\"items\":[", revision);
}

bool cli_export_omits(const struct cli_flags *flags, const struct kv_item *item) {
    return (cli_reads_past(flags) && kv_item_is_lock(item)) ||
           (flags->before_at_ms != 0 && item->lease != 0);
}

void cli_export_end(const struct cli_flags *flags, uint64_t omitted_count) {
    fputs(header, stdout);
    if (flags->is_json || is_framed)
        fputs(is_framed ? CLI_EXPORT_CLOSING_LINE : "\n]}\n", stdout);
    if (omitted_count > 0)
        cli_error("export: warning: %" PRIu64
                  " locks or keys with a lease are left out, as their owners may have moved on: "
                  "use `phalanx undo`",
                  omitted_count);
}

void cli_export_fail(const struct cli_flags *flags) {
    if (flags->is_json || flags->before_at_ms != 0)
        fputs(CLI_EXPORT_FAILURE_LINE, stdout);
}

static void print_line(enum cli_encoding encoding, const struct kv_item *item, int64_t ttl_s,
                       bool is_first) {
    struct bytes key = item->key;
    if (header[0] != '\0')
        printf("\\x%02x%s", header[0], header + 1);
    header[0] = '\0';
    bool is_header = encoding == CLI_RAW && is_first && cli_export_is_header(key, item->value);
    if (is_header && item->lease == 0) {
        snprintf(header, sizeof header, "%.3s\t%.5s\n", key.data, item->value.data);
        return;
    }
    if (is_header || (encoding == CLI_RAW && cli_export_doubt(key, item->value, is_first))) {
        printf("\\x%02x", key.data[0]);
        key = bytes_of(key.data + 1, key.len - 1);
    }
    cli_print_line_bytes(stdout, key, encoding);
    putchar('\t');
    cli_print_line_bytes(stdout, item->value, encoding);
    if (item->lease != 0)
        printf("\t" LEASE_LABEL "%016" PRIx64 TTL_LABEL "%" PRId64, (uint64_t)item->lease, ttl_s);
    putchar('\n');
}

/* JSON has an item on each line too, for `import` and for diff. */
void cli_export_item(const struct cli_flags *flags, const struct kv_item *item, int64_t ttl_s,
                     bool is_first) {
    if (!flags->is_json) {
        print_line(flags->encoding, item, ttl_s, is_first);
        return;
    }
    struct json json = {.w = cli_stdout()};
    fputs(is_first ? "\n" : ",\n", stdout);
    json_open(&json, NULL, '{');
    cli_json_item_fields(&json, item, flags->encoding, true);
    if (item->lease != 0)
        json_i64(&json, "ttl", ttl_s);
    json_close(&json, '}');
}
