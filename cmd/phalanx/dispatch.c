/* Runs a command line: checks it against the table of commands, and calls the command. */
#include "phalanx/client/login.h"
#include "phalanx/commands.h"
#include "phalanx/complete/complete.h"
#include "phalanx/output/output.h"
#include "phalanx/shared/context.h"
#include "phalanx/shared/export_format.h"
#include "phalanx/suggest.h"

#include <stdlib.h>
#include <string.h>

/* No command at all: -help and -version stand alone, too. */
static enum cli_exit run_bare(const struct cli_flags *flags) {
    if (flags->wants_help)
        cli_help_print(NULL, 0);
    else if (flags->wants_version)
        return cli_run_version(&(struct cli_invocation){.flags = flags});
    else
        cli_error("which command? `phalanx help` lists them");
    return flags->wants_help ? CLI_EXIT_OK : CLI_EXIT_USAGE;
}

/* The words name no command. */
static enum cli_exit run_none(const struct cli_flags *flags, const char *const *words,
                              size_t count) {
    const char *meant = cli_suggest_command(words, count);
    bool is_group = cli_command_is_group(words[0]);
    const char *second = is_group && count > 1 ? words[1] : "";
    if (is_group && flags->wants_help) {
        cli_help_print(words, 1);
        return CLI_EXIT_OK;
    }
    int shown = (int)strcspn(words[0], ":"); /* a password may follow */
    if (meant != NULL)
        cli_error_hiding_secrets("%.*s%s%.*s: no such command; did you mean `phalanx %s`?", shown,
                                 words[0], second[0] == '\0' ? "" : " ", (int)strcspn(second, ":"),
                                 second, meant);
    else if (is_group)
        cli_error("%s: which one? `phalanx help %s` lists them", words[0], words[0]);
    else
        cli_error_hiding_secrets("%.*s: no such command; `phalanx help` lists them", shown,
                                 words[0]);
    return CLI_EXIT_USAGE;
}

static bool flags_fit(const struct cli_command *command, const struct cli_flags *flags) {
    if (flags->is_env && command->run != cli_run_export) {
        cli_error("%s: -o must be text or json; only `phalanx export X` takes -o env or -o docker",
                  command->name);
        return false;
    }
    if ((flags->given & CLI_FLAG_BIT(CLI_FLAG_HEX)) == 0 ||
        (flags->given & CLI_FLAG_BIT(CLI_FLAG_BASE64)) == 0)
        return true;
    cli_error("%s: give either -hex or -base64, not both", command->name);
    return false;
}

static bool arguments_fit(const struct cli_command *command, size_t count) {
    if (count >= command->arguments_min && count <= command->arguments_max)
        return true;
    cli_error("%s: too %s arguments; usage: phalanx %s%s%s [flags]", command->name,
              count < command->arguments_min ? "few" : "many", command->name,
              command->arguments[0] == '\0' ? "" : " ", command->arguments);
    return false;
}

/* A refused export must not look like an empty one to the `phalanx import` behind the pipe. */
static enum cli_exit refuse(const struct cli_command *command, const struct cli_flags *flags) {
    if (command != NULL &&
        (command->run == cli_run_export || command->run == cli_run_backup_export))
        cli_export_fail(flags);
    return CLI_EXIT_USAGE;
}

/* A command that takes a backup's URL may need no server, and then must not depend on a context or
 * get the local service's credentials. It prepares its connection itself (backup_status.h). `cert`
 * applies a context itself too, because that would replace the cluster key of the environment. */
static bool prepare_connection(const struct cli_command *command, struct cli_flags *flags) {
    if (strstr(command->arguments, "[URL]") != NULL || command->run == cli_run_cert)
        return true;
    return (!cli_command_takes(command, CLI_FLAG_CONTEXT) || cli_context_apply(flags)) &&
           (!cli_command_takes(command, CLI_FLAG_USER) || cli_login_complete(flags));
}

static enum cli_exit run_words(struct cli_flags *flags, const char *const *words, size_t count) {
    size_t named = 0;
    if (count == 0)
        return run_bare(flags);
    const struct cli_command *command = cli_command_find(words, count, &named);
    if (command == NULL)
        return run_none(flags, words, count);
    if (flags->wants_help) {
        cli_help_print(words, named);
        return CLI_EXIT_OK;
    }
    if (!flags_fit(command, flags) || !arguments_fit(command, count - named) ||
        !prepare_connection(command, flags))
        return refuse(command, flags);
    struct cli_invocation invocation = {command, flags, words + named, count - named};
    return flags->wants_all_members ? cli_run_at_all_members(&invocation)
                                    : command->run(&invocation);
}

enum cli_exit cli_run(size_t count, const char *const *words) {
    if (count > 0 && strcmp(words[0], CLI_COMPLETE_WORD) == 0)
        return cli_complete(count - 1, words + 1);
    const char **arguments = calloc(count + 1, sizeof *arguments);
    CHECK(arguments != NULL);
    struct cli_flags flags;
    size_t argument_count = 0;
    char error[256];
    enum cli_exit end;
    if (cli_flags_parse(count, words, &flags, arguments, &argument_count, error, sizeof error)) {
        end = run_words(&flags, arguments, argument_count);
    } else {
        size_t named = 0;
        cli_error_hiding_secrets("%s", error);
        end = refuse(cli_command_find(arguments, argument_count, &named), &flags);
    }
    free(arguments);
    if (!cli_output_finish() && end == CLI_EXIT_OK)
        end = CLI_EXIT_ERROR;
    return end;
}
