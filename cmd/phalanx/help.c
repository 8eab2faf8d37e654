#include "phalanx/commands.h"

#include "about/about.h"
#include "phalanx/examples.h"
#include "phalanx/output/output.h"
#include "phalanx/suggest.h"
#include "version.h"

#include <stdio.h>
#include <string.h>

#define COMMON_FLAGS (CLI_CONNECTION_FLAGS | CLI_FLAG_BIT(CLI_FLAG_HELP))

/* The sections of the list, by the first words of their commands. The last one has all others. */
static const struct {
    const char *title;
    const char *words;
} sections[] = {
    {"Keys", " put get ls edit delete scan watch history undo txn du "},
    {"Monitoring", " health doctor status top clients dashboard "},
    {"Maintenance", " ok-to-stop compact defrag "},
    {"Configuration, service discovery, locks and leases",
     " push mirror mirrors register lock locks elect lease "},
    {"Backup, import and recovery", " export import snapshot backup recover "},
    {"Membership and placement", " members member transfer-leader leader reads "},
    {"Security", " keygen cert revocations login auth user role "},
    {"Other", ""},
};

#define SECTION_COUNT (sizeof sections / sizeof sections[0])

static void print_flags(const char *title, const struct cli_command *command, cli_flag_set shown) {
    for (const struct cli_option *option = command->options; option->flag != CLI_FLAG_COUNT;
         option++) {
        if ((shown & CLI_FLAG_BIT(option->flag)) == 0)
            continue;
        if (title != NULL)
            printf("\n%s\n", title);
        title = NULL;
        const struct cli_flag_info *info = cli_flag_info(option->flag);
        int width = printf("  -%s %s", info->name, info->argument == NULL ? "" : info->argument);
        printf("%*s  %s\n", width < 26 ? 26 - width : 0, "", cli_option_help(option));
    }
}

static void print_command(const struct cli_command *command) {
    const char *example = cli_example_of(command->name);
    printf("phalanx %s%s%s [flags]: %s\n", command->name, command->arguments[0] == '\0' ? "" : " ",
           command->arguments, command->summary);
    printf("\nExample: phalanx %s%s%s\n", command->name, example[0] == '\0' ? "" : " ", example);
    if (command->details != NULL)
        printf("\n%s\n", command->details);
    print_flags("Flags, of this command:", command, ~COMMON_FLAGS);
    print_flags(
        "Flags, common; all go before or after the arguments, with one dash or two; -- ends them:",
        command, COMMON_FLAGS);
}

static size_t section_of(const struct cli_command *command) {
    char word[32];
    size_t i = 0;
    snprintf(word, sizeof word, " %.*s ", (int)strcspn(command->name, " "), command->name);
    while (i + 1 < SECTION_COUNT && strstr(sections[i].words, word) == NULL)
        i++;
    return i;
}

/* `group`: only the commands that begin so; or NULL. */
static void print_section(size_t section, const char *group) {
    if (group == NULL)
        printf("\n%s:\n", sections[section].title);
    for (const struct cli_command *command = cli_commands; command->name != NULL; command++) {
        if (section_of(command) != section ||
            (group != NULL && strncmp(command->name, group, strlen(group)) != 0))
            continue;
        int width = printf("  %s %s", command->name, command->arguments);
        printf("%*s  %s\n", width < 26 ? 26 - width : 0, "", command->summary);
    }
}

void cli_help_print(const char *const *words, size_t count) {
    size_t named = 0;
    const struct cli_command *command = cli_command_find(words, count, &named);
    const char *word = count > 0 ? words[0] : NULL;
    /* `backup` stands for a command, but its help is that of the group. */
    if (command != NULL &&
        (count > 1 || !cli_command_is_group(word) || !strcmp(command->name, word))) {
        print_command(command);
        return;
    }
    printf("phalanx COMMAND [arguments] [flags]: the command line of a Phalanx cluster\n%s",
           word != NULL ? "\n" : "");
    for (size_t i = 0; i < SECTION_COUNT; i++)
        print_section(i, word);
    if (word != NULL)
        return;
    printf("\n`phalanx help COMMAND` lists the flags. Commands that call a server take -addr\n"
           "HOST:PORT[,...] (or PHALANX_ADDR; default 127.0.0.1:9000), -timeout, -o text|json,\n"
           "and -tls-cert, -tls-key, -tls-ca and -tls-name (or PHALANX_TLS_CERT and so on). Once\n"
           "authentication is enabled, they need -user (or PHALANX_USER) or a `phalanx login`.\n"
           "\n"
           "Exit codes: 0 ok, 1 error, 2 usage, 3 no such key or node, 4 unavailable and not "
           "applied,\n"
           "5 outcome unknown, 6 precondition failed or change refused, 75 not now, or -wait ran "
           "out.\n");
}

enum cli_exit cli_run_help(const struct cli_invocation *invocation) {
    size_t named = 0;
    const char *const *words = invocation->arguments;
    size_t count = invocation->argument_count;
    (void)cli_command_find(words, count, &named); /* `named` stays 0 if there is none */
    bool is_group = count == 1 && cli_command_is_group(words[0]);
    if (count > 0 && named != count && !is_group) {
        const char *meant = cli_suggest_command(words, count);
        return CLI_USAGE("help: %s: no such command; `phalanx help%s%s` %s", words[count - 1],
                         meant == NULL ? "" : " ", meant == NULL ? "" : meant,
                         meant == NULL ? "lists them" : "may be what you look for");
    }
    cli_help_print(words, count);
    return CLI_EXIT_OK;
}

enum cli_exit cli_run_version(const struct cli_invocation *invocation) {
    if (!invocation->flags->is_json) {
        about_print_version("phalanx", ' ');
        return CLI_EXIT_OK;
    }
    struct json json = cli_json_begin();
    json_text(&json, "version", PHALANX_VERSION);
    json_text(&json, "commit", PHALANX_COMMIT);
    cli_json_end(&json);
    return CLI_EXIT_OK;
}
