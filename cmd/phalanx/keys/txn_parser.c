#include "phalanx/keys/txn_parser.h"

#include "phalanx/keys/txn_words.h"

#include <stdio.h>
#include <stdlib.h>

#define TOO_MANY_WORDS "unexpected text at the end of the line; quote words with spaces"

enum part { PART_COMPARES, PART_SUCCESS, PART_FAILURE, PART_END };

struct parser {
    struct cli_txn *txn;
    enum cli_encoding encoding;
    enum part part;
    bool has_keyword[PART_END + 1]; /* `then` or `else` begins this part, so no empty line does */
    struct cli_words words;
};

/* An error message, or NULL on success. */
typedef const char *problem;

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

/* Rejects unsupported operators such as >=, whose tail would otherwise be read as the value. */
static problem take_relation(struct cli_words *words, enum kv_relation *ret_relation) {
    static const struct {
        const char *sign;
        enum kv_relation relation;
    } signs[] = {
        {"==", KV_EQUAL}, {"=", KV_EQUAL}, {">", KV_GREATER}, {"<", KV_LESS}, {"!=", KV_NOT_EQUAL}};
    for (size_t i = 0; i < sizeof signs / sizeof signs[0]; i++) {
        if (!cli_words_skip(words, signs[i].sign))
            continue;
        if (words->line.len > 0 && strchr("=<>", words->line.data[0]))
            break;
        *ret_relation = signs[i].relation;
        return NULL;
    }
    return "expected one of = != < > after (KEY)";
}

static problem parse_compare(struct parser *p) {
    struct cli_words *words = &p->words;
    struct kv_compare *compare = &p->txn->compares[p->txn->txn.compare_count++];
    if (!find_target(cli_words_take_plain(words, "("), &compare->target) ||
        !cli_words_skip(words, "("))
        return "a compare begins with value(KEY), version(KEY), create(KEY), mod(KEY) or "
               "lease(KEY); an empty line ends the compares";
    problem wrong = cli_words_take(words, ")", p->encoding, &compare->span.key);
    if (wrong != NULL)
        return wrong;
    if (!cli_words_skip(words, ")"))
        return "a bracket is not closed";
    wrong = take_relation(words, &compare->relation);
    if (wrong != NULL)
        return wrong;
    if (compare->target == KV_COMPARE_VALUE)
        return cli_words_take(words, "", p->encoding, &compare->value);
    return cli_words_take_number(words, compare->target == KV_COMPARE_LEASE ? 16 : 10,
                                 &compare->number);
}

/* ---- Operations ---------------------------------------------------------------------------- */

/* An option of an operation. A list of them ends with a NULL name. */
struct option {
    const char *name;
    bool *is_on;     /* destination of a boolean option, or NULL */
    int64_t *number; /* destination of a numeric option in `base`, or NULL */
    int base;
};

struct operands {
    struct bytes words[2];
    size_t count;
    bool has_doubtful; /* an operand may be an unknown option or a comment */
};

/* Consumes an option with one or two dashes. Returns NULL and consumes nothing if none matches. */
static const struct option *take_option(struct cli_words *words, const struct option *options) {
    struct cli_words rest = *words;
    if (!cli_words_skip(&rest, "--") && !cli_words_skip(&rest, "-"))
        return NULL;
    struct bytes name = cli_words_take_plain(&rest, "=");
    for (; options->name; options++) {
        if (is_word(name, options->name)) {
            *words = rest;
            return options;
        }
    }
    return NULL;
}

static problem set_option(struct cli_words *words, const struct option *option) {
    if (option->number) {
        (void)cli_words_skip(words, "="); /* a blank may precede the value instead */
        return cli_words_take_number(words, option->base, option->number)
                   ? "the option needs a number"
                   : NULL;
    }
    struct bytes value = cli_words_take_plain(words, "");
    *option->is_on = value.len == 0 || is_word(value, "=true");
    return *option->is_on || is_word(value, "=false") ? NULL : "the option must be true or false";
}

/* Options may stand anywhere before a "--". */
static problem take_operands(struct parser *p, const struct option *options,
                             struct operands *operands) {
    struct cli_words *words = &p->words;
    bool has_options = true;
    problem wrong = NULL;
    for (int next; wrong == NULL && (next = cli_words_peek(words)) >= 0;) {
        struct cli_words rest = *words;
        const struct option *option = has_options ? take_option(words, options) : NULL;
        if (option) {
            wrong = set_option(words, option);
        } else if (has_options && is_word(cli_words_take_plain(&rest, ""), "--") &&
                   cli_words_peek(&rest) >= 0) {
            has_options = false;
            *words = rest;
        } else if (operands->count == 2) {
            wrong = next == '-' ? "this operation has no such option" : TOO_MANY_WORDS;
        } else {
            operands->has_doubtful |= has_options && (next == '-' || next == '#');
            wrong = cli_words_take(words, "", p->encoding, &operands->words[operands->count++]);
        }
    }
    return wrong == NULL && operands->count == 0 ? "an argument is missing" : wrong;
}

