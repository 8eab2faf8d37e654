#include "os/cgroup.h"

#include "base/bytes.h"

#include <ctype.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct search {
    const char *root;
    const char *controller;
    cgroup_reader *read_limit;
};

uint64_t cgroup_number(const char *folder, const char *file, unsigned position) {
    char path[PATH_MAX];
    char word[32] = "";
    (void)snprintf(path, sizeof path, "%s/%s", folder, file);
    FILE *stream = fopen(path, "re");
    bool is_found = stream != NULL;
    for (unsigned i = 0; is_found && i <= position; i++)
        is_found = fscanf(stream, "%31s", word) == 1;
    if (stream)
        (void)fclose(stream); /* only read from */
    return is_found && isdigit((unsigned char)word[0]) ? strtoull(word, NULL, 10)
                                                       : CGROUP_UNLIMITED;
}

/* In a container the group's path may be that of the host, while its own files are at the top. So
 * every level counts, whether the ones below it exist or not. */
static uint64_t limit_of_group(const struct search *search, const char *mount, const char *group) {
    char folder[PATH_MAX];
    uint64_t limit = CGROUP_UNLIMITED;
    (void)snprintf(folder, sizeof folder, "%s/sys/fs/cgroup/%s", search->root, mount);
    char *below = folder + strlen(folder);
    (void)snprintf(below, sizeof folder - strlen(folder), "%s", group);
    for (char *end = below + strlen(below); end; end = strrchr(below, '/')) {
        *end = '\0';
        limit = least(limit, search->read_limit(folder));
    }
    return limit;
}

static bool is_listed(char *controllers, const char *controller) {
    for (const char *name; (name = strsep(&controllers, ",")) != NULL;)
        if (strcmp(name, controller) == 0)
            return true;
    return false;
}

/* A line of /proc/self/cgroup: number, controllers with commas, path. Version 2 names none. */
static uint64_t limit_of_line(const struct search *search, char *line) {
    char *controllers = strchr(line, ':');
    char *group = controllers ? strchr(controllers + 1, ':') : NULL;
    if (!group)
        return CGROUP_UNLIMITED;
    *group++ = '\0';
    controllers++;
    group[strcspn(group, "\n")] = '\0';
    if (*controllers == '\0')
        return least(limit_of_group(search, "", group), limit_of_group(search, "unified", group));
    return is_listed(controllers, search->controller)
               ? limit_of_group(search, search->controller, group)
               : CGROUP_UNLIMITED;
}

uint64_t cgroup_limit(const char *root, const char *controller, cgroup_reader *read_limit) {
    const struct search search = {root, controller, read_limit};
    char path[PATH_MAX];
    char line[PATH_MAX];
    uint64_t limit = CGROUP_UNLIMITED;
    (void)snprintf(path, sizeof path, "%s/proc/self/cgroup", root);
    FILE *file = fopen(path, "re");
    while (file && fgets(line, sizeof line, file))
        limit = least(limit, limit_of_line(&search, line));
    if (file)
        (void)fclose(file); /* only read from */
    return limit;
}
