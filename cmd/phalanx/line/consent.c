#include "phalanx/line/consent.h"

#include "phalanx/output/output.h"

#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

bool cli_allows_all_keys(const struct cli_invocation *invocation, const char *verb) {
    if (!invocation->flags->wants_all)
        cli_error("%s: the prefix is empty, perhaps because of an unset variable; to %s all keys, "
                  "add -all",
                  invocation->command->name, verb);
    return invocation->flags->wants_all;
}

bool cli_can_ask(void) {
    return isatty(STDIN_FILENO) && isatty(STDERR_FILENO);
}

bool cli_ask(const char *question, bool is_yes_by_default) {
    char *reply = NULL;
    size_t size = 0;
    (void)cli_output_flush(); /* write errors are reported at exit */
    (void)fprintf(stderr, "%s %s ", question, is_yes_by_default ? "[Y/n]" : "[y/N]");
    bool is_yes = getline(&reply, &size, stdin) > 0;
    if (!is_yes || !isatty(STDIN_FILENO))
        (void)fputc('\n', stderr);
    if (is_yes) {
        reply[strcspn(reply, "\r\n")] = '\0';
        is_yes = reply[0] == '\0' ? is_yes_by_default
                                  : strcasecmp(reply, "y") == 0 || strcasecmp(reply, "yes") == 0;
    }
    free(reply);
    return is_yes;
}
