#include "phalanx/output/advice.h"

#include "phalanx/output/output.h"

#include <unistd.h>

bool cli_shows_hints(const struct cli_flags *flags) {
    return !flags->is_json && isatty(STDERR_FILENO);
}

/* Within single quotes, fish reads a backslash as an escape, and other shells do not. */
bool cli_is_plain_argument(struct bytes key) {
    return key.len == 0 ||
           (key.data[0] != '-' && cli_is_printable(key) && memchr(key.data, '\\', key.len) == NULL);
}

void cli_print_key_command(FILE *out, const char *command, struct bytes key) {
    (void)fprintf(out, "phalanx %s", command);
    if (cli_is_plain_argument(key)) {
        cli_print_shell_word(out, key);
        return;
    }
    (void)fputs(" -hex ", out);
    cli_print_bytes(out, key, CLI_HEX);
}

void cli_print_connection_flags(FILE *out, const struct cli_flags *flags) {
    const struct {
        enum cli_flag flag;
        const char *text;
    } kept[] = {
        {CLI_FLAG_ADDR, flags->addresses},    {CLI_FLAG_CONTEXT, flags->context},
        {CLI_FLAG_TLS_CERT, flags->tls_cert}, {CLI_FLAG_TLS_KEY, flags->tls_key},
        {CLI_FLAG_TLS_CA, flags->tls_ca},     {CLI_FLAG_TLS_NAME, flags->tls_name},
        {CLI_FLAG_USER, flags->user},
    };
    for (size_t i = 0; i < sizeof kept / sizeof kept[0]; i++) {
        if (!(flags->given & CLI_FLAG_BIT(kept[i].flag)))
            continue;
        size_t len = strcspn(kept[i].text, kept[i].flag == CLI_FLAG_USER ? ":" : "");
        (void)fprintf(out, " -%s", cli_flag_info(kept[i].flag)->name);
        cli_print_shell_word(out, bytes_of(kept[i].text, len));
    }
}

void cli_print_message_flag(FILE *out, const struct cli_flags *flags) {
    if (flags->message.len == 0)
        return;
    (void)fputs(" -m", out);
    cli_print_shell_word(out, flags->message);
}
