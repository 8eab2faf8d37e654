/* Splits a command line into flags and arguments. flags.c has the flags and their values. */
#include "phalanx/aliases.h"
#include "phalanx/commands.h"
#include "phalanx/line/flags.h"
#include "phalanx/suggest.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

/* Returns CLI_FLAG_COUNT if no flag has this name or alias. */
static enum cli_flag flag_named(const char *name, size_t len) {
    const char *alias = cli_alias_flag(name, len);
    if (alias != NULL) {
        name = alias;
        len = strlen(alias);
    }
    for (unsigned i = 0; i < CLI_FLAG_COUNT; i++)
        if (strlen(cli_flag_info(i)->name) == len && memcmp(cli_flag_info(i)->name, name, len) == 0)
            return (enum cli_flag)i;
    return CLI_FLAG_COUNT;
}

struct parser {
    const char *const *words;
    size_t count;
    size_t next;
    const char **arguments; /* positional arguments parsed so far */
    size_t argument_count;
    bool has_bare_prefix; /* -prefix came without a value */
    struct cli_flags flags;
    char *error;
    size_t error_size;
};

/* The command that the arguments so far name, or NULL. */
static const struct cli_command *command_of(const struct parser *p) {
    size_t named = 0;
    return cli_command_find(p->arguments, p->argument_count, &named);
}

/* Sets the error message. The flag's value is omitted, because it may be a password. */
static bool fail(struct parser *p, const char *word, const char *what, const char *more) {
    snprintf(p->error, p->error_size, "%.*s: %s%s", (int)strcspn(word, "=:"), word, what, more);
    return false;
}

static bool fail_unknown(struct parser *p, const char *word, const char *name, size_t len) {
    const char *meant = cli_suggest_flag(command_of(p), name, len);
    if (meant == NULL)
        return fail(p, word, "unknown flag",
                    cli_is_etcdctl_flag(name, len)
                        ? "; etcdctl has it, and works with these servers"
                        : " (after -- everything is an argument)");
    return fail(p, word, "unknown flag; did you mean -", meant);
}

/* Returns the flag that this name means for the command. Before the command's name, and if the
 * command has no such flag, that is the first one of the name. */
static enum cli_flag choose_meaning(const struct cli_command *command, enum cli_flag flag) {
    if (command == NULL || flag == CLI_FLAG_COUNT)
        return flag;
    for (const struct cli_option *option = command->options; option->flag != CLI_FLAG_COUNT;
         option++)
        if (strcmp(cli_flag_info(option->flag)->name, cli_flag_info(flag)->name) == 0 ||
            (flag == CLI_FLAG_REV && option->flag == CLI_FLAG_FROM)) /* etcdctl's watch --rev */
            return option->flag;
    return flag;
}

static const char *name_of(const char *word) {
    return word + (word[1] == '-' ? 2 : 1);
}

enum cli_flag cli_flag_of_word(const struct cli_command *command, const char *word) {
    const char *name = name_of(word);
    return choose_meaning(command, flag_named(name, strcspn(name, "=")));
}

/* A dash alone is stdin, and -5 is a number. */
static bool is_flag(const char *word) {
    return word[0] == '-' && word[1] != '\0' && (word[1] < '0' || word[1] > '9');
}

/* A known flag is never taken as a value: that usually means that a shell variable was unset. Nor
 * is a long flag of etcdctl, or any flag after `get KEY -prefix`, where -prefix needs no value. */
static bool has_value(const struct parser *p, enum cli_flag flag) {
    if (p->next == p->count)
        return false;
    const char *word = p->words[p->next];
    if (!is_flag(word))
        return true;
    const char *name = name_of(word);
    size_t len = strcspn(name, "=");
    bool has_key = p->argument_count == 2 && (cli_words_matched("get", p->arguments, 1) > 0 ||
                                              cli_words_matched("scan", p->arguments, 1) > 0);
    return flag_named(name, len) == CLI_FLAG_COUNT && !(flag == CLI_FLAG_PREFIX && has_key) &&
           !(word[1] == '-' && cli_is_etcdctl_flag(name, len));
}

static bool fail_without_value(struct parser *p, enum cli_flag flag) {
    snprintf(p->error, p->error_size,
             "-%s: needs a value: %s; write one that looks like a flag as -%s=VALUE",
             cli_flag_info(flag)->name, cli_flag_info(flag)->argument, cli_flag_info(flag)->name);
    return false;
}

