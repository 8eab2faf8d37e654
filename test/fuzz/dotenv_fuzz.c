/* Any text as a .env file, and as a value: a refusal names a line, and what is printed is read back
 * exactly. */
#include "base/text.h"
#include "phalanx/shared/dotenv/dotenv.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_round_trip(const char *value) {
    char *text = NULL;
    size_t len = 0;
    struct cli_dotenv again = {0};
    FILE *out = open_memstream(&text, &len);
    CHECK(out != NULL);
    bool is_printed = cli_dotenv_print(out, bytes_of_text("A"), bytes_of_text(value));
    CHECK(fclose(out) == 0);
    if (is_printed)
        CHECK(cli_dotenv_parse(&again, text) && strcmp(cli_dotenv_find(&again, "A"), value) == 0);
    else
        CHECK(!text_is_utf8(bytes_of_text(value)) || strstr(value, "\\$") != NULL);
    cli_dotenv_close(&again);
    free(text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    char *text = strndup(size > 0 ? (const char *)data : "", size);
    struct cli_dotenv dotenv = {0};
    CHECK(text != NULL);
    CHECK(cli_dotenv_parse(&dotenv, text) || strncmp(dotenv.refusal.text, "line ", 5) == 0);
    for (const struct cli_dotenv_variable *v = dotenv.variables; v != NULL; v = v->next)
        CHECK(cli_dotenv_is_name(bytes_of_text(v->name)) && text_is_utf8(bytes_of_text(v->value)));
    check_round_trip(text);
    cli_dotenv_close(&dotenv);
    free(text);
    return 0;
}
