#include "gateway/splitter.h"

static bool is_space(uint8_t byte) {
    return byte == ' ' || byte == '\t' || byte == '\r' || byte == '\n';
}

/* True: the byte ends the outermost object. */
static bool advance(struct gateway__splitter *splitter, uint8_t byte) {
    if (splitter->is_escaped)
        splitter->is_escaped = false;
    else if (byte == '"')
        splitter->is_in_string = !splitter->is_in_string;
    else if (splitter->is_in_string)
        splitter->is_escaped = byte == '\\';
    else if (byte == '{')
        splitter->depth++;
    else if (byte == '}')
        return --splitter->depth == 0;
    return false;
}

size_t gateway__split(struct gateway__splitter *splitter, struct bytes text, bool is_whole) {
    size_t len = 0;
    while (len == 0 && splitter->seen_bytes < text.len) {
        uint8_t byte = text.data[splitter->seen_bytes++];
        if (splitter->depth == 0 && byte != '{' && !is_space(byte))
            len = text.len;
        else if (advance(splitter, byte))
            len = splitter->seen_bytes;
    }
    if (len == 0 && is_whole && splitter->depth > 0)
        len = text.len;
    if (len > 0)
        *splitter = (struct gateway__splitter){0};
    return len;
}
