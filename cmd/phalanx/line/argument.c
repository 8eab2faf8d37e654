#include "phalanx/line/argument.h"

#include "base/bounds.h"
#include "phalanx/output/output.h"

#include <errno.h>
#include <stdlib.h>

bool cli_argument_read(const struct cli_invocation *invocation, const char *what, const char *word,
                       struct cli_argument *ret_argument) {
    enum cli_encoding encoding = invocation->flags->encoding;
    uint8_t *data = malloc(strlen(word) + 1);
    CHECK(data != NULL);
    size_t len = 0;
    if (!cli_decode(encoding, word, data, &len)) {
        cli_error("%s: %s: %s: not valid %s", invocation->command->name, what, word,
                  encoding == CLI_HEX ? "hexadecimal digits, two for each byte" : "base64");
        free(data);
        return false;
    }
    *ret_argument = (struct cli_argument){bytes_of(data, len), data};
    return true;
}

bool cli_argument_read_stdin(const struct cli_invocation *invocation,
                             struct cli_argument *ret_argument) {
    const char *command = invocation->command->name;
    uint8_t *data = malloc(VALUE_BYTES_MAX + 1);
    CHECK(data != NULL);
    size_t len = fread(data, 1, VALUE_BYTES_MAX + 1, stdin);
    if (ferror(stdin))
        cli_error("%s: cannot read stdin: %s", command, strerror(errno));
    else if (len > VALUE_BYTES_MAX)
        cli_error("%s: value: at most 1 MiB (1048576 bytes)", command);
    if (ferror(stdin) || len > VALUE_BYTES_MAX) {
        free(data);
        return false;
    }
    *ret_argument = (struct cli_argument){bytes_of(data, len), data};
    return true;
}

void cli_argument_free(struct cli_argument *argument) {
    free(argument->owned);
    *argument = (struct cli_argument){0};
}
