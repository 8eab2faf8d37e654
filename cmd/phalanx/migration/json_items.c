/* Reads items from JSON: the output of `export`, `scan`, `etcdctl get`, grpcurl and `consul kv
 * export`, an array of items, or one item after another. This file walks the outer brackets, so
 * that an export need not fit in memory; json-c parses all that is inside. */
#include "phalanx/migration/items.h"
#include "phalanx/shared/export_format.h"

#include <json-c/json.h>
#include <stdlib.h>

struct reader {
    struct cli_items *items;
    size_t at; /* offset in the current line */
    struct json_tokener *tokener;
    enum cli_exit end; /* exit status of the first failure */
    bool has_warned;
};

/* The format of an item, which depends on the tool that wrote it. */
enum dialect {
    DIALECT_UNKNOWN, /* detect the dialect from the item's fields */
    DIALECT_PLAIN,
    DIALECT_ETCD,   /* key and value in base64; an empty value is left out */
    DIALECT_CONSUL, /* the value in base64; an empty one may be null */
};

static bool fail(struct reader *r, const char *problem) {
    if (r->end == CLI_EXIT_OK)
        r->end = cli_items_refuse(r->items, problem);
    return false;
}

/* ---- Tokens -------------------------------------------------------------------------------- */

static bool has_input(struct reader *r) {
    if (r->at < r->items->len)
        return true;
    r->at = 0;
    return cli_items_next_line(r->items);
}

/* The next character that is no white space, or EOF. */
static int peek(struct reader *r) {
    while (has_input(r)) {
        r->at += strspn(r->items->line + r->at, " \t\n");
        if (r->at < r->items->len)
            return (uint8_t)r->items->line[r->at];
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
        int len = (int)least(r->items->len - r->at, MIB);
        *ret_value = json_tokener_parse_ex(r->tokener, r->items->line + r->at, len);
        r->at += json_tokener_get_parse_end(r->tokener);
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
        if (!is_decoded)
            return fail(r, encoding == CLI_HEX ? "not valid hexadecimal" : "not valid base64");
    }
    return true;
}

static void warn_once(struct reader *r, const char *doubt) {
    if (!r->has_warned)
        cli_items_warn(r->items, doubt);
    r->has_warned = true;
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

/* Detects the dialect by the item's fields, because any word can look like base64. `export` has the
 * same fields as etcd, but in another order. */
static enum dialect find_dialect(struct reader *r, struct json_object *item) {
    struct json_object *flags = json_object_object_get(item, "flags");
    if (!json_object_is_type(item, json_type_object))
        return DIALECT_PLAIN;
    if (json_object_is_type(flags, json_type_int) || json_object_is_type(flags, json_type_double)) {
        if (json_object_get_uint64(flags) != 0)
            warn_once(r, "has Consul's flags, which are not imported");
        return DIALECT_CONSUL;
    }
    size_t key = position_of(item, "key");
    size_t value = position_of(item, "value");
    size_t created = position_of(item, "create_revision");
    size_t modified = position_of(item, "mod_revision");
    if (position_of(item, "flags") > 0)
        warn_once(r, "has flags that are no number, unlike Consul's, so its value is not decoded");
    if (key == 0 || created == 0 || modified == 0 ||
        (key == 1 && value < modified && modified < created))
        return DIALECT_PLAIN;
    if ((key < created && created < modified && (value == 0 || value > modified)) ||
        position_of(item, "lease") > 0)
        return DIALECT_ETCD;
    if (r->items->encoding == CLI_RAW)
        warn_once(r, "may come from etcdctl, but its fields were reordered. It is imported as it "
                     "is; if it is in base64, use -base64");
    return DIALECT_PLAIN;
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
                                                           : r->items->encoding;
    enum cli_encoding of_value = dialect == DIALECT_PLAIN ? of_key : CLI_BASE64;
    struct bytes key = {0};
    struct bytes value = {0};
    if (take_field(r, item, "key", of_key, false, &key) &&
        take_field(r, item, "value", of_value, dialect == DIALECT_CONSUL, &value)) {
        const struct kv_op op = {.kind = KV_OP_PUT, .put = {.key = key, .value = value}};
        if (key.len > 0 && (value.data || dialect != DIALECT_PLAIN))
            r->end = cli_batch_add(r->items->batch, &op, 1);
        else if (json_object_object_get(item, CLI_EXPORT_FAILURE))
            fail(r, "the export has failed, so there is nothing to import");
        else
            fail(r, "an item must have a \"key\" and a \"value\", as `phalanx export -o json` "
                    "writes them");
    }
    free((void *)key.data);
    free((void *)value.data);
    return r->end == CLI_EXIT_OK;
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
            CHECK(json_object_object_add(object, text, value) == 0);
    }
    json_object_put(name);
    return r->end == CLI_EXIT_OK;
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
    if (r->end == CLI_EXIT_OK && expect(r, '}') && !has_list && !is_empty_response(object))
        put_item(r, object, DIALECT_UNKNOWN);
    if (json_object_get_boolean(json_object_object_get(object, "more")))
        cli_items_warn(r->items, "ends a response that a limit cut off; the source has more keys");
    json_object_put(object);
}

enum cli_exit cli_items_read_json(struct cli_items *items) {
    struct reader r = {.items = items, .tokener = json_tokener_new()};
    CHECK(r.tokener != NULL);
    while (r.end == CLI_EXIT_OK && peek(&r) != EOF) {
        if (takes(&r, '['))
            read_array(&r, DIALECT_UNKNOWN);
        else if (expect(&r, '{'))
            read_object(&r);
    }
    json_tokener_free(r.tokener);
    return r.end;
}
