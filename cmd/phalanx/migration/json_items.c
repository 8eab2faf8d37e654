/* Reads items from JSON: the output of `export`, `scan`, `etcdctl get`, grpcurl and `consul kv
 * export`, an array of items, or one item after another. This file walks the outer brackets, so
 * that an export need not fit in memory; json-c parses all that is inside. */
#include "base/text.h"
#include "phalanx/migration/items.h"
#include "phalanx/shared/export_format.h"

#include <ctype.h>
#include <errno.h>
#include <json-c/json.h>
#include <stdlib.h>

struct reader {
    struct cli_items *items;
    size_t at; /* offset in the current piece */
    struct json_tokener *tokener;
    /* Of the items whose fields do not tell their dialect: */
    bool has_base64_value; /* one that is hardly anything else */
    bool has_plain_value;  /* one that cannot be base64 */
    bool has_plain_key;
    /* Of etcd's items: */
    uint64_t valueless_count;
    bool has_value;
};

/* The format of an item, which depends on the tool that wrote it. */
enum dialect {
    DIALECT_UNKNOWN, /* detect the dialect from the item's fields */
    DIALECT_PLAIN,
    DIALECT_ETCD,   /* key and value in base64; an empty value is left out */
    DIALECT_CONSUL, /* the value in base64; an empty one may be null */
};

static bool fail(struct reader *r, const char *problem) {
    return cli_items_refuse(r->items, problem);
}

static bool is_ok(const struct reader *r) {
    return r->items->end == CLI_EXIT_OK;
}

/* ---- Tokens -------------------------------------------------------------------------------- */

static bool has_input(struct reader *r) {
    if (r->at < r->items->piece.len)
        return true;
    r->at = 0;
    return cli_items_next_piece(r->items);
}

/* The next character that is no white space, or EOF. */
static int peek(struct reader *r) {
    for (; has_input(r); r->at++) {
        uint8_t c = r->items->piece.data[r->at];
        if (c != ' ' && c != '\t' && c != '\n')
            return c;
    }
    return EOF;
}

static bool takes(struct reader *r, char wanted) {
    bool is_there = peek(r) == wanted;
    r->at += is_there;
    return is_there;
}

static bool expect(struct reader *r, char wanted) {
    char problem[48];
    snprintf(problem, sizeof problem, "invalid JSON: expected %c", wanted);
    return takes(r, wanted) || fail(r, peek(r) == EOF ? "the JSON is truncated" : problem);
}

/* The caller owns the value. JSON's null is NULL. */
static bool take_value(struct reader *r, struct json_object **ret_value) {
    json_tokener_reset(r->tokener);
    while (has_input(r)) {
        const uint8_t *text = r->items->piece.data + r->at;
        *ret_value = json_tokener_parse_ex(r->tokener, (const char *)text,
                                           (int)(r->items->piece.len - r->at));
        size_t len = json_tokener_get_parse_end(r->tokener);
        r->at += len;
        if (!cli_items_count_text(r->items, bytes_of(text, len)))
            return false;
        enum json_tokener_error error = json_tokener_get_error(r->tokener);
        if (error != json_tokener_continue)
            return error == json_tokener_success || fail(r, json_tokener_error_desc(error));
    }
    return fail(r, "the JSON is truncated");
}

/* ---- Items --------------------------------------------------------------------------------- */

/* Decode `name`, `name`_hex or `name`_base64 into memory that the caller frees. Without any of
 * them, `bytes` stays as it is. */
static bool take_field(struct reader *r, struct json_object *item, const char *name,
                       enum cli_encoding plain, bool is_nullable, struct bytes *bytes) {
    static const char *const suffixes[] = {
        [CLI_RAW] = "", [CLI_HEX] = "_hex", [CLI_BASE64] = "_base64"};
    for (enum cli_encoding form = CLI_RAW; form <= CLI_BASE64; form++) {
        char full_name[16];
        struct json_object *field = NULL;
        snprintf(full_name, sizeof full_name, "%s%s", name, suffixes[form]);
        if (!json_object_object_get_ex(item, full_name, &field) || (!field && is_nullable))
            continue;
        if (bytes->data || !json_object_is_type(field, json_type_string))
            return fail(r, "the key and the value must be one string each");
        enum cli_encoding encoding = form == CLI_RAW ? plain : form;
        const char *text = json_object_get_string(field);
        size_t len = (size_t)json_object_get_string_len(field);
        uint8_t *data = malloc(len + 1);
        CHECK(data != NULL);
        memcpy(data, text, len);
        bool is_decoded = encoding == CLI_RAW || cli_decode(encoding, text, data, &len);
        *bytes = bytes_of(data, len);
        if (encoding == CLI_RAW && !text_is_utf8(*bytes))
            return cli_items_doubt(r->items, "the text is not UTF-8. Save the file as UTF-8");
        if (!is_decoded)
            return fail(r, encoding == CLI_HEX ? "not valid hexadecimal" : "not valid base64");
    }
    return true;
}

