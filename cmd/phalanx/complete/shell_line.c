#include "phalanx/complete/shell_line.h"

#include "phalanx/output/output.h"

#include <ctype.h>
#include <stdlib.h>

/* ---- Reading --------------------------------------------------------------------------------- */

struct splitter {
    struct cli_shell_line *line;
    const char *rest;
    char *to; /* in the line's memory */
};

/* Takes up to `count_max` digits of a number. */
static char take_digits(struct splitter *s, const char *digits, size_t count_max, int base) {
    char number[4] = "";
    size_t count = least(strspn(s->rest, digits), count_max);
    memcpy(number, s->rest, count);
    s->rest += count;
    return (char)strtol(number, NULL, base);
}

/* After a backslash within $'...'. */
static char take_c_escape(struct splitter *s) {
    static const char letters[] = "abefnrtv", characters[] = "\a\b\033\f\n\r\t\v";
    if (*s->rest >= '0' && *s->rest <= '7')
        return take_digits(s, "01234567", 3, 8);
    char c = *s->rest++;
    if (c == 'x')
        return take_digits(s, "0123456789abcdefABCDEF", 2, 16);
    const char *letter = strchr(letters, c);
    if (letter != NULL)
        return characters[letter - letters];
    return c;
}

/* After $'. */
static void take_c_string(struct splitter *s) {
    while (*s->rest != '\0' && *s->rest != '\'') {
        char c = *s->rest++;
        if (c == '\\' && *s->rest != '\0')
            c = take_c_escape(s);
        *s->to++ = c;
    }
    s->line->is_in_escape = *s->rest == '\0';
    s->rest += *s->rest != '\0';
}

/* After a backslash that is not within single quotes. */
static void take_escape(struct splitter *s) {
    if (*s->rest == '\0')
        s->line->is_in_escape = true;
    else if (*s->rest == '\n')
        s->rest++;
    else if (s->line->quote == '"' && strchr("$`\"\\", *s->rest) == NULL)
        *s->to++ = '\\';
    else
        *s->to++ = *s->rest++;
}

static void take_word(struct splitter *s) {
    struct cli_shell_line *line = s->line;
    line->words[line->count++] = s->to;
    while (*s->rest != '\0' && (line->quote != 0 || !isspace((uint8_t)*s->rest))) {
        char c = *s->rest++;
        if (c == line->quote) {
            line->quote = 0;
        } else if (c == '\\' && line->quote != '\'') {
            take_escape(s);
        } else if (line->quote == 0 && (c == '\'' || c == '"')) {
            line->quote = c;
        } else if (line->quote == 0 && c == '$' && *s->rest == '\'') {
            s->rest++;
            take_c_string(s);
        } else {
            *s->to++ = c;
        }
    }
    *s->to++ = '\0';
}

static void skip_space(struct splitter *s) {
    while (isspace((uint8_t)*s->rest) || strncmp(s->rest, "\\\n", 2) == 0)
        s->rest++;
}

void cli_shell_line_split(struct cli_shell_line *ret_line, const char *text) {
    size_t len = strlen(text);
    *ret_line = (struct cli_shell_line){.words = (const char **)calloc(len + 1, sizeof(char *)),
                                        .memory = malloc(len + 1)};
    CHECK(ret_line->words != NULL && ret_line->memory != NULL);
    struct splitter s = {ret_line, text, ret_line->memory};
    do {
        skip_space(&s);
        take_word(&s);
    } while (*s.rest != '\0');
}

void cli_shell_line_close(struct cli_shell_line *line) {
    free((void *)line->words);
    free(line->memory);
}

/* ---- Writing --------------------------------------------------------------------------------- */

size_t cli_shell_line_literal_length(const struct cli_shell_line *line, struct bytes text) {
    uint8_t c = text.data[0];
    size_t len = cli_printable_length(text);
    if (len != 1)
        return len;
    if (line->quote == '\'')
        return c != '\'';
    if (line->quote == '"')
        return strchr("$`\"\\!", c) == NULL;
    return isalnum(c) || strchr("/._-:,@=+%", c) != NULL;
}

/* Open quotes are closed before the escape, and opened again after it. */
static void print_escape(FILE *out, const char *quote, struct bytes text) {
    if (cli_printable_length(text) > 0)
        (void)fprintf(out, "%s\\%c%s", quote, text.data[0], quote);
    else
        (void)fprintf(out, "%s$'\\x%02x'%s", quote, text.data[0], quote);
}

void cli_shell_line_print_rest(FILE *out, const struct cli_shell_line *line, const char *replaced,
                               struct bytes rest) {
    const char quote[] = {line->quote, '\0'};
    bool is_literal = true;
    /* readline takes a quote at the beginning for the one that is already open. */
    if (*replaced == '\0' && rest.len > 0 && cli_shell_line_literal_length(line, rest) == 0)
        (void)fputs(quote, out);
    (void)fputs(replaced, out);
    while (rest.len > 0) {
        size_t len = cli_shell_line_literal_length(line, rest);
        is_literal = len > 0;
        if (is_literal)
            (void)fwrite(rest.data, 1, len, out);
        else
            print_escape(out, quote, rest);
        len += !is_literal;
        rest = bytes_of(rest.data + len, rest.len - len);
    }
    if (!is_literal) /* and one at the end for the closing quote, which it otherwise adds itself */
        (void)fputs(quote, out);
}
