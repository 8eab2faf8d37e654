#include "phalanx/keys/txn_parser.h"

#include "phalanx/flags.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

enum part { PART_COMPARES, PART_SUCCESS, PART_FAILURE, PART_END };

struct parser {
    struct cli_txn *txn;
    enum cli_encoding encoding;
    enum part part;
    uint8_t *free_memory; /* of the transaction's */
    struct bytes line;    /* what is left of it */
};

/* What is wrong, in words; NULL: nothing. */
typedef const char *problem;

/* ---- Words --------------------------------------------------------------------------------- */

static void skip(struct parser *p, size_t len) {
    p->line = bytes_of(p->line.data + len, p->line.len - len);
}

static bool is_blank(uint8_t c) {
    return c == ' ' || c == '\t' || c == '\r';
}

static void skip_blanks(struct parser *p) {
    while (p->line.len > 0 && is_blank(p->line.data[0]))
        skip(p, 1);
}

/* Up to a blank, or one of `stops`. */
static struct bytes take_plain(struct parser *p, const char *stops) {
    const uint8_t *start = p->line.data;
    while (p->line.len > 0 && !is_blank(p->line.data[0]) && !strchr(stops, p->line.data[0]))
        skip(p, 1);
    return bytes_of(start, (size_t)(p->line.data - start));
}

/* What stands between quotes, the first of which was seen. */
static problem take_quoted(struct parser *p, struct bytes *ret_text) {
    size_t len = 1;
    while (len < p->line.len && p->line.data[len] != '"')
        len += p->line.data[len] == '\\' ? 2 : 1;
    if (len >= p->line.len)
        return "a quote is not closed";
    *ret_text = bytes_of(p->line.data + 1, len - 1);
    skip(p, len + 1);
    return NULL;
}

/* As bytes of the transaction's. */
static problem decode(struct parser *p, struct bytes text, bool is_quoted,
                      struct bytes *ret_bytes) {
    uint8_t *data = p->free_memory;
    size_t len = text.len;
    memcpy(data, text.data, text.len);
    data[text.len] = '\0';
    if (is_quoted && !cli_unescape(text, data, &len))
        return "a backslash must begin \\\\, \\\", \\n, \\t or \\xHH";
    data[len] = '\0';
    if (p->encoding != CLI_RAW && !cli_decode(p->encoding, (const char *)data, data, &len))
        return p->encoding == CLI_HEX ? "not written in hexadecimal digits"
                                      : "not written in base64";
    *ret_bytes = bytes_of(data, len);
    p->free_memory += text.len + 1;
    return NULL;
}

static problem take_word(struct parser *p, const char *stops, struct bytes *ret_word) {
    struct bytes text;
    skip_blanks(p);
    if (p->line.len == 0)
        return "a word is missing";
    bool is_quoted = p->line.data[0] == '"';
    problem wrong = NULL;
    if (is_quoted)
        wrong = take_quoted(p, &text);
    else
        text = take_plain(p, stops);
    return wrong != NULL ? wrong : decode(p, text, is_quoted, ret_word);
}

static bool is_word(struct bytes text, const char *word) {
    return text.len == strlen(word) && memcmp(text.data, word, text.len) == 0;
}

/* ---- Compares ------------------------------------------------------------------------------ */

static bool find_target(struct bytes name, enum kv_compare_target *ret_target) {
    static const struct {
        const char *name;
        enum kv_compare_target target;
    } names[] = {
        {"value", KV_COMPARE_VALUE}, {"val", KV_COMPARE_VALUE},     {"version", KV_COMPARE_VERSION},
        {"ver", KV_COMPARE_VERSION}, {"create", KV_COMPARE_CREATE}, {"c", KV_COMPARE_CREATE},
        {"mod", KV_COMPARE_MOD},     {"m", KV_COMPARE_MOD},         {"lease", KV_COMPARE_LEASE},
    };
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (!is_word(name, names[i].name))
            continue;
        *ret_target = names[i].target;
        return true;
    }
    return false;
}

static problem take_relation(struct parser *p, enum kv_relation *ret_relation) {
    static const char signs[][3] = {
        [KV_EQUAL] = "=", [KV_GREATER] = ">", [KV_LESS] = "<", [KV_NOT_EQUAL] = "!="};
    skip_blanks(p);
    for (size_t i = 0; i < sizeof signs / sizeof signs[0]; i++) {
        size_t len = strlen(signs[i]);
        if (p->line.len < len || memcmp(p->line.data, signs[i], len) != 0)
            continue;
        skip(p, len);
        *ret_relation = (enum kv_relation)i;
        return NULL;
    }
    return "after (KEY) comes one of = != < >";
}

/* Leases are written in hexadecimal digits. */
static problem take_number(struct parser *p, int base, int64_t *ret_number) {
    enum cli_encoding encoding = p->encoding;
    struct bytes word;
    p->encoding = CLI_RAW;
    problem wrong = take_word(p, "", &word);
    p->encoding = encoding;
    if (wrong != NULL)
        return wrong;
    char *end = NULL;
    errno = 0;
    *ret_number = strtoll((const char *)word.data, &end, base); /* it ends with a zero */
    bool is_number = word.len > 0 && errno == 0 && end == (const char *)word.data + word.len;
    return is_number ? NULL : "only a value is compared to a text, all else to a number";
}