/* Returns the 1-based position of the field in `item`, or 0 if the field is absent. */
static size_t position_of(struct json_object *item, const char *wanted) {
    size_t position = 0;
    json_object_object_foreach(item, name, value) {
        (void)value;
        position++;
        if (strcmp(name, wanted) == 0)
            return position;
    }
    return 0;
}

enum look { LOOKS_PLAIN, LOOKS_LIKE_EITHER, LOOKS_LIKE_BASE64 };

/* Short words and numbers, such as true and 8080, are valid base64 too. But they have no padding,
 * and decode to no text. */
static enum look look_of(struct json_object *field) {
    if (!json_object_is_type(field, json_type_string))
        return LOOKS_PLAIN;
    const char *text = json_object_get_string(field);
    size_t len = strlen(text), decoded_len = 0;
    uint8_t *decoded = malloc(len + 1);
    CHECK(decoded != NULL);
    bool is_valid = len % 4 == 0 && cli_decode(CLI_BASE64, text, decoded, &decoded_len);
    bool is_text = is_valid && len > 0 && text_is_utf8(bytes_of(decoded, decoded_len));
    free(decoded);
    if (!is_valid)
        return LOOKS_PLAIN;
    bool has_upper = false, has_lower = false;
    for (const char *c = text; *c != '\0'; c++) {
        has_upper |= isupper((uint8_t)*c) != 0;
        has_lower |= islower((uint8_t)*c) != 0;
    }
    bool is_long_mix = len >= 16 && has_upper && has_lower;
    return is_text || is_long_mix || strchr(text, '=') ? LOOKS_LIKE_BASE64 : LOOKS_LIKE_EITHER;
}

static void note_looks(struct reader *r, struct json_object *item) {
    struct json_object *value = json_object_object_get(item, "value");
    if (r->has_plain_value || value == NULL || r->items->load != NULL)
        return;
    enum look look = look_of(value);
    r->has_base64_value |= look == LOOKS_LIKE_BASE64;
    r->has_plain_value |= look == LOOKS_PLAIN;
    r->has_plain_key |= look_of(json_object_object_get(item, "key")) == LOOKS_PLAIN;
}

/* Detects the dialect by the item's fields, because any word can look like base64. `export` has the
 * same fields as etcd, but in another order. */
static enum dialect find_dialect(struct reader *r, struct json_object *item) {
    struct json_object *flags = json_object_object_get(item, "flags");
    if (!json_object_is_type(item, json_type_object))
        return DIALECT_PLAIN;
    if (flags != NULL && json_object_get_uint64(flags) != 0)
        cli_items_doubt(r->items,
                        "the item has Consul's flags, which would be lost. Set them to 0");
    if (json_object_is_type(flags, json_type_int) || json_object_is_type(flags, json_type_double))
        return DIALECT_CONSUL;
    size_t key = position_of(item, "key");
    size_t value = position_of(item, "value");
    size_t created = position_of(item, "create_revision");
    size_t modified = position_of(item, "mod_revision");
    if (key == 0) /* only Phalanx has key_hex and key_base64 */
        return DIALECT_PLAIN;
    if (created > 0 && modified > 0) {
        if (key == 1 && value < modified && modified < created)
            return DIALECT_PLAIN;
        if ((key < created && created < modified && (value == 0 || value > modified)) ||
            json_object_is_type(json_object_object_get(item, "lease"), json_type_int))
            return DIALECT_ETCD;
    }
    if (r->items->flags->has_base64_values)
        return DIALECT_CONSUL;
    note_looks(r, item);
    return DIALECT_PLAIN;
}

/* Phalanx writes a lease in hexadecimal, and etcd as a number. */
static void take_lease(struct json_object *object, struct cli_item *item) {
    struct json_object *lease = json_object_object_get(object, "lease");
    struct json_object *ttl = json_object_object_get(object, "ttl");
    const char *text = lease != NULL ? json_object_get_string(lease) : "";
    item->ttl_s = json_object_get_int64(ttl);
    item->has_lease = text[strspn(text, "0")] != '\0' || item->ttl_s > 0;
    if (json_object_is_type(lease, json_type_int)) {
        item->lease = json_object_get_int64(lease);
    } else {
        char *end = NULL;
        errno = 0;
        uint64_t id = strtoull(text, &end, 16);
        item->lease = *end == '\0' && errno == 0 ? (int64_t)id : 0;
    }
    item->has_ttl = item->lease != 0 && json_object_is_type(ttl, json_type_int);
}

/* Protobuf's JSON, which grpcurl prints, has names in camel case or 64-bit numbers as strings. */
static bool is_protobuf(struct json_object *item) {
    return json_object_object_get(item, "modRevision") ||
           json_object_is_type(json_object_object_get(item, "mod_revision"), json_type_string);
}

