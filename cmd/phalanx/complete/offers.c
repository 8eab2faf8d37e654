#include "phalanx/complete/offers.h"

#include "base/prefix.h"
#include "base/text.h"
#include "os/home_directory.h"
#include "phalanx/commands.h"
#include "phalanx/complete/remote.h"
#include "phalanx/shared/context_file.h"

#include <ctype.h>
#include <stdlib.h>

/* Stands for the word at the cursor while the line is parsed. */
static const char cursor[] = "cursor";

/* The line, as the command would see it. */
struct line {
    struct cli_flags flags;
    const char **arguments; /* with the command's name, and without the word at the cursor */
    size_t count;
    const struct cli_command *command; /* NULL: the words name none */
    size_t named;                      /* how many words name it */
    const char *flag;                  /* whose value is at the cursor, as typed; NULL: none */
    bool has_dashes;                   /* -- has ended the flags */
};

/* ---- The list -------------------------------------------------------------------------------- */

static void *take(struct cli_offers *offers, size_t count, size_t size) {
    void *memory = arena_take_zeroed(&offers->memory, count, size);
    CHECK(memory != NULL);
    return memory;
}

void cli_offers_add(struct cli_offers *offers, struct bytes value, const char *description) {
    if (value.len == 0 || memchr(value.data, '\0', value.len) != NULL ||
        !has_prefix(value, bytes_of_text(offers->typed + offers->flag_len)))
        return;
    char *word = take(offers, offers->flag_len + value.len + 1, 1);
    memcpy(word, offers->typed, offers->flag_len);
    memcpy(word + offers->flag_len, value.data, value.len);
    if (offers->count > 0 && strcmp(offers->list[offers->count - 1].word, word) == 0)
        return;
    if (offers->count == offers->capacity)
        offers->list =
            arena_grow(&offers->memory, offers->list, sizeof *offers->list, &offers->capacity);
    CHECK(offers->list != NULL);
    offers->list[offers->count++] = (struct cli_offer){word, description};
}

struct bytes cli_offers_shared(const struct cli_offers *offers) {
    if (offers->count == 0)
        return bytes_of_text(offers->typed);
    const struct bytes first = bytes_of_text(offers->list[0].word);
    size_t len = strlen(offers->typed);
    while (len < first.len) {
        size_t step = text_utf8_length(bytes_of(first.data + len, first.len - len));
        step += step == 0;
        for (size_t i = 1; i < offers->count; i++)
            if (strncmp(offers->list[i].word + len, offers->list[0].word + len, step) != 0)
                return bytes_of(first.data, len);
        len += step;
    }
    return first;
}

void cli_offers_close(struct cli_offers *offers) {
    arena_close(&offers->memory);
}

/* ---- Commands and flags ---------------------------------------------------------------------- */

static void add_choices(struct cli_offers *offers, struct bytes choices, uint8_t separator) {
    for (size_t at = 0, len = 0; at < choices.len; at += len + 1) {
        for (len = 0; at + len < choices.len && choices.data[at + len] != separator;)
            len++;
        cli_offers_add(offers, bytes_of(choices.data + at, len), "");
    }
}

/* The next word of each command whose name begins with `words`. */
static void add_commands(struct cli_offers *offers, const char *const *words, size_t count) {
    for (const struct cli_command *c = cli_commands; c->name != NULL; c++) {
        const struct bytes first = bytes_of(c->name, strcspn(c->name, " "));
        bool has_second = c->name[first.len] != '\0';
        if (count == 0)
            cli_offers_add(offers, first, has_second ? "" : c->summary);
        else if (count == 1 && has_second && bytes_equal(first, bytes_of_text(words[0])))
            cli_offers_add(offers, bytes_of_text(c->name + first.len + 1), c->summary);
    }
}

