#include "os/home_directory.h"

#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

const char *home_directory(char ret_path[static PATH_MAX]) {
    char texts[4 * PATH_MAX]; /* of the entry: two paths, and some names */
    struct passwd entry, *found = nullptr;
    const char *home = getenv("HOME");
    if (home == nullptr || *home == '\0') {
        (void)getpwuid_r(geteuid(), &entry, texts, sizeof texts, &found); /* `found` tells */
        home = found != nullptr ? found->pw_dir : "";
    }
    (void)snprintf(ret_path, PATH_MAX, "%s", home);
    return ret_path;
}
