#include "phalanx/aliases.h"

#include "base/bytes.h"
#include "phalanx/commands.h"

struct alias {
    const char *theirs;
    const char *ours;
};

static const struct alias commands[] = {
    {"del", "delete"},
    {"compaction", "compact"},
    {"member list", "members"},
    {"endpoint health", "health"},
    {"endpoint status", "status"},
    {"move-leader", "transfer-leader"},
    {"snapshot status", "snapshot inspect"},
    {"lease timetolive", "lease show"},
    {"user get", "user show"},
    {"user passwd", "user password"},
    {"user grant-role", "user grant"},
    {"user revoke-role", "user revoke"},
    {"role get", "role show"},
    {"role grant-permission", "role grant"},
    {"role revoke-permission", "role revoke"},
};

static const struct alias flags[] = {
    {"h", "help"},        {"endpoints", "addr"},
    {"cacert", "tls-ca"}, {"cert", "tls-cert"},
    {"key", "tls-key"},   {"w", "o"},
    {"write-out", "o"},   {"command-timeout", "timeout"},
    {"name", "node-id"},  {"r", "R"},
    {"recursive", "R"},
};

const char *cli_alias_command(const char *const *words, size_t count, size_t *ret_words) {
    if (count == 1 && strcmp(words[0], "backup") == 0) {
        *ret_words = 1;
        return "backup status";
    }
    for (size_t i = 0; i < sizeof commands / sizeof commands[0]; i++) {
        size_t matched = cli_words_matched(commands[i].theirs, words, count);
        if (matched == 0)
            continue;
        *ret_words = matched;
        return commands[i].ours;
    }
    return NULL;
}

const char *cli_alias_flag(const char *name, size_t len) {
    for (size_t i = 0; i < sizeof flags / sizeof flags[0]; i++)
        if (bytes_equal(bytes_of_text(flags[i].theirs), bytes_of(name, len)))
            return flags[i].ours;
    return NULL;
}