static bool put_item(struct reader *r, struct json_object *item, enum dialect dialect) {
    if (is_protobuf(item))
        dialect = DIALECT_ETCD;
    else if (dialect == DIALECT_UNKNOWN)
        dialect = find_dialect(r, item);
    enum cli_encoding of_key = dialect == DIALECT_ETCD     ? CLI_BASE64
                               : dialect == DIALECT_CONSUL ? CLI_RAW
                                                           : r->items->flags->encoding;
    enum cli_encoding of_value = dialect == DIALECT_PLAIN ? of_key : CLI_BASE64;
    struct cli_item taken = {0};
    take_lease(item, &taken);
    if (take_field(r, item, "key", of_key, false, &taken.key) &&
        take_field(r, item, "value", of_value, dialect == DIALECT_CONSUL, &taken.value)) {
        r->valueless_count += dialect == DIALECT_ETCD && !taken.value.data && !taken.has_lease;
        r->has_value |= taken.value.data != NULL;
        if (taken.key.len > 0 && (taken.value.data || dialect != DIALECT_PLAIN))
            cli_items_put(r->items, &taken);
        else if (json_object_object_get(item, CLI_EXPORT_FAILURE))
            fail(r, "the export has failed");
        else
            fail(r, "an item must have a \"key\" and a \"value\", as `phalanx export -o json` "
                    "writes them. To store an object of names and values, use `phalanx push "
                    "FILE PREFIX`");
    }
    free((void *)taken.key.data);
    free((void *)taken.value.data);
    return is_ok(r);
}

/* Imports an array of items. The opening bracket is already consumed. */
static bool read_array(struct reader *r, enum dialect dialect) {
    while (peek(r) != ']') {
        struct json_object *item = NULL;
        bool is_put = take_value(r, &item) && put_item(r, item, dialect);
        json_object_put(item);
        if (!is_put)
            return false;
        if (!takes(r, ','))
            break;
    }
    return expect(r, ']');
}

/* A list of items is imported at once. Any other member goes into `object`. */
static bool read_member(struct reader *r, struct json_object *object, bool *has_list) {
    struct json_object *name = NULL;
    struct json_object *value = NULL;
    if (peek(r) != '"')
        return expect(r, '"');
    if (take_value(r, &name) && expect(r, ':')) {
        const char *text = json_object_get_string(name);
        bool is_etcd = strcmp(text, "kvs") == 0;
        if ((is_etcd || strcmp(text, "items") == 0) && takes(r, '['))
            *has_list = read_array(r, is_etcd ? DIALECT_ETCD : DIALECT_PLAIN);
        else if (take_value(r, &value))
            CHECK(json_object_object_add(object, text, json_object_get(value)) == 0);
    }
    json_object_put(name);
    json_object_put(value);
    return is_ok(r);
}

/* etcd and grpcurl leave out the list when no key matches. */
static bool is_empty_response(struct json_object *object) {
    struct json_object *header = json_object_object_get(object, "header");
    return json_object_object_length(object) == 1 &&
           json_object_object_get(header ? header : object, "revision");
}

/* Imports an object that is an item or has a list of items. The opening brace is consumed. */
static void read_object(struct reader *r) {
    struct json_object *object = json_object_new_object();
    bool has_list = false;
    CHECK(object != NULL);
    while (peek(r) != '}' && read_member(r, object, &has_list) && takes(r, ','))
        continue;
    if (is_ok(r) && expect(r, '}') && !has_list && !is_empty_response(object))
        put_item(r, object, DIALECT_UNKNOWN);
    if (json_object_get_boolean(json_object_object_get(object, "more")))
        cli_items_doubt(r->items, "a limit or a failure has cut off this response, and the source "
                                  "has more keys. Read them all");
    json_object_put(object);
}

/* These doubts depend on all items. */
static void check_file(struct reader *r) {
    const struct cli_flags *flags = r->items->flags;
    if (r->valueless_count > 1 && !r->has_value)
        cli_items_doubt(r->items, "no key has a value, as with --keys-only. Read the values too");
    if (!r->has_base64_value || r->has_plain_value || flags->encoding != CLI_RAW)
        return;
    cli_items_doubt(r->items,
                    r->has_plain_key
                        ? "all values look like base64. Give -base64-values to decode them"
                        : "all keys and values look like base64. Give -base64 to decode both, "
                          "-base64-values to decode the values");
}

void cli_items_read_json(struct cli_items *items) {
    struct reader r = {.items = items, .tokener = json_tokener_new()};
    CHECK(r.tokener != NULL);
    while (is_ok(&r) && peek(&r) != EOF) {
        if (takes(&r, '['))
            read_array(&r, DIALECT_UNKNOWN);
        else if (expect(&r, '{'))
            read_object(&r);
    }
    check_file(&r);
    json_tokener_free(r.tokener);
}