static problem parse_put(struct parser *p, struct kv_put *put) {
    const struct option options[] = {
        {"lease", .number = &put->lease, .base = 16},
        {"prev-kv", .is_on = &put->wants_previous},
        {"ignore-value", .is_on = &put->keeps_value},
        {"ignore-lease", .is_on = &put->keeps_lease},
        {0},
    };
    struct operands operands = {0};
    problem wrong = take_operands(p, options, &operands);
    put->key = operands.words[0];
    put->value = operands.words[1];
    return wrong == NULL && operands.count < 2 && !put->keeps_value ? "an argument is missing"
                                                                    : wrong;
}

/* Maximum number of options of a get or delete, excluding -prefix and -from-key. */
#define OPTIONS_MAX 3

static problem parse_span(struct parser *p, const struct option options[static OPTIONS_MAX],
                          struct kv_span *span) {
    const struct bytes zero = bytes_of("", 1); /* the smallest key; as a range end, unbounded */
    bool is_prefix = false;
    bool is_from_key = false;
    struct option all[OPTIONS_MAX + 3] = {{"prefix", .is_on = &is_prefix},
                                          {"from-key", .is_on = &is_from_key}};
    struct operands operands = {0};
    memcpy(&all[2], options, OPTIONS_MAX * sizeof *options);
    problem wrong = take_operands(p, all, &operands);
    if (wrong != NULL)
        return wrong;
    if (operands.count == 2 && operands.has_doubtful)
        return "this operation has no such option; quote a key that begins with - or #";
    if (operands.count + is_prefix + is_from_key > 2)
        return "END, -prefix and -from-key exclude each other";
    *span = (struct kv_span){operands.words[0], operands.words[1]};
    if (is_from_key)
        *span = (struct kv_span){span->key.len > 0 ? span->key : zero, zero};
    if (is_prefix) {
        *span = kv_prefix_span(span->key, p->words.free_memory);
        p->words.free_memory += span->key.len;
    }
    return NULL;
}

static problem parse_op(struct parser *p, struct kv_op *op) {
    struct bytes name = cli_words_take_plain(&p->words, "");
    if (is_word(name, "put")) {
        op->kind = KV_OP_PUT;
        return parse_put(p, &op->put);
    }
    if (is_word(name, "get")) {
        const struct option options[OPTIONS_MAX] = {
            {"rev", .number = &op->range.revision, .base = 10},
            {"limit", .number = &op->range.limit, .base = 10},
            {"keys-only", .is_on = &op->range.is_keys_only},
        };
        op->kind = KV_OP_RANGE;
        return parse_span(p, options, &op->range.span);
    }
    if (is_word(name, "delete") || is_word(name, "del")) {
        const struct option options[OPTIONS_MAX] = {
            {"prev-kv", .is_on = &op->delete.wants_previous}};
        op->kind = KV_OP_DELETE;
        return parse_span(p, options, &op->delete.span);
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
    case PART_END: return "unexpected text after the third part of the transaction";
    }
    return wrong == NULL && cli_words_peek(&p->words) >= 0 ? TOO_MANY_WORDS : wrong;
}

/* Returns the part that a `then` or `else` line begins, or PART_COMPARES for any other line. */
static enum part keyword_of(struct bytes line) {
    struct cli_words words = {.line = line};
    enum part part = PART_COMPARES;
    if (cli_words_skip(&words, "then"))
        part = PART_SUCCESS;
    else if (cli_words_skip(&words, "else"))
        part = PART_FAILURE;
    return cli_words_peek(&words) < 0 ? part : PART_COMPARES;
}

static problem parse_line(struct parser *p) {
    enum part named = keyword_of(p->words.line);
    int first = cli_words_peek(&p->words);
    if (memchr(p->words.line.data, '\0', p->words.line.len))
        return "it has a zero byte: save the file as UTF-8";
    if (named != PART_COMPARES)
        p->part = named;
    else if (first >= 0)
        return first == '#' ? NULL : parse_content(p);
    else if (p->part != PART_END && !p->has_keyword[p->part + 1])
        p->part++;
    return NULL;
}

static struct bytes take_line(struct bytes *text) {
    const uint8_t *end = memchr(text->data, '\n', text->len);
    struct bytes line = bytes_of(text->data, end != NULL ? (size_t)(end - text->data) : text->len);
    size_t taken = line.len + (end != NULL);
    *text = bytes_of(text->data + taken, text->len - taken);
    return line;
}

/* Allocates for the worst case. A word needs its length plus a NUL, which the adjacent blank or
 * quote accounts for. A prefix needs the same length again for its range end. */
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
    struct parser p = {.txn = ret_txn, .encoding = encoding, .words.free_memory = ret_txn->memory};
    for (struct bytes rest = text; rest.len > 0;)
        p.has_keyword[keyword_of(take_line(&rest))] = true;
    p.has_keyword[PART_END] = p.has_keyword[PART_FAILURE];
    for (size_t number = 1; text.len > 0; number++) {
        p.words.line = take_line(&text);
        problem wrong = parse_line(&p);
        if (wrong != NULL) {
            (void)snprintf(ret_error, error_size, "line %zu: %s", number, wrong);
            return false;
        }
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
