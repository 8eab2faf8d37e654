#include "base/secret.h"

#include "base/bytes.h"

#define HIDDEN "(hidden)"

#define DIGITS "0123456789"
#define UPPER "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define LOWER "abcdefghijklmnopqrstuvwxyz"
#define HEX DIGITS "abcdefABCDEF"
#define BASE64 DIGITS UPPER LOWER "+/-_"

/* A key that was cut or mistyped is still worth hiding. */
#define KEY_LEN_MIN ((size_t)32)

/* Each of these returns the length of the secret at the start of `text`; 0: there is none. */

/* A PEM block. If its END line is missing, the secret extends to the closing quote. */
static size_t pem_len(const char *text) {
    if (strncmp(text, "-----BEGIN", strlen("-----BEGIN")) != 0)
        return 0;
    const char *last_line = strstr(text, "-----END");
    const char *end = last_line ? strstr(last_line + strlen("-----END"), "-----") : NULL;
    return end ? (size_t)(end - text) + strlen("-----") : strcspn(text, "\"");
}

/* NAME:PASSWORD, up to the last @ of a word. */
static size_t credentials_len(const char *text) {
    size_t name_len = strcspn(text, " \"/:=,");
    if (text[name_len] != ':' || strncmp(text + name_len, "://", strlen("://")) == 0)
        return 0;
    size_t len = strcspn(text, " \"");
    while (len > name_len && text[len] != '@')
        len--;
    return len > name_len ? len : 0;
}

static bool has_long_hex(const char *text, size_t len) {
    for (size_t i = 0; i < len; i++)
        if (strspn(text + i, HEX) >= KEY_LEN_MIN)
            return true;
    return false;
}

static int kind_of(char c) {
    return strchr(UPPER, c) ? 1 : strchr(LOWER, c) ? 2 : strchr(DIGITS, c) ? 3 : 0;
}

/* Random base64 changes between upper case, lower case and digits at most characters. Paths and
 * names, which have the same alphabet, rarely do. */
static bool is_random(const char *text, size_t len) {
    size_t uppers = 0, changes = 0;
    for (size_t i = 1; i < len; i++) {
        int kind = kind_of(text[i]), before = kind_of(text[i - 1]);
        uppers += kind == 1;
        changes += kind != 0 && before != 0 && kind != before;
    }
    return uppers * 10 >= len && changes * 10 >= 3 * len;
}

static size_t key_len(const char *text) {
    size_t len = strspn(text, BASE64);
    if (len < KEY_LEN_MIN)
        return 0;
    bool is_hex = !memchr(text, '/', len) && has_long_hex(text, len);
    /* Valid trailing padding identifies the text as base64. */
    bool is_padded = text[len] == '=' && strchr("=\",: ", text[len + 1]) && len % 4 >= 2;
    return is_hex || is_padded || is_random(text, len) ? len : 0;
}

void secret_hide(char *line, size_t capacity) {
    const size_t hidden_len = strlen(HIDDEN);
    for (size_t at = 0; line[at] != '\0'; at++) {
        bool is_in_word = at > 0 && strchr(BASE64, line[at - 1]);
        size_t len = pem_len(line + at);
        len = len > 0 ? len : credentials_len(line + at);
        len = len > 0 || is_in_word ? len : key_len(line + at);
        if (len == 0)
            continue;
        if (at + hidden_len >= capacity) {
            line[at] = '\0';
            return;
        }
        size_t rest = least(strlen(line + at + len), capacity - 1 - at - hidden_len);
        memmove(line + at + hidden_len, line + at + len, rest);
        memcpy(line + at, HIDDEN, hidden_len);
        line[at + hidden_len + rest] = '\0';
        at += hidden_len - 1;
    }
}

const char *secret_path_shown(const char *path) {
    return strpbrk(path, "/.") ? path : HIDDEN;
}