static problem parse_compare(struct parser *p) {
    struct kv_compare compare = {0};
    if (!find_target(take_plain(p, "("), &compare.target) || p->line.len == 0)
        return "a compare begins with value(KEY), version(KEY), create(KEY), mod(KEY) or "
               "lease(KEY)";
    skip_blanks(p);
    skip(p, 1);
    problem wrong = take_word(p, ")", &compare.span.key);
    if (wrong != NULL)
        return wrong;
    skip_blanks(p);
    if (p->line.len == 0 || p->line.data[0] != ')')
        return "a bracket is not closed";
    skip(p, 1);
    wrong = take_relation(p, &compare.relation);
    if (wrong == NULL && compare.target == KV_COMPARE_VALUE)
        wrong = take_word(p, "", &compare.value);
    else if (wrong == NULL)
        wrong = take_number(p, compare.target == KV_COMPARE_LEASE ? 16 : 10, &compare.number);
    p->txn->compares[p->txn->txn.compare_count++] = compare;
    return wrong;
}

/* ---- Operations ---------------------------------------------------------------------------- */

static bool takes(struct parser *p, const char *word) {
    size_t len = strlen(word);
    skip_blanks(p);
    if (p->line.len < len || memcmp(p->line.data, word, len) != 0)
        return false;
    skip(p, len);
    return true;
}

static problem parse_put(struct parser *p, struct kv_op *op) {
    op->kind = KV_OP_PUT;
    problem wrong = take_word(p, "", &op->put.key);
    if (wrong == NULL)
        wrong = take_word(p, "", &op->put.value);
    if (wrong == NULL && (takes(p, "--lease=") || takes(p, "-lease=")))
        wrong = take_number(p, 16, &op->put.lease);
    return wrong;
}

static problem parse_span(struct parser *p, struct kv_span *span) {
    problem wrong = take_word(p, "", &span->key);
    if (wrong != NULL || !(takes(p, "--prefix") || takes(p, "-prefix")))
        return wrong;
    *span = kv_prefix_span(span->key, p->free_memory);
    p->free_memory += span->key.len;
    return NULL;
}

static problem parse_op(struct parser *p, struct kv_op *op) {
    struct bytes name = take_plain(p, "");
    if (is_word(name, "put"))
        return parse_put(p, op);
    if (is_word(name, "get")) {
        op->kind = KV_OP_RANGE;
        return parse_span(p, &op->range.span);
    }
    if (is_word(name, "delete") || is_word(name, "del")) {
        op->kind = KV_OP_DELETE;
        return parse_span(p, &op->delete.span);
    }
    return "an operation begins with put, get or delete";
}

/* ---- Lines --------------------------------------------------------------------------------- */

static problem parse_content(struct parser *p) {
    struct cli_txn *txn = p->txn;
    problem wrong = NULL;
    switch (p->part) {
    case PART_COMPARES: wrong = parse_compare(p); break;
    case PART_SUCCESS: wrong = parse_op(p, &txn->success[txn->txn.success_count++]); break;
    case PART_FAILURE: wrong = parse_op(p, &txn->failure[txn->txn.failure_count++]); break;
    case PART_END: return "there are three parts, and this stands behind them";
    }
    skip_blanks(p);
    return wrong == NULL && p->line.len > 0 ? "there is more on the line than belongs there"
                                            : wrong;
}

static problem parse_line(struct parser *p) {
    skip_blanks(p);
    while (p->line.len > 0 && is_blank(p->line.data[p->line.len - 1]))
        p->line.len--;
    if (is_word(p->line, "then"))
        p->part = PART_SUCCESS;
    else if (is_word(p->line, "else"))
        p->part = PART_FAILURE;
    else if (p->line.len > 0)
        return parse_content(p);
    else if (p->part != PART_END)
        p->part++;
    return NULL;
}

/* Room for what each line may have at most. A word needs one more byte than the text has, a prefix
 * as many again for its end; there is a blank or a quote beside each. */
static void make_room(struct cli_txn *txn, struct bytes text) {
    size_t lines = 1;
    for (size_t i = 0; i < text.len; i++)
        lines += text.data[i] == '\n';
    txn->compares = calloc(lines, sizeof *txn->compares);
    txn->success = calloc(lines, sizeof *txn->success);
    txn->failure = calloc(lines, sizeof *txn->failure);
    txn->memory = malloc(2 * text.len + 2);
    CHECK(txn->compares != NULL && txn->success != NULL && txn->failure != NULL &&
          txn->memory != NULL);
    txn->txn.compares = txn->compares;
    txn->txn.success = txn->success;
    txn->txn.failure = txn->failure;
}

bool cli_txn_parse(struct bytes text, enum cli_encoding encoding, struct cli_txn *ret_txn,
                   char *ret_error, size_t error_size) {
    *ret_txn = (struct cli_txn){0};
    make_room(ret_txn, text);
    struct parser p = {.txn = ret_txn, .encoding = encoding, .free_memory = ret_txn->memory};
    for (size_t number = 1; text.len > 0; number++) {
        const uint8_t *end = memchr(text.data, '\n', text.len);
        size_t len = end != NULL ? (size_t)(end - text.data) : text.len;
        p.line = bytes_of(text.data, len);
        problem wrong = parse_line(&p);
        if (wrong != NULL) {
            (void)snprintf(ret_error, error_size, "line %zu: %s", number, wrong);
            return false;
        }
        len += end != NULL ? 1 : 0;
        text = bytes_of(text.data + len, text.len - len);
    }
    return true;
}

void cli_txn_free(struct cli_txn *txn) {
    free(txn->compares);
    free(txn->success);
    free(txn->failure);
    free(txn->memory);
    *txn = (struct cli_txn){0};
}