static void add_help_topics(struct cli_offers *offers, const char *const *words, size_t count) {
    add_commands(offers, words, count);
    for (size_t i = 0; count == 0 && cli_help_topic(i) != NULL; i++)
        if (!cli_command_is_group(cli_help_topic(i)))
            cli_offers_add(offers, bytes_of_text(cli_help_topic(i)), "");
}

static void add_flag(struct cli_offers *offers, const struct cli_option *option) {
    char word[64];
    (void)snprintf(word, sizeof word, "%s%s", offers->typed[1] == '-' ? "--" : "-",
                   cli_flag_info(option->flag)->name);
    cli_offers_add(offers, bytes_of_text(word), cli_option_help(option));
}

/* Before a command is named, the flags are those that most commands take. */
static void add_flags(struct cli_offers *offers, const struct cli_command *command) {
    for (enum cli_flag flag = 0; command == NULL && flag < CLI_FLAG_COUNT; flag++)
        if ((CLI_CONNECTION_FLAGS | CLI_FLAG_BIT(CLI_FLAG_HELP)) & CLI_FLAG_BIT(flag))
            add_flag(offers, &(struct cli_option){.flag = flag});
    for (size_t i = 0; command != NULL && command->options[i].flag != CLI_FLAG_COUNT; i++)
        add_flag(offers, &command->options[i]);
}

/* ---- Values ---------------------------------------------------------------------------------- */

static void add_context(void *offers, const char *name) {
    cli_offers_add(offers, bytes_of_text(name), "");
}

static void add_contexts(struct cli_offers *offers) {
    (void)cli_context_each(add_context, offers); /* without them, there are no offers */
}

/* `names` has a space before and after each. */
static bool is_one_of(struct bytes name, const char *names) {
    char word[64];
    (void)snprintf(word, sizeof word, " %.*s ", (int)name.len, (const char *)name.data);
    return strstr(names, word) != NULL;
}

static bool names_file(struct bytes placeholder) {
    return is_one_of(placeholder, " FILE DIR DIR|FILE FILE|USER CMD ");
}

static void add_flag_values(struct cli_offers *offers, struct line *line) {
    enum cli_flag flag = cli_flag_of_word(line->command, line->flag);
    if (flag == CLI_FLAG_COUNT || cli_flag_info(flag)->argument == NULL)
        return;
    const struct cli_flag_info *info = cli_flag_info(flag);
    offers->wants_files = names_file(bytes_of_text(info->argument));
    if (info->choices != NULL)
        add_choices(offers, bytes_of_text(info->choices), ' ');
    else if (flag == CLI_FLAG_CONTEXT || flag == CLI_FLAG_FROM_CONTEXT)
        add_contexts(offers);
    else if (flag == CLI_FLAG_PREFIX || flag == CLI_FLAG_READ || flag == CLI_FLAG_WRITE)
        cli_offer_keys(offers, &line->flags, offers->flag_len > 0);
}

/* The name of an argument in a usage such as "NAME [VALUE [-- CMD...]]". Empty: there is none. */
static struct bytes placeholder_of(const struct cli_command *command, size_t position) {
    struct bytes name = bytes_of_text("");
    const char *rest = command->arguments;
    for (size_t i = 0; i <= position && position < command->arguments_max; i++) {
        rest += strspn(rest, " [].-|");
        if (*rest == '\0') /* the last one is repeated */
            break;
        name = bytes_of(rest, strcspn(rest, " []."));
        rest += name.len;
    }
    return name;
}

static enum cli_member_choice member_choice_of(const struct cli_command *command, size_t position) {
    if (command->run == cli_run_transfer_leader)
        return CLI_VOTERS;
    if (command->run == cli_run_member_promote ||
        (command->run == cli_run_member_replace && position == 1))
        return CLI_LEARNERS;
    return CLI_ALL_MEMBERS;
}

