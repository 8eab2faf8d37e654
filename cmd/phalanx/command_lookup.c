/* Finds commands and their flags in the table of commands.c. */
#include "phalanx/commands.h"

#include "phalanx/aliases.h"

#include <string.h>

size_t cli_words_matched(const char *name, const char *const *words, size_t count) {
    const char *space = strchr(name, ' ');
    if (space == NULL)
        return count >= 1 && strcmp(words[0], name) == 0 ? 1 : 0;
    size_t len = (size_t)(space - name);
    bool is_named = count >= 2 && strlen(words[0]) == len && memcmp(words[0], name, len) == 0 &&
                    strcmp(words[1], space + 1) == 0;
    return is_named ? 2 : 0;
}

const struct cli_command *cli_command_find(const char *const *words, size_t count,
                                           size_t *ret_words) {
    const char *alias = cli_alias_command(words, count, ret_words);
    for (const struct cli_command *command = cli_commands; command->name != NULL; command++) {
        if (alias != NULL && strcmp(command->name, alias) == 0)
            return command;
        size_t matched = alias == NULL ? cli_words_matched(command->name, words, count) : 0;
        if (matched == 0)
            continue;
        *ret_words = matched;
        return command;
    }
    return NULL;
}

bool cli_command_takes(const struct cli_command *command, enum cli_flag flag) {
    for (const struct cli_option *option = command->options; option->flag != CLI_FLAG_COUNT;
         option++)
        if (option->flag == flag)
            return true;
    return false;
}

bool cli_command_is_group(const char *word) {
    size_t len = strlen(word);
    for (const struct cli_command *command = cli_commands; command->name != NULL; command++)
        if (strncmp(command->name, word, len) == 0 && command->name[len] == ' ')
            return true;
    return false;
}
