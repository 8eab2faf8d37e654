/* The reader alone knows the rules. So this file tries spellings, from the plainest on, and prints
 * the first that the reader turns back into the value. */
#include "phalanx/shared/dotenv/dotenv.h"

#include <ctype.h>
#include <stdlib.h>

struct assignment {
    const char *name;
    const char *value;
};

/* Prints nothing if the spelling does not suit the value. */
typedef void spelling(FILE *out, const struct assignment *a);

/* Only with characters that need no quotes in a shell either. */
static void spell_plainly(FILE *out, const struct assignment *a) {
    for (const char *c = a->value; *c != '\0'; c++)
        if (!isalnum((uint8_t)*c) && strchr("%+,-./:=@[]_", *c) == NULL)
            return;
    (void)fprintf(out, "%s=%s\n", a->name, a->value);
}

/* A carriage return would be read as the end of a line. */
static void spell_in_single_quotes(FILE *out, const struct assignment *a) {
    if (strchr(a->value, '\r') == NULL)
        (void)fprintf(out, "%s='%s'\n", a->name, a->value);
}

static void spell_on_one_line(FILE *out, const struct assignment *a) {
    if (strchr(a->value, '\n') == NULL)
        spell_in_single_quotes(out, a);
}

/* With `refers`, the variable's previous value stands for each $. */
static void put_double_quoted(FILE *out, const struct assignment *a, size_t len, bool refers) {
    (void)fprintf(out, "%s=\"", a->name);
    for (const char *c = a->value; c < a->value + len; c++) {
        if (*c == '\n' || *c == '\r')
            (void)fputs(*c == '\n' ? "\\n" : "\\r", out);
        else if (*c == '"' || *c == '\\')
            (void)fprintf(out, "\\%c", *c);
        else if (*c == '$' && refers)
            (void)fprintf(out, "${%s}", a->name);
        else
            (void)fputc(*c, out);
    }
    (void)fputs("\"\n", out);
}

static void spell_in_double_quotes(FILE *out, const struct assignment *a) {
    put_double_quoted(out, a, strlen(a->value), false);
}

static void spell_without_quotes(FILE *out, const struct assignment *a) {
    if (strchr(a->value, '\r') == NULL)
        (void)fprintf(out, "%s=%s\n", a->name, a->value);
}

/* The readers share no escape for $, and none for a final " or backslash. But none of them looks
 * into the result of a reference, so the variable can be built from its own previous value. */
static void spell_in_steps(FILE *out, const struct assignment *a) {
    size_t len = strlen(a->value);
    while (len > 0 && strchr("\"\\", a->value[len - 1]) != NULL)
        len--;
    (void)fprintf(out, "# No quotes can hold the value of %s, so it is set in steps.\n", a->name);
    if (strchr(a->value, '$') != NULL)
        (void)fprintf(out, "%s='$'\n", a->name);
    put_double_quoted(out, a, len, true);
    if (a->value[len] != '\0')
        (void)fprintf(out, "%s=${%s}%s\n", a->name, a->name, a->value + len);
}

static bool sets_only(const char *text, const struct assignment *a) {
    struct cli_dotenv dotenv = {0};
    const char *value = cli_dotenv_parse(&dotenv, text) ? cli_dotenv_find(&dotenv, a->name) : NULL;
    bool is_exact = value != NULL && strcmp(value, a->value) == 0 && !dotenv.variables->next;
    cli_dotenv_close(&dotenv);
    return is_exact;
}

static bool print_if_exact(FILE *out, spelling *spell, const struct assignment *a) {
    char *text = NULL;
    size_t len = 0;
    FILE *draft = open_memstream(&text, &len);
    CHECK(draft != NULL);
    spell(draft, a);
    CHECK(fclose(draft) == 0);
    bool is_exact = sets_only(text, a);
    if (is_exact)
        (void)fputs(text, out); /* the caller checks its stream */
    free(text);
    return is_exact;
}

bool cli_dotenv_print(FILE *out, struct bytes name, struct bytes value) {
    static spelling *const spellings[] = {spell_plainly,          spell_on_one_line,
                                          spell_in_double_quotes, spell_in_single_quotes,
                                          spell_without_quotes,   spell_in_steps};
    CHECK(cli_dotenv_is_name(name));
    char *name_text = strndup((const char *)name.data, name.len);
    char *value_text = strndup(value.len > 0 ? (const char *)value.data : "", value.len);
    CHECK(name_text != NULL && value_text != NULL);
    const struct assignment assignment = {name_text, value_text};
    bool has_zero_byte = strlen(value_text) < value.len, is_printed = false;
    for (size_t i = 0; !has_zero_byte && !is_printed && i < sizeof spellings / sizeof *spellings;
         i++)
        is_printed = print_if_exact(out, spellings[i], &assignment);
    free(name_text);
    free(value_text);
    return is_printed;
}