static void add_arguments(struct cli_offers *offers, struct line *line) {
    const struct cli_command *command = line->command;
    size_t position = line->count - line->named;
    /* The first argument of `env` and `run` is repeated until the dashes. */
    bool is_repeated = command->run == cli_run_env || command->run == cli_run_run;
    const struct bytes name = placeholder_of(command, is_repeated ? 0 : position);
    bool is_job = line->has_dashes && strstr(command->arguments, "CMD") != NULL;
    offers->wants_files = is_job || (names_file(name) && offers->count == 0);
    if (offers->wants_files || name.len == 0)
        return;
    if (command->run == cli_run_help)
        add_help_topics(offers, line->arguments + 1, position);
    else if (command->choices != NULL)
        add_choices(offers, bytes_of_text(command->choices), ' ');
    else if (islower(name.data[0]))
        add_choices(offers, name, '|');
    else if (is_one_of(name, " KEY PREFIX START END X A B ") ||
             command->run == cli_run_backup_history)
        cli_offer_keys(offers, &line->flags, line->has_dashes);
    else if (is_one_of(name, " NODE OLD NEW ") && command->run != cli_run_member_add)
        cli_offer_members(offers, &line->flags, member_choice_of(command, position));
    else if (strcmp(line->arguments[0], "context") == 0)
        add_contexts(offers);
}

/* ---- The line -------------------------------------------------------------------------------- */

/* Expands the beginning of a word such as ~/ca.pem, $ADDRESS or ${CERTS}/ca.pem. */
static const char *expand(struct cli_offers *offers, const char *word) {
    char name[64] = "", home[PATH_MAX];
    int len = word[0] == '~' && word[1] == '/';
    if (len == 0 && sscanf(word, "${%63[A-Za-z0-9_]}%n", name, &len) != 1)
        (void)sscanf(word, "$%63[A-Za-z0-9_]%n", name, &len); /* without a match, `len` stays 0 */
    const char *value = len == 0 ? NULL : word[0] == '~' ? home_directory(home) : getenv(name);
    if (value == NULL)
        return word;
    size_t size = strlen(value) + strlen(word) + 1;
    char *expanded = take(offers, size, 1);
    (void)snprintf(expanded, size, "%s%s", value, word + len);
    return expanded;
}

/* An unfinished line usually has errors, and the parser reads on after each. */
static void parse(struct cli_offers *offers, const char *const *words, size_t count,
                  struct line *ret_line) {
    const char **parsed = (const char **)take(offers, count, sizeof *parsed);
    struct line line = {.arguments = (const char **)take(offers, count, sizeof *line.arguments)};
    char error[256];
    for (size_t i = 0; i + 1 < count; i++) {
        parsed[i] = expand(offers, words[i]);
        line.has_dashes |= strcmp(words[i], "--") == 0;
    }
    parsed[count - 1] = cursor;
    bool is_valid = cli_flags_parse(count, parsed, &line.flags, line.arguments, &line.count, error,
                                    sizeof error);
    (void)is_valid;
    if (line.count > 0 && line.arguments[line.count - 1] == cursor)
        line.count--;
    else if (words[count - 2][0] == '-')
        line.flag = words[count - 2];
    line.command = cli_command_find(line.arguments, line.count, &line.named);
    *ret_line = line;
}

void cli_offers_collect(struct cli_offers *offers, const char *const *words, size_t count) {
    struct line line;
    offers->typed = count > 0 ? words[count - 1] : "";
    if (count == 0)
        return;
    parse(offers, words, count, &line);
    bool is_flag = offers->typed[0] == '-' && !line.has_dashes;
    if (is_flag && strchr(offers->typed, '=') != NULL) {
        line.flag = offers->typed;
        offers->flag_len = strcspn(offers->typed, "=") + 1;
        add_flag_values(offers, &line);
    } else if (is_flag) {
        add_flags(offers, line.command);
    } else if (line.flag != NULL) {
        add_flag_values(offers, &line);
    } else {
        add_commands(offers, line.arguments, line.count);
        if (line.command != NULL)
            add_arguments(offers, &line);
    }
}
