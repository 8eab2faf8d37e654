/* mirrors: lists the hosts' reports. */
#include "phalanx/commands.h"
#include "phalanx/mirror/hosts.h"
#include "phalanx/output/output.h"

#include <inttypes.h>

static void print_json(const struct mirror_hosts *all) {
    struct json json = cli_json_begin();
    json_open(&json, "mirrors", '[');
    for (size_t i = 0; i < all->count; i++) {
        json_open(&json, NULL, '{');
        mirror_host_put_fields(all->hosts[i], &json);
        json_close(&json, '}');
    }
    json_close(&json, ']');
    cli_json_end(&json);
}

static void print_cell(struct bytes text, size_t width) {
    cli_print_escaped(stdout, text);
    printf("%*s  ", (int)(width - text.len), "");
}

static void print_table(const struct mirror_hosts *all) {
    size_t name_width = strlen("HOST"), prefix_width = strlen("PREFIX");
    for (size_t i = 0; i < all->count; i++) {
        const struct mirror_host *host = all->hosts[i];
        name_width = host->name.len > name_width ? host->name.len : name_width;
        prefix_width = host->prefix.len > prefix_width ? host->prefix.len : prefix_width;
    }
    printf("%-*s  %-*s  %-10s  STATE\n", (int)name_width, "HOST", (int)prefix_width, "PREFIX",
           "IN PLACE");
    for (size_t i = 0; i < all->count; i++) {
        print_cell(all->hosts[i]->name, name_width);
        print_cell(all->hosts[i]->prefix, prefix_width);
        printf("%-10" PRId64 "  ", all->hosts[i]->report.revision);
        mirror_report_print(&all->hosts[i]->report);
    }
}

struct listing {
    char scope[KEY_BYTES_MAX + 1];
    struct mirror_hosts all;
};

static enum cli_exit read_listing(void *context, struct cli_caller *caller) {
    struct listing *listing = context;
    return mirror_hosts_read(&listing->all, caller, "mirrors", listing->scope);
}

enum cli_exit cli_run_mirrors(const struct cli_invocation *invocation) {
    const char *prefix = invocation->argument_count > 0 ? invocation->arguments[0] : "";
    struct listing listing = {0};
    if (!mirror_report_key(prefix, "", listing.scope))
        return CLI_USAGE("mirrors: PREFIX is too long to have reports");
    enum cli_exit end = cli_caller_run(invocation->flags, read_listing, &listing);
    if (end == CLI_EXIT_OK && invocation->flags->is_json)
        print_json(&listing.all);
    else if (end == CLI_EXIT_OK && listing.all.count > 0)
        print_table(&listing.all);
    else if (end == CLI_EXIT_OK)
        printf("no host runs `phalanx mirror -report`%s\n", prefix[0] ? " for this prefix" : "");
    arena_close(&listing.all.arena);
    return end;
}
