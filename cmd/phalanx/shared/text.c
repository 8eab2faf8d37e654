#include "phalanx/shared/text.h"

#include "base/prefix.h"

#include <ctype.h>

#define BYTE_ORDER_MARK "\xef\xbb\xbf"
#define ESCAPE '\033' /* begins a color, as in a message of the day */

bool cli_text_is_binary(struct bytes value) {
    for (size_t i = 0; i < value.len; i++)
        if (iscntrl(value.data[i]) && !isspace(value.data[i]) && value.data[i] != ESCAPE)
            return true;
    return false;
}

bool cli_text_is_blank(struct bytes text) {
    text = cli_text_without_mark(text);
    for (size_t i = 0; i < text.len; i++)
        if (!isspace(text.data[i]))
            return false;
    return true;
}

struct bytes cli_text_without_mark(struct bytes text) {
    const struct bytes mark = bytes_of_text(BYTE_ORDER_MARK);
    return has_prefix(text, mark) ? bytes_of(text.data + mark.len, text.len - mark.len) : text;
}

static bool ends_with(struct bytes text, const char *end) {
    size_t len = strlen(end);
    return text.len >= len && memcmp(text.data + text.len - len, end, len) == 0;
}

static struct bytes without_added_newline(struct bytes old, struct bytes text) {
    if (ends_with(old, "\n") || !ends_with(text, "\n"))
        return text;
    bool has_return = ends_with(text, "\r\n") && !ends_with(old, "\r");
    return bytes_of(text.data, text.len - (has_return ? 2 : 1));
}

static bool is_one_line(struct bytes text) {
    return text.len == 0 || memchr(text.data, '\n', text.len) == NULL;
}

struct bytes cli_text_bare_line(struct bytes value) {
    const struct bytes bare =
        without_added_newline(bytes_of_text(""), cli_text_without_mark(value));
    return is_one_line(bare) ? bare : value;
}

struct bytes cli_text_value(struct bytes old, struct bytes saved, bool is_json) {
    bool had_mark = cli_text_without_mark(old).len < old.len;
    const struct bytes unmarked = had_mark ? saved : cli_text_without_mark(saved);
    const struct bytes bare = without_added_newline(old, unmarked);
    if (is_one_line(bare) || bytes_equal(bare, old))
        return bare;
    return is_json ? unmarked : saved;
}
