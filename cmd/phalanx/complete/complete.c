#include "phalanx/complete/complete.h"

#include "phalanx/complete/offers.h"
#include "phalanx/complete/shell_line.h"
#include "phalanx/output/output.h"

#include <signal.h>
#include <unistd.h>

/* bash's COMP_TYPE when it only lists the offers: a question mark. */
#define BASH_LISTS "63"

static void give_up(int number) {
    (void)number;
    _exit(CLI_EXIT_OK);
}

/* A timer bounds everything that can hang, such as DNS or a file on a lost mount. Nothing is
 * printed before it is stopped, because the shell would take a part of the offers for all. */
static void collect_in_time(const char *const *words, size_t count, struct cli_offers *offers) {
    (void)signal(SIGALRM, give_up);
    (void)alarm(CLI_COMPLETE_S_MAX);
    cli_offers_collect(offers, words, count);
    (void)alarm(0);
}

static const char *kind_of(const struct cli_offers *offers) {
    if (offers->wants_files)
        return "files";
    for (size_t i = 0; i < offers->count; i++)
        if (strrchr(offers->list[i].word, '\0')[-1] == '/')
            return "folders";
    return "words";
}

/* As for files, a list omits the folder that was typed. */
static void print_label(const char *word, const char *typed) {
    const char *slash = strrchr(typed, '/');
    size_t skipped = slash != NULL ? (size_t)(slash - typed) + 1 : 0;
    cli_print_escaped(stdout, bytes_of_text(word[skipped] != '\0' ? word + skipped : word));
}

/* ---- bash ------------------------------------------------------------------------------------ */

static void print_bash_word(const struct cli_shell_line *line, const char *replaced,
                            struct bytes word) {
    size_t typed_len = strlen(line->words[line->count - 1]);
    cli_shell_line_print_rest(stdout, line, replaced,
                              bytes_of(word.data + typed_len, word.len - typed_len));
    putchar('\n');
}

/* readline inserts what all quoted offers share. If each needs an escape where they part, that
 * would be half an escape, so their common beginning is added as one more offer. */
static void print_bash_bound(const struct cli_shell_line *line, const char *replaced,
                             const struct cli_offers *offers) {
    const struct bytes shared = cli_offers_shared(offers);
    for (size_t i = 0; i < offers->count; i++) {
        const struct bytes rest = bytes_of_text(offers->list[i].word + shared.len);
        if (rest.len == 0 || cli_shell_line_literal_length(line, rest) > 0)
            return;
    }
    if (offers->count > 0)
        print_bash_word(line, replaced, shared);
}

static void print_bash(const struct cli_shell_line *line, const char *replaced, const char *type,
                       const struct cli_offers *offers) {
    puts(kind_of(offers));
    if (strcmp(type, BASH_LISTS) == 0) {
        for (size_t i = 0; i < offers->count; i++) {
            print_label(offers->list[i].word, offers->typed);
            putchar('\n');
        }
    } else if (!line->is_in_escape) {
        for (size_t i = 0; i < offers->count; i++)
            print_bash_word(line, replaced, bytes_of_text(offers->list[i].word));
        print_bash_bound(line, replaced, offers);
    }
}

/* ---- zsh and fish, which quote by themselves ------------------------------------------------- */

/* zsh writes an unprintable byte as $'...' even within quotes, where that names another key. */
static void print_zsh(const struct cli_shell_line *line, const struct cli_offers *offers) {
    printf("%s%c", kind_of(offers), '\0');
    for (size_t i = 0; i < offers->count; i++) {
        if (line->quote != 0 && !cli_is_printable(bytes_of_text(offers->list[i].word)))
            continue;
        printf("%s%c", offers->list[i].word, '\0');
        print_label(offers->list[i].word, offers->typed);
        putchar('\0');
    }
}

/* fish would cut a word at its first tab, and so name another key. */
static void print_fish(const struct cli_offers *offers) {
    printf("%s%c", kind_of(offers), '\0');
    for (size_t i = 0; i < offers->count; i++)
        if (strchr(offers->list[i].word, '\t') == NULL)
            printf("%s\t%s%c", offers->list[i].word, offers->list[i].description, '\0');
}

enum cli_exit cli_complete(size_t count, const char *const *words) {
    struct cli_shell_line line = {0};
    struct cli_offers offers = {0};
    bool is_bash = count == 4 && strcmp(words[0], "bash") == 0;
    bool is_zsh = count == 2 && strcmp(words[0], "zsh") == 0;
    if (!is_bash && !is_zsh && (count < 2 || strcmp(words[0], "fish") != 0))
        return CLI_USAGE(CLI_COMPLETE_WORD ": only the scripts of `phalanx completion` call this");
    if (freopen("/dev/null", "w", stderr) == NULL)
        return CLI_EXIT_ERROR;
    if (is_bash || is_zsh) {
        cli_shell_line_split(&line, words[1]);
        collect_in_time(line.words + 1, line.count - 1, &offers);
    } else {
        collect_in_time(words + 2, count - 2, &offers);
    }
    if (is_bash)
        print_bash(&line, words[2], words[3], &offers);
    else if (is_zsh)
        print_zsh(&line, &offers);
    else
        print_fish(&offers);
    cli_offers_close(&offers);
    cli_shell_line_close(&line);
    return cli_output_finish() ? CLI_EXIT_OK : CLI_EXIT_ERROR;
}
