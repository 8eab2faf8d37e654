#include "phalanx/line/secrets.h"

#include "base/check.h"

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

static void blank(char *from, size_t len) {
    memset(from, 'x', len);
}

static void blank_password(char *login) {
    char *colon = strchr(login, ':');
    if (colon != NULL)
        blank(colon + 1, strlen(colon + 1));
}

/* The credentials in scheme://NAME:PASSWORD@host. */
static void blank_url_password(char *word) {
    char *scheme_end = strstr(word, "://");
    char *colon = scheme_end != NULL ? strchr(scheme_end + 1, ':') : NULL;
    const char *at = colon != NULL ? strrchr(colon, '@') : NULL;
    if (at != NULL)
        blank(colon + 1, (size_t)(at - colon - 1));
}

/* Whether `word` is a flag that takes NAME:PASSWORD, with or without its value. */
static bool is_login_flag(const char *word) {
    static const char *const names[] = {"user", "source-user"};
    const char *name = word + strspn(word, "-");
    size_t len = strcspn(name, "=");
    for (size_t i = 0; i < sizeof names / sizeof names[0] && name != word; i++)
        if (strlen(names[i]) == len && strncmp(name, names[i], len) == 0)
            return true;
    return false;
}

/* This runs before the words are parsed. So after `user add`, any word may be the login. */
const char *const *cli_secrets_hide(size_t count, char *const *words) {
    static const char **copy;
    bool is_user_command = false, is_adding_user = false;
    copy = calloc(count + 1, sizeof *copy);
    CHECK(copy != NULL);
    for (size_t i = 0; i < count; i++) {
        char *word = words[i];
        copy[i] = strdup(word);
        CHECK(copy[i] != NULL);
        bool is_flag_value = i > 0 && is_login_flag(copy[i - 1]) && !strchr(copy[i - 1], '=');
        if (strstr(word, "PRIVATE KEY-----") != NULL)
            blank(word, strlen(word));
        else if (is_adding_user || is_flag_value || is_login_flag(word))
            blank_password(word);
        else
            blank_url_password(word);
        is_adding_user |= is_user_command && strcmp(word, "add") == 0;
        is_user_command |= strcmp(word, "user") == 0;
    }
    return copy;
}
