/* Any bytes as etcd's configuration file. The values are read but not translated, because a
 * translation may write certificates or contact a discovery service. */
#include "fuzz/input.h"
#include "server/settings/etcd/internal.h"

static void read_value(struct etcd__options *o, const struct etcd__flag *flag) {
    if (flag->type == ETCD__NUMBER)
        (void)etcd__number(o, flag->name, 0);
    else if (flag->type == ETCD__DURATION)
        (void)etcd__duration_ns(o, flag->name);
    else if (flag->type == ETCD__BOOLEAN)
        (void)etcd__is_on(o, flag->name);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    char path[64];
    int fd = fuzz_file(data, len);
    snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    struct etcd__options options = {.path = path, .warnings = stderr};
    etcd__read_file(&options);
    for (size_t i = 0; etcd__flags[i].name; i++)
        if (options.values[i])
            read_value(&options, &etcd__flags[i]);
    arena_close(&options.texts);
    close(fd);
    return 0;
}
