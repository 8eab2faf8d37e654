/* What the two formats share: the pieces of the input, its limits, and the rules for leases. */
#include "phalanx/migration/items.h"

#include "base/failure.h"
#include "phalanx/output/output.h"
#include "phalanx/shared/export_format.h"

#include <errno.h>
#include <inttypes.h>

/* etcd's limit. */
#define TTL_S_MAX 9000000000

/* ---- Messages -------------------------------------------------------------------------------- */

bool cli_items_refuse(struct cli_items *items, const char *problem) {
    if (items->end != CLI_EXIT_OK)
        return false;
    cli_error("import: line %" PRIu64 ": %s%s", items->line_number, problem,
              items->load == NULL ? "; nothing was imported" : "");
    items->end = CLI_EXIT_ERROR;
    return false;
}

bool cli_items_doubt(struct cli_items *items, const char *doubt) {
    struct failure problem = {0};
    failure_print(&problem, "%s, or give -as-is if that is intended", doubt);
    return items->flags->is_as_is || cli_items_refuse(items, problem.text);
}

void cli_items_warn(const struct cli_items *items, const char *text) {
    if (items->load == NULL)
        cli_error("import: warning: line %" PRIu64 " %s", items->line_number, text);
}

/* ---- Pieces ---------------------------------------------------------------------------------- */

static void refill(struct cli_items *items) {
    size_t kept = items->filled - items->taken;
    memmove(items->buffer, items->buffer + items->taken, kept);
    size_t len = feof(items->in)
                     ? 0
                     : fread(items->buffer + kept, 1, sizeof items->buffer - kept, items->in);
    items->taken = 0;
    items->filled = kept + len;
    if (ferror(items->in)) {
        cli_error("import: cannot read %s after line %" PRIu64 ": %s", items->name,
                  items->line_number, strerror(errno));
        items->end = CLI_EXIT_ERROR;
    } else if (items->copy != NULL) {
        (void)fwrite(items->buffer + kept, 1, len, items->copy); /* its owner checks for errors */
    }
}

static struct bytes take_piece(struct cli_items *items) {
    const uint8_t *feed = memchr(items->buffer + items->taken, '\n', items->filled - items->taken);
    if (feed == NULL) {
        refill(items);
        feed = memchr(items->buffer, '\n', items->filled);
    }
    size_t start = items->taken;
    items->taken = feed != NULL ? (size_t)(feed + 1 - items->buffer) : items->filled;
    return bytes_of(items->buffer + start, items->taken - start);
}

static bool ends_line(struct bytes piece) {
    return piece.len == 0 || piece.data[piece.len - 1] == '\n';
}

/* The line feed may be missing. */
static bool is_line(struct bytes piece, const char *line) {
    return piece.len == strlen(line) - !ends_line(piece) &&
           memcmp(piece.data, line, piece.len) == 0;
}

bool cli_items_next_piece(struct cli_items *items) {
    bool is_new_line = ends_line(items->piece);
    struct bytes piece = items->end == CLI_EXIT_OK ? take_piece(items) : (struct bytes){0};
    items->line_number += is_new_line && piece.len > 0;
    if (is_new_line && is_line(piece, CLI_EXPORT_OPENING_LINE))
        items->is_framed = true;
    if (is_new_line && is_line(piece, CLI_EXPORT_CLOSING_LINE))
        items->is_framed = false;
    bool is_last = piece.len < sizeof items->buffer && (piece.len == 0 || !ends_line(piece));
    if ((is_new_line && is_line(piece, CLI_EXPORT_FAILURE_LINE)) || (is_last && items->is_framed))
        cli_items_refuse(items, "the export has failed or is truncated");
    items->piece = items->end == CLI_EXIT_OK ? piece : (struct bytes){0};
    return items->piece.len > 0;
}

/* ---- Items ----------------------------------------------------------------------------------- */

static bool refuse_size(struct cli_items *items) {
    struct failure problem = {0};
    failure_print(&problem, "the key and value are too large: no server takes more than %zu MiB",
                  (size_t)(LARGE_REQUEST_BYTES_MAX / MIB));
    return cli_items_refuse(items, problem.text);
}

/* A byte takes at most two characters, or six in an escape of JSON. */
bool cli_items_count_text(struct cli_items *items, struct bytes text) {
    items->item_bytes += text.len;
    for (size_t i = 0; i < text.len; i++)
        items->item_backslashes += text.data[i] == '\\';
    size_t escapes = least(items->item_backslashes, LARGE_REQUEST_BYTES_MAX);
    return items->item_bytes <= 2 * LARGE_REQUEST_BYTES_MAX + 4 * escapes || refuse_size(items);
}

bool cli_items_put(struct cli_items *items, const struct cli_item *item) {
    struct kv_op op = {KV_OP_PUT, .put = {.key = item->key, .value = item->value}};
    enum cli_leased_keys rule = items->flags->leased_keys;
    items->item_bytes = items->item_backslashes = 0;
    if (item->key.len + item->value.len > LARGE_REQUEST_BYTES_MAX)
        return refuse_size(items);
    if (item->has_lease && rule == CLI_LEASED_KEYS_EXPIRE) {
        if (!item->has_ttl)
            return cli_items_refuse(items, "the key has a lease, but the file lacks its TTL or ID. "
                                           "Copy the leases with `phalanx import -source`, or give "
                                           "-leased-keys skip or -leased-keys permanent");
        if (item->lease == 0 || item->ttl_s < 0 || item->ttl_s > TTL_S_MAX)
            return cli_items_refuse(items, "the lease or its TTL is out of range");
        op.put.lease = item->lease;
    }
    if (item->has_lease &&
        (rule == CLI_LEASED_KEYS_SKIP || (op.put.lease != 0 && item->ttl_s == 0)))
        items->skipped_count++;
    else if (items->load != NULL && items->end == CLI_EXIT_OK)
        items->end = cli_load_put(items->load, &op, item->ttl_s);
    return items->end == CLI_EXIT_OK;
}

/* ---- The format ------------------------------------------------------------------------------ */

/* The first character that is not blank, or EOF. */
static int first_of(struct bytes piece) {
    for (size_t i = 0; i < piece.len; i++)
        if (piece.data[i] != ' ' && piece.data[i] != '\t' && piece.data[i] != '\n')
            return piece.data[i];
    return EOF;
}

/* A key may be a space, or begin with # or a bracket, but then a tab follows it. */
enum cli_exit cli_items_read(struct cli_items *items) {
    while (cli_items_next_piece(items)) {
        const struct bytes piece = items->piece;
        int first = first_of(piece);
        bool has_tab = memchr(piece.data, '\t', piece.len) != NULL;
        if (!has_tab && (first == '{' || first == '['))
            cli_items_read_json(items);
        else if (has_tab || !ends_line(piece) || (first != EOF && first != '#'))
            cli_items_read_lines(items);
        else
            continue;
        return items->end;
    }
    if (items->end == CLI_EXIT_OK && items->load == NULL)
        cli_error(
            "import: warning: the input is empty; if it is an export, check that it succeeded");
    return items->end;
}
