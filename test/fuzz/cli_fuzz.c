/* Any bytes as what a user gives the CLI: arguments, one per line; a transaction; encoded bytes;
 * edited JSON; a line to complete. */
#include "fuzz/input.h"
#include "phalanx/complete/shell_line.h"
#include "phalanx/keys/edit/json_syntax.h"
#include "phalanx/keys/txn_parser.h"
#include "phalanx/line/flags.h"
#include "phalanx/output/output.h"

static void read_arguments(const uint8_t *data, size_t len) {
    struct fuzz_lines words = fuzz_lines_of(data, len);
    struct cli_flags flags;
    const char *arguments[FUZZ_LINES_MAX];
    size_t count = 0;
    char error[512] = "";
    if (cli_flags_parse(words.count, (const char *const *)words.lines, &flags, arguments, &count,
                        error, sizeof error))
        CHECK(count <= words.count);
    else
        CHECK(error[0] != '\0');
    fuzz_lines_close(&words);
}

static void read_txn(struct bytes text, enum cli_encoding encoding) {
    struct cli_txn txn;
    char error[512] = "";
    CHECK(cli_txn_parse(text, encoding, &txn, error, sizeof error) || error[0] != '\0');
    cli_txn_free(&txn);
}

static void read_encoded(struct bytes input, enum cli_encoding encoding) {
    char *text = fuzz_text(input.data, input.len);
    char *encoded = malloc(cli_encoded_size(encoding, input.len) + 1);
    uint8_t *decoded = malloc(2 * input.len + 4);
    size_t len = 0;
    CHECK(encoded && decoded);
    CHECK(!cli_decode(encoding, text, decoded, &len) || len <= input.len);
    cli_encode(encoding, input, encoded);
    CHECK(cli_decode(encoding, encoded, decoded, &len));
    CHECK(bytes_equal(bytes_of(decoded, len), input));
    free(text);
    free(encoded);
    free(decoded);
}

static void read_escaped(struct bytes input) {
    char *text = fuzz_text(input.data, input.len);
    size_t len = 0, text_len = 0;
    CHECK(!cli_unescape(input, (uint8_t *)text, &len) || len <= input.len);
    free(text);
    FILE *out = open_memstream(&text, &text_len);
    CHECK(out != NULL);
    cli_print_escaped(out, input);
    CHECK(fclose(out) == 0);
    CHECK(cli_unescape(bytes_of(text, text_len), (uint8_t *)text, &len));
    CHECK(bytes_equal(bytes_of(text, len), input));
    free(text);
}

/* A word that completion has quoted reads back as it was. */
static void read_shell_line(struct bytes input) {
    char *word = fuzz_text(input.data, input.len), *text = NULL;
    size_t len = 0;
    struct cli_shell_line line;
    cli_shell_line_split(&line, word);
    CHECK(line.count >= 1);
    cli_shell_line_close(&line);
    FILE *out = open_memstream(&text, &len);
    CHECK(out != NULL);
    cli_shell_line_print_rest(out, &(struct cli_shell_line){0}, "", bytes_of_text(word));
    CHECK(fclose(out) == 0);
    cli_shell_line_split(&line, text);
    CHECK(line.count == 1 && strcmp(line.words[0], word) == 0);
    cli_shell_line_close(&line);
    free(text);
    free(word);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    const struct bytes input = bytes_of(data, len);
    read_arguments(data, len);
    for (enum cli_encoding encoding = CLI_RAW; encoding <= CLI_BASE64; encoding++)
        read_txn(input, encoding);
    read_encoded(input, CLI_HEX);
    read_encoded(input, CLI_BASE64);
    read_escaped(input);
    read_shell_line(input);
    size_t line = 0;
    CHECK(cli_json_is_valid(input, &line) || !cli_json_is_document(input));
    return 0;
}
