/* json-c only decodes the strings. Of a whole object, it would silently keep the last of two equal
 * names, change large numbers, and replace half a surrogate pair. */
#include "phalanx/shared/dotenv/flat_json.h"

#include "base/check.h"
#include "base/text.h"

#include <json-c/json.h>
#include <stdlib.h>
#include <strings.h>

static bool fail(struct cli_flat_json *json, const char *problem) {
    json->problem = problem;
    return false;
}

static char peek(struct cli_flat_json *json) {
    json->at += strspn(json->at, " \t\n");
    return *json->at;
}

static bool takes(struct cli_flat_json *json, char wanted) {
    const bool is_there = peek(json) == wanted;
    json->at += is_there;
    return is_there;
}

static bool fail_on_syntax(struct cli_flat_json *json, const char *problem) {
    return fail(json, *json->at == '\0' ? "the JSON is truncated" : problem);
}

static const char *keep(struct cli_flat_json *json, const char *text, size_t len) {
    char *copy = arena_take_zeroed(json->arena, len + 1, 1);
    CHECK(copy != nullptr);
    return memcpy(copy, text, len);
}

/* ---- Strings --------------------------------------------------------------------------------- */

/* `digits` are the possible second digits of the escape. */
static bool is_surrogate(const char *text, const char *digits) {
    return strncasecmp(text, "\\ud", 3) == 0 && strspn(text + 3, digits) > 0;
}

/* Moves from the opening quote to the closing one. */
static bool check_string(struct cli_flat_json *json) {
    const char *pair_end = nullptr; /* the second half of the latest surrogate pair */
    for (json->at++; *json->at != '"'; json->at += json->at[0] == '\\' && json->at[1] ? 2 : 1) {
        const char *at = json->at;
        if ((uint8_t)*at < ' ')
            return fail_on_syntax(json, "a closing quote is missing, or a line break or a tab is "
                                        "not written as \\n or \\t");
        if (strncmp(at, "\\u0000", 6) == 0)
            return fail(json,
                        "a variable cannot hold \\u0000. Store that value with `phalanx put`");
        if (is_surrogate(at, "89abAB") && strnlen(at, 6) == 6 && is_surrogate(at + 6, "cdefCDEF"))
            pair_end = at + 6;
        else if (is_surrogate(at, "89abcdefABCDEF") && at != pair_end)
            return fail(json, "a \\u escape is only half of a character");
    }
    return true;
}

static bool take_string(struct cli_flat_json *json, const char **ret_text) {
    const char *opening = json->at;
    if (!check_string(json))
        return false;
    const char *spelling = keep(json, opening, (size_t)(++json->at - opening));
    if (!text_is_utf8(bytes_of_text(spelling)))
        return fail(json, "the text is not UTF-8. Save the file as UTF-8");
    struct json_object *string = json_tokener_parse(spelling);
    if (string == nullptr)
        return fail(json, "JSON has no such escape. Write a backslash as \\\\");
    *ret_text =
        keep(json, json_object_get_string(string), (size_t)json_object_get_string_len(string));
    json_object_put(string);
    return true;
}

/* ---- Fields ---------------------------------------------------------------------------------- */

static bool is_number(const char *word) {
    char *end = nullptr;
    (void)strtod(word, &end); /* only its spelling matters */
    return end > word && *end == '\0' && word[strspn(word, "0123456789+-.eE")] == '\0';
}

static bool take_value(struct cli_flat_json *json) {
    if (peek(json) == '"')
        return take_string(json, &json->value);
    if (*json->at == '{' || *json->at == '[')
        return fail(json, "the value is an object or a list, but the JSON must be flat, as that of "
                          "`vault kv get -format=json -field=data` is");
    const size_t len = strcspn(json->at, ",} \t\n");
    const char *word = json->value = keep(json, json->at, len);
    if (strcmp(word, "null") == 0)
        return fail(json, "the value is null. Write \"\" for an empty variable, or remove it");
    if (!is_number(word) && strcmp(word, "true") != 0 && strcmp(word, "false") != 0)
        return fail_on_syntax(json, "the value must be in double quotes");
    json->at += len;
    return true;
}

static bool take_field(struct cli_flat_json *json) {
    json->number++;
    if (peek(json) != '"')
        return fail_on_syntax(json, "a name in double quotes must follow { and each comma");
    if (!take_string(json, &json->name))
        return false;
    return takes(json, ':') ? take_value(json) : fail_on_syntax(json, "a : must follow the name");
}

bool cli_dotenv__json_next(struct cli_flat_json *json) {
    CHECK(json->problem == nullptr);
    if (json->number == 0 && !takes(json, '{'))
        return fail(json, "must be one JSON object, such as {\"NAME\": \"value\"}");
    if (takes(json, '}')) {
        json->number = 0;
        return peek(json) != '\0' && fail(json, "text follows the JSON object");
    }
    if (json->number > 0 && !takes(json, ','))
        return fail_on_syntax(json, "a comma or } must follow the value");
    return take_field(json);
}
