#include "os/cgroup.h"

#include "base/bytes.h"

#include <ctype.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct search {
    const char *root;
    const char *controller;
    cgroup_visitor *visit;
    void *context;
};

static FILE *open_file(const char *folder, const char *file) {
    char path[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/%s", folder, file);
    return fopen(path, "re");
}

uint64_t cgroup_number(const char *folder, const char *file, unsigned position) {
    char word[32] = "";
    FILE *stream = open_file(folder, file);
    bool is_found = stream != NULL;
    for (unsigned i = 0; is_found && i <= position; i++)
        is_found = fscanf(stream, "%31s", word) == 1;
    if (stream)
        (void)fclose(stream); /* only read from */
    return is_found && isdigit((unsigned char)word[0]) ? strtoull(word, NULL, 10)
                                                       : CGROUP_UNLIMITED;
}

uint64_t cgroup_counter(const char *folder, const char *file, const char *name) {
    char key[64];
    char value[32];
    uint64_t count = 0;
    FILE *stream = open_file(folder, file);
    if (!stream)
        return 0;
    while (fscanf(stream, "%63s %31s", key, value) == 2)
        if (strcmp(key, name) == 0)
            count = strtoull(value, NULL, 10);
    (void)fclose(stream); /* only read from */
    return count;
}

bool cgroup_cpu_quota(const char *folder, uint64_t *ret_quota_us, uint64_t *ret_period_us) {
    uint64_t quota_us =
        least(cgroup_number(folder, "cpu.max", 0), cgroup_number(folder, "cpu.cfs_quota_us", 0));
    if (quota_us == CGROUP_UNLIMITED)
        return false;
    uint64_t period_us =
        least(cgroup_number(folder, "cpu.max", 1), cgroup_number(folder, "cpu.cfs_period_us", 0));
    if (period_us == CGROUP_UNLIMITED || period_us == 0)
        return false;
    *ret_quota_us = quota_us;
    *ret_period_us = period_us;
    return true;
}

/* Without a cgroup namespace, a container mounts only its own subtree. A group inside it is then
 * found without the first components of its path. */
static const char *mounted_part(const char *top, const char *group) {
    char folder[PATH_MAX];
    for (const char *part = strchr(group, '/'); part; part = strchr(part + 1, '/')) {
        int len = snprintf(folder, sizeof folder, "%s%s", top, part);
        if (len > 0 && (size_t)len < sizeof folder && access(folder, F_OK) == 0)
            return part;
    }
    return group;
}

/* In a container the group's path may be that of the host, while its own files are at the top. So
 * every level counts, whether the ones below it exist or not. */
static void visit_group(const struct search *search, const char *mount, const char *group) {
    char folder[PATH_MAX];
    (void)snprintf(folder, sizeof folder, "%s/sys/fs/cgroup/%s", search->root, mount);
    char *below = folder + strlen(folder);
    (void)snprintf(below, sizeof folder - strlen(folder), "%s", mounted_part(folder, group));
    for (char *end = below + strlen(below); end; end = strrchr(below, '/')) {
        *end = '\0';
        search->visit(search->context, folder);
    }
}

static bool is_listed(char *controllers, const char *controller) {
    for (const char *name; (name = strsep(&controllers, ",")) != NULL;)
        if (strcmp(name, controller) == 0)
            return true;
    return false;
}

/* A line of /proc/self/cgroup: number, controllers with commas, path. Version 2 names none. */
static void visit_line(const struct search *search, char *line) {
    char *controllers = strchr(line, ':');
    char *group = controllers ? strchr(controllers + 1, ':') : NULL;
    if (!group)
        return;
    *group++ = '\0';
    controllers++;
    group[strcspn(group, "\n")] = '\0';
    if (*controllers == '\0') {
        visit_group(search, "", group);
        visit_group(search, "unified", group);
    } else if (is_listed(controllers, search->controller)) {
        visit_group(search, search->controller, group);
    }
}

void cgroup_each(const char *root, const char *controller, cgroup_visitor *visit, void *context) {
    const struct search search = {root, controller, visit, context};
    char line[PATH_MAX];
    FILE *file = open_file(root, "proc/self/cgroup");
    while (file && fgets(line, sizeof line, file))
        visit_line(&search, line);
    if (file)
        (void)fclose(file); /* only read from */
}

struct smallest_limit {
    cgroup_reader *read;
    uint64_t value;
};

static void lower_limit(void *context, const char *folder) {
    struct smallest_limit *limit = context;
    limit->value = least(limit->value, limit->read(folder));
}

uint64_t cgroup_limit(const char *root, const char *controller, cgroup_reader *read_limit) {
    struct smallest_limit limit = {read_limit, CGROUP_UNLIMITED};
    cgroup_each(root, controller, lower_limit, &limit);
    return limit.value;
}
