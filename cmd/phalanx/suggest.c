#include "phalanx/suggest.h"

#include <ctype.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

/* Longer words are no slips of our names. */
#define WORD_BYTES_MAX ((size_t)24)

struct synonym {
    const char *theirs;
    const char *ours;
};

/* Two words come before their first one alone. */
static const struct synonym commands[] = {
    {"kv put", "put"},
    {"kv get", "get"},
    {"kv delete", "delete"},
    {"kv", "ls"},
    {"set", "put"},
    {"write", "put"},
    {"read", "get"},
    {"cat", "get"},
    {"rm", "delete"},
    {"remove", "delete"},
    {"unset", "delete"},
    {"unlink", "delete"},
    {"list", "ls"},
    {"keys", "ls"},
    {"dir", "ls"},
    {"tree", "ls -R"},
    {"range", "scan"},
    {"info", "status"},
    {"ping", "status"},
    {"endpoint", "status"},
    {"cluster", "status -all"},
    {"member ls", "members"},
    {"member update", "member replace"},
    {"nodes", "members"},
    {"peers", "members"},
    {"operator", "members"},
    {"join", "member add"},
    {"failover", "transfer-leader"},
    {"save", "snapshot save"},
    {"backup save", "snapshot save"},
    {"backup ls", "backup list"},
    {"restore", "backup restore"},
    {"monitor", "top"},
    {"subscribe", "watch"},
    {"tail", "watch"},
};

static const struct synonym flags[] = {
    {"endpoint", "addr"},
    {"address", "addr"},
    {"host", "addr"},
    {"http-addr", "addr"},
    {"server", "addr"},
    {"p", "addr"},
    {"port", "addr"},
    {"ca-file", "tls-ca"},
    {"client-cert", "tls-cert"},
    {"client-key", "tls-key"},
    {"tls-server-name", "tls-name"},
    {"output", "o"},
    {"format", "o"},
    {"json", "o json"},
    {"dial-timeout", "timeout"},
    {"recurse", "prefix"},
    {"stale", "consistency stale"},
    {"cas", "prev-revision"},
    {"modify-index", "prev-revision"},
    {"data", "data-dir"},
    {"v", "version"},
};

/* ---- Slips --------------------------------------------------------------------------------- */

/* How many slips lie between the first `i` letters of one word and the first `j` of another. */
typedef uint8_t slips[WORD_BYTES_MAX + 1][WORD_BYTES_MAX + 1];

static uint8_t count_slips(slips counts, const char *word, size_t i, const char *name, size_t j) {
    if (i == 0 || j == 0)
        return (uint8_t)(i + j);
    bool is_same = word[i - 1] == name[j - 1];
    uint8_t least = (uint8_t)(counts[i - 1][j - 1] + (is_same ? 0 : 1));
    if (counts[i - 1][j] < least)
        least = (uint8_t)(counts[i - 1][j] + 1);
    if (counts[i][j - 1] < least)
        least = (uint8_t)(counts[i][j - 1] + 1);
    bool is_swapped = i > 1 && j > 1 && word[i - 1] == name[j - 2] && word[i - 2] == name[j - 1];
    if (is_swapped && counts[i - 2][j - 2] < least)
        least = (uint8_t)(counts[i - 2][j - 2] + 1);
    return least;
}

/* Whether one letter is missing, added or wrong, or two have changed places; in words of six
 * letters and more there may be two such slips. */
static bool is_slip(const char *word, size_t len, const char *name, size_t name_len) {
    slips counts;
    if (len < 3 || len > WORD_BYTES_MAX || name_len > WORD_BYTES_MAX)
        return false;
    for (size_t i = 0; i <= len; i++)
        for (size_t j = 0; j <= name_len; j++)
            counts[i][j] = count_slips(counts, word, i, name, j);
    return counts[len][name_len] <= (len < 6 ? 1 : 2);
}

/* ---- Commands ------------------------------------------------------------------------------ */

/* Whether the first words are nearly those of `name`. What begins like "member add" does not mean
 * "members". */
static bool are_slips(const char *name, const char *const *words, size_t count) {
    size_t len = strcspn(name, " ");
    bool is_first = is_slip(words[0], strlen(words[0]), name, len);
    if (name[len] == '\0')
        return is_first && !cli_command_is_group(words[0]);
    return is_first && count > 1 &&
           is_slip(words[1], strlen(words[1]), name + len + 1, strlen(name + len + 1));
}

/* The argument of these commands is a folder, or a pattern that `ls` does not take. */
static const char *suggest_listing(const char *const *words, size_t count) {
    static const char *const listings[] = {"list", "keys", "kv ls", "kv list"};
    static char line[128];
    for (size_t i = 0; i < sizeof listings / sizeof listings[0]; i++) {
        size_t matched = cli_words_matched(listings[i], words, count);
        if (matched == 0 || matched == count)
            continue;
        const char *folder = words[matched];
        int len = 0;
        while (len < 80 && folder[len] &&
               (isalnum((uint8_t)folder[len]) || strchr("/._-", folder[len])))
            len++;
        if (len == 0 || (folder[len] != '\0' && strcmp(&folder[len], "*") != 0))
            return "ls PREFIX";
        bool is_folder = folder[len] == '\0' || folder[len - 1] == '/';
        (void)snprintf(line, sizeof line, is_folder ? "ls %.*s" : "scan -prefix %.*s -keys-only",
                       len, folder);
        return line;
    }
    return NULL;
}

const char *cli_suggest_command(const char *const *words, size_t count) {
    const char *listing = suggest_listing(words, count);
    if (listing != NULL)
        return listing;
    for (size_t i = 0; count > 0 && i < sizeof commands / sizeof commands[0]; i++)
        if (cli_words_matched(commands[i].theirs, words, count) > 0)
            return commands[i].ours;
    for (const struct cli_command *c = cli_commands; count > 0 && c->name != NULL; c++)
        if (are_slips(c->name, words, count))
            return c->name;
    return NULL;
}

/* ---- Flags --------------------------------------------------------------------------------- */

const char *cli_suggest_flag(const struct cli_command *command, const char *name, size_t len) {
    for (size_t i = 0; i < sizeof flags / sizeof flags[0]; i++)
        if (strlen(flags[i].theirs) == len && memcmp(flags[i].theirs, name, len) == 0)
            return flags[i].ours;
    for (unsigned i = 0; i < CLI_FLAG_COUNT; i++) {
        const char *ours = cli_flag_info((enum cli_flag)i)->name;
        if (is_slip(name, len, ours, strlen(ours)) && (!command || cli_command_takes(command, i)))
            return ours;
    }
    return NULL;
}

bool cli_is_etcdctl_flag(const char *name, size_t len) {
    static const char *const names[] = {"count-only",      "from-key",       "max-create-rev",
                                        "max-mod-rev",     "min-create-rev", "min-mod-rev",
                                        "order",           "prev-kv",        "print-value-only",
                                        "progress-notify", "sort-by"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        if (strlen(names[i]) == len && memcmp(names[i], name, len) == 0)
            return true;
    return false;
}
