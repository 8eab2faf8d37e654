#include "phalanx/mirror/hosts.h"

#include "phalanx/client/pager.h"
#include "phalanx/commands.h"
#include "phalanx/output/output.h"

#include <inttypes.h>

/* Reports are small, so most fleets fit in the first page. */
#define FIRST_PAGE_HOSTS 256

static const struct mirror_report vanished = {
    MIRROR_VANISHED, .output = {"the mirror has stopped, or cannot reach the cluster"}};
static const struct mirror_report unleased = {
    MIRROR_UNKNOWN,
    .output = {
        "the report has no lease, so no mirror keeps it; delete its key under " MIRROR_REPORTS}};

/* ---- Reading --------------------------------------------------------------------------------- */

static void insert(struct mirror_hosts *all, size_t at, struct bytes key) {
    const size_t slot_bytes = sizeof(struct mirror_host *), root_len = strlen(MIRROR_REPORTS);
    struct mirror_host *host = arena_take(&all->arena, sizeof *host);
    if (all->count == all->capacity)
        all->hosts = arena_grow(&all->arena, all->hosts, slot_bytes, &all->capacity);
    key = arena_copy(&all->arena, key);
    CHECK(host != NULL && all->hosts != NULL && key.data != NULL);
    size_t name_at = key.len;
    while (name_at > root_len && key.data[name_at - 1] != '/')
        name_at--;
    *host = (struct mirror_host){key, bytes_of(key.data + root_len, name_at - root_len),
                                 bytes_of(key.data + name_at, key.len - name_at),
                                 .verdict = MIRROR_PENDING};
    memmove(&all->hosts[at + 1], &all->hosts[at], (all->count++ - at) * slot_bytes);
    all->hosts[at] = host;
}

/* Walks the known hosts and the keys together, as both are sorted. */
static enum cli_exit merge(struct mirror_hosts *all, struct cli_pager *pager) {
    for (size_t at = 0;; at++) {
        const struct kv_item *item = NULL;
        enum cli_exit end = cli_pager_next(pager, &item);
        if (end != CLI_EXIT_OK)
            return end;
        while (at < all->count && (!item || bytes_compare(all->hosts[at]->key, item->key) < 0))
            all->hosts[at++]->report = vanished;
        if (!item)
            return CLI_EXIT_OK;
        if (at == all->count || !bytes_equal(all->hosts[at]->key, item->key))
            insert(all, at, item->key);
        all->hosts[at]->report = item->lease != 0 ? mirror_report_decode(item->value) : unleased;
    }
}

enum cli_exit mirror_hosts_read(struct mirror_hosts *all, struct cli_caller *caller,
                                const char *command, const char *scope) {
    uint8_t span_end[KEY_BYTES_MAX];
    const struct kv_span span = kv_prefix_span(bytes_of_text(scope), span_end);
    struct cli_pager pager;
    cli_pager_init(&pager, caller, command, &span, 0);
    pager.request.range.limit = FIRST_PAGE_HOSTS;
    enum cli_exit end = merge(all, &pager);
    all->revision = pager.request.range.revision;
    all->cluster_id = pager.page.cluster_id;
    cli_pager_close(&pager);
    return end;
}

void mirror_host_put_fields(const struct mirror_host *host, struct json *json) {
    cli_json_bytes(json, "host", host->name, CLI_RAW);
    cli_json_bytes(json, "prefix", host->prefix, CLI_RAW);
    mirror_report_put_fields(&host->report, json);
}

/* ---- phalanx mirrors ------------------------------------------------------------------------- */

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
