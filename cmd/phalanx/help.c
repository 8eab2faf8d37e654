#include "phalanx/commands.h"

#include "about/about.h"
#include "phalanx/examples.h"
#include "phalanx/output/output.h"
#include "phalanx/suggest.h"
#include "version.h"

#include <stdio.h>
#include <string.h>

#define COMMON_FLAGS (CLI_CONNECTION_FLAGS | CLI_FLAG_BIT(CLI_FLAG_HELP))

/* The commands of each group, by their first words. The folders of the sources have these names. */
static const struct {
    const char *name;
    const char *title;
    const char *words;
} groups[] = {
    {"keys", "Keys", " put get ls edit delete scan watch txn du "},
    {"changes", "Past changes", " log history undo "},
    {"config", "Configuration", " diff cp mv env run push mirror mirrors "},
    {"coordination", "Service discovery, locks and leases", " register lock locks elect lease "},
    {"monitoring", "Monitoring", " health doctor status top clients dashboard "},
    {"maintenance", "Maintenance", " ok-to-stop compact defrag "},
    {"backup", "Backup and recovery", " snapshot backup recover "},
    {"migration", "Export and import", " export import "},
    {"membership", "Membership and placement", " members member transfer-leader leader reads "},
    {"security", "Security",
     " invite whoami access hide unhide keygen cert revocations login auth user role "},
    {"setup", "Setup", " context version completion help "},
};

#define GROUP_COUNT (sizeof groups / sizeof groups[0])

/* What `phalanx help` lists. */
#define EVERYDAY_WORDS \
    " put get ls edit delete log undo diff cp env run push mirror dashboard invite whoami "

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

static bool begins_with_one_of(const struct cli_command *command, const char *words) {
    char word[32];
    snprintf(word, sizeof word, " %.*s ", (int)strcspn(command->name, " "), command->name);
    return strstr(words, word) != NULL;
}

static void print_commands(const char *words) {
    for (const struct cli_command *command = cli_commands; command->name != NULL; command++) {
        if (!begins_with_one_of(command, words))
            continue;
        int width = printf("  %s %s", command->name, command->arguments);
        printf("%*s  %s\n", width < 26 ? 26 - width : 0, "", command->summary);
    }
}

static void print_group(size_t group) {
    printf("\n%s:\n", groups[group].title);
    print_commands(groups[group].words);
}

/* GROUP_COUNT: no group has this name. */
static size_t group_named(const char *name) {
    size_t group = 0;
    while (group < GROUP_COUNT && strcmp(groups[group].name, name) != 0)
        group++;
    return group;
}

const char *cli_help_topic(size_t index) {
    return index < GROUP_COUNT ? groups[index].name : index == GROUP_COUNT ? "all" : NULL;
}

static void print_everyday(void) {
    printf("\nEveryday commands, where X is a key or a folder:\n");
    print_commands(EVERYDAY_WORDS);
    printf("\n`phalanx help all` lists all commands, and `phalanx help GROUP` those of one group:");
    for (size_t i = 0; i < GROUP_COUNT; i++)
        printf("%s%s%s", i % 6 == 0 ? "\n    " : " ", groups[i].name,
               i + 1 < GROUP_COUNT ? "," : "\n");
}

static void print_footer(void) {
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

/* `topic` is a group, all, or the first word of some commands. NULL: the everyday commands. */
static void print_list(const char *topic) {
    char word[32];
    printf("phalanx COMMAND [arguments] [flags]: the command line of a Phalanx cluster\n");
    if (topic == NULL) {
        print_everyday();
        print_footer();
    } else if (strcmp(topic, "all") == 0) {
        for (size_t i = 0; i < GROUP_COUNT; i++)
            print_group(i);
        print_footer();
    } else if (group_named(topic) < GROUP_COUNT) {
        print_group(group_named(topic));
    } else {
        snprintf(word, sizeof word, " %s ", topic);
        putchar('\n');
        print_commands(word);
    }
}

static bool is_topic(const char *word) {
    return strcmp(word, "all") == 0 || group_named(word) < GROUP_COUNT;
}

void cli_help_print(const char *const *words, size_t count) {
    size_t named = 0;
    const struct cli_command *command = cli_command_find(words, count, &named);
    const char *word = count > 0 ? words[0] : NULL;
    /* `backup` stands for a command, but its help is that of the group. */
    if (command != NULL &&
        (count > 1 || !cli_command_is_group(word) || !strcmp(command->name, word)))
        print_command(command);
    else
        print_list(word);
}

enum cli_exit cli_run_help(const struct cli_invocation *invocation) {
    size_t named = 0;
    const char *const *words = invocation->arguments;
    size_t count = invocation->argument_count;
    (void)cli_command_find(words, count, &named); /* `named` stays 0 if there is none */
    bool is_group = count == 1 && (is_topic(words[0]) || cli_command_is_group(words[0]));
    if (count > 0 && named != count && !is_group) {
        const char *meant = cli_suggest_command(words, count);
        return CLI_USAGE("help: %s: no such command; `phalanx help %s` %s", words[count - 1],
                         meant == NULL ? "all" : meant,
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
