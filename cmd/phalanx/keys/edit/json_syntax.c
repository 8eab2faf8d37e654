#include "phalanx/keys/edit/json_syntax.h"

#include "base/prefix.h"
#include "base/text.h"

#define DEPTH_MAX 1000 /* of nested objects and arrays; bounds the stack */

#define DIGITS "0123456789"
#define HEX_DIGITS DIGITS "abcdefABCDEF"

/* Each function takes its part from the beginning of `rest`. After a failure, `rest` begins at the
 * error. */

static void skip(struct bytes *rest, size_t len) {
    *rest = bytes_of(rest->data + len, rest->len - len);
}

static bool take_one_of(struct bytes *rest, const char *characters) {
    if (rest->len == 0 || rest->data[0] == '\0' || strchr(characters, rest->data[0]) == NULL)
        return false;
    skip(rest, 1);
    return true;
}

/* False: there was not even one. */
static bool take_all_of(struct bytes *rest, const char *characters) {
    size_t len = rest->len;
    while (take_one_of(rest, characters))
        continue;
    return rest->len < len;
}

static bool take_word(struct bytes *rest, const char *word) {
    if (!has_prefix(*rest, bytes_of_text(word)))
        return false;
    skip(rest, strlen(word));
    return true;
}

static void skip_space(struct bytes *rest) {
    (void)take_all_of(rest, " \t\r\n");
}

static bool take_token(struct bytes *rest, const char *token) {
    skip_space(rest);
    return take_word(rest, token);
}

static bool take_number(struct bytes *rest) {
    (void)take_word(rest, "-");
    if (!take_word(rest, "0") && !take_all_of(rest, DIGITS))
        return false;
    if (take_word(rest, ".") && !take_all_of(rest, DIGITS))
        return false;
    if (!take_one_of(rest, "eE"))
        return true;
    (void)take_one_of(rest, "+-");
    return take_all_of(rest, DIGITS);
}

/* After the backslash. */
static bool take_escape(struct bytes *rest) {
    if (!take_word(rest, "u"))
        return take_one_of(rest, "\"\\/bfnrt");
    for (int i = 0; i < 4; i++)
        if (!take_one_of(rest, HEX_DIGITS))
            return false;
    return true;
}

static bool take_character(struct bytes *rest) {
    if (take_word(rest, "\\"))
        return take_escape(rest);
    size_t len = rest->len > 0 && rest->data[0] >= ' ' ? text_utf8_length(*rest) : 0;
    skip(rest, len);
    return len > 0;
}

/* After the opening quote. */
static bool take_string(struct bytes *rest) {
    while (!take_word(rest, "\""))
        if (!take_character(rest))
            return false;
    return true;
}

static bool take_name(struct bytes *rest) {
    return take_token(rest, "\"") && take_string(rest) && take_token(rest, ":");
}

static bool take_value(struct bytes *rest, unsigned depth) {
    if (take_token(rest, "\""))
        return take_string(rest);
    bool is_object = take_word(rest, "{");
    if (!is_object && !take_word(rest, "["))
        return take_word(rest, "true") || take_word(rest, "false") || take_word(rest, "null") ||
               take_number(rest);
    const char *bracket = is_object ? "}" : "]";
    if (take_token(rest, bracket))
        return true;
    do {
        if (depth == DEPTH_MAX || (is_object && !take_name(rest)) || !take_value(rest, depth + 1))
            return false;
    } while (take_token(rest, ","));
    return take_token(rest, bracket);
}

bool cli_json_is_valid(struct bytes text, size_t *ret_line) {
    struct bytes rest = text;
    bool is_value = text.len > 0 && take_value(&rest, 0);
    if (is_value)
        skip_space(&rest);
    *ret_line = 1;
    for (size_t i = 0; i < text.len - rest.len; i++)
        *ret_line += text.data[i] == '\n';
    return is_value && rest.len == 0;
}

bool cli_json_is_document(struct bytes text) {
    struct bytes rest = text;
    size_t line = 0;
    skip_space(&rest);
    return take_one_of(&rest, "{[\"") && cli_json_is_valid(text, &line);
}