/* Parses the flag `word`, and consumes the next word if that is the flag's value. */
static bool parse_flag(struct parser *p, const char *word) {
    const char *name = name_of(word);
    size_t len = strcspn(name, "=");
    enum cli_flag flag = cli_flag_of_word(command_of(p), word);
    if (flag == CLI_FLAG_COUNT)
        return fail_unknown(p, word, name, len);
    p->flags.given |= CLI_FLAG_BIT(flag);
    const char *text = name[len] == '=' ? name + len + 1 : NULL;
    if (text == NULL && cli_flag_info(flag)->argument == NULL)
        text = "true";
    if (text == NULL && !has_value(p, flag)) {
        p->has_bare_prefix |= flag == CLI_FLAG_PREFIX;
        return flag == CLI_FLAG_PREFIX || fail_without_value(p, flag);
    }
    if (text == NULL)
        text = p->words[p->next++];
    const char *wanted = cli_flags_set(&p->flags, flag, text);
    if (wanted != NULL)
        return fail(p, word, "must be ", wanted);
    return true;
}

/* The only switches of one letter are those of `ls`, and people write them together. */
static bool parse_flags(struct parser *p, const char *word) {
    if (strcasecmp(word, "-lR") == 0 || strcasecmp(word, "-Rl") == 0)
        return parse_flag(p, "-l") && parse_flag(p, "-R");
    return parse_flag(p, word);
}

/* etcdctl's `get KEY --prefix` is `scan -prefix KEY` here. */
static bool take_prefix_as_etcdctl(struct parser *p) {
    bool is_get = cli_words_matched("get", p->arguments, p->argument_count) > 0;
    bool is_scan = cli_words_matched("scan", p->arguments, p->argument_count) > 0;
    if (is_get && (p->flags.given & CLI_FLAG_BIT(CLI_FLAG_PREFIX)))
        p->arguments[0] = "scan";
    if (p->has_bare_prefix) {
        if (!(is_get || is_scan) || p->argument_count != 2 || p->flags.prefix != NULL)
            return fail_without_value(p, CLI_FLAG_PREFIX);
        p->flags.prefix = p->arguments[--p->argument_count];
    }
    return true;
}

/* The only command that takes a flag; NULL: several do. */
static const struct cli_command *only_taker(enum cli_flag flag) {
    const struct cli_command *taker = NULL;
    for (const struct cli_command *command = cli_commands; command->name != NULL; command++) {
        if (!cli_command_takes(command, flag))
            continue;
        if (taker != NULL)
            return NULL;
        taker = command;
    }
    return taker;
}

/* Refuses a flag that the command does not declare. This replaces any error about its value. */
static bool check_declared(const struct parser *p, size_t error_size) {
    const struct cli_command *command = p->flags.wants_help ? NULL : command_of(p);
    for (enum cli_flag flag = 0; command != NULL && flag < CLI_FLAG_COUNT; flag++) {
        if (!(p->flags.given & CLI_FLAG_BIT(flag)) || cli_command_takes(command, flag))
            continue;
        const struct cli_command *taker = only_taker(flag);
        (void)snprintf(p->error, error_size,
                       choose_meaning(command, flag) != flag
                           ? "%s: write -%s after the command's name"
                       : taker ? "%s: takes no -%s; `phalanx %s` does"
                               : "%s: takes no -%s; see `phalanx help %s`",
                       command->name, cli_flag_info(flag)->name, (taker ? taker : command)->name);
        return false;
    }
    return true;
}

bool cli_flags_parse(size_t count, const char *const *words, struct cli_flags *ret_flags,
                     const char **ret_arguments, size_t *ret_argument_count, char *ret_error,
                     size_t error_size) {
    struct parser p = {
        .words = words,
        .count = count,
        .arguments = ret_arguments,
        .flags = cli_flags_defaults(),
        .error = ret_error,
        .error_size = error_size,
    };
    bool has_flags = true; /* until -- */
    while (p.next < count) {
        const char *word = words[p.next++];
        if (has_flags && strcmp(word, "--") == 0) {
            has_flags = false;
            p.flags.dashes_at = p.argument_count;
        } else if (!has_flags || !is_flag(word)) {
            ret_arguments[p.argument_count++] = word;
        } else if (!parse_flags(&p, word)) {
            p.error_size = 0; /* the first error is kept */
        }
    }
    bool is_valid = take_prefix_as_etcdctl(&p) && p.error_size > 0;
    is_valid &= check_declared(&p, error_size);
    *ret_flags = p.flags;
    *ret_argument_count = p.argument_count;
    return is_valid;
}
