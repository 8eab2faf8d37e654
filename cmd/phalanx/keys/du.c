/* du: what fills the store. */
#include "phalanx/commands.h"
#include "phalanx/output/output.h"
#include "phalanx/shared/folder/place.h"
#include "phalanx/shared/inspect.h"

#include <inttypes.h>

#define KEYS_DEFAULT ((size_t)10) /* as in inspect.proto */

/* ---- JSON ------------------------------------------------------------------------------------ */

static void put_sums(struct json *json, const struct kv_usage *usage) {
    json_u64(json, "keys", usage->keys);
    json_u64(json, "live_bytes", usage->live_bytes);
    json_u64(json, "history_bytes", usage->history_bytes);
    json_u64(json, "old_versions", usage->old_versions);
    json_u64(json, "deleted_keys", usage->deleted_keys);
}

static void put_rows(struct json *json, const char *label, const struct kv_usage *rows,
                     size_t count, enum cli_encoding encoding) {
    for (size_t i = 0; i < count; i++) {
        json_open(json, NULL, '{');
        cli_json_bytes(json, label, rows[i].name, encoding);
        if (rows[i].is_name_cut)
            json_bool(json, "key_is_cut", true);
        put_sums(json, &rows[i]);
        json_close(json, '}');
    }
}

static void print_json(struct bytes prefix, const struct kv_inspected *inspected,
                       enum cli_encoding encoding) {
    const struct kv_usage_report *usage = &inspected->usage;
    struct json json = cli_json_begin();
    cli_json_bytes(&json, "prefix", prefix, encoding);
    json_i64(&json, "revision", inspected->revision);
    put_sums(&json, &usage->total);
    json_open(&json, "folders", '[');
    put_rows(&json, "folder", usage->folders, usage->folder_count, encoding);
    json_close(&json, ']');
    json_open(&json, "other_folders", '{');
    json_u64(&json, "count", usage->unlisted_count);
    put_sums(&json, &usage->unlisted);
    json_close(&json, '}');
    json_open(&json, "no_folder", '{');
    put_sums(&json, &usage->direct);
    json_close(&json, '}');
    json_open(&json, "largest_keys", '[');
    put_rows(&json, "key", usage->keys, usage->key_count, encoding);
    json_close(&json, ']');
    cli_json_end(&json);
}

/* ---- Text ------------------------------------------------------------------------------------ */

/* Names come last, as they may be long. */
static void print_columns(uint64_t count, const struct kv_usage *usage) {
    char live[TEXT_SIZE_BYTES], history[TEXT_SIZE_BYTES];
    printf("%9" PRIu64 " %9s %9s  ", count, text_print_size(live, usage->live_bytes),
           text_print_size(history, usage->history_bytes));
}

static void print_folders(const struct kv_usage_report *usage, enum cli_encoding encoding) {
    printf("%9s %9s %9s  %s\n", "KEYS", "LIVE", "HISTORY", "FOLDER");
    for (size_t i = 0; i < usage->folder_count; i++) {
        print_columns(usage->folders[i].keys, &usage->folders[i]);
        cli_print_line_bytes(stdout, usage->folders[i].name, encoding);
        putchar('\n');
    }
    if (usage->unlisted_count > 0) {
        print_columns(usage->unlisted.keys, &usage->unlisted);
        printf("(%" PRIu64 " more folder%s)\n", usage->unlisted_count,
               usage->unlisted_count == 1 ? "" : "s");
    }
    if (usage->direct.keys + usage->direct.deleted_keys > 0) {
        print_columns(usage->direct.keys, &usage->direct);
        puts("(in no folder)");
    }
    print_columns(usage->total.keys, &usage->total);
    puts("(total)");
}

static void print_keys(const struct kv_usage_report *usage, enum cli_encoding encoding) {
    if (usage->key_count > 0)
        printf("\n%9s %9s %9s  %s\n", "VERSIONS", "LIVE", "HISTORY", "LARGEST KEYS");
    for (size_t i = 0; i < usage->key_count; i++) {
        const struct kv_usage *key = &usage->keys[i];
        print_columns(key->keys + key->old_versions, key);
        cli_print_line_bytes(stdout, key->name, encoding);
        printf("%s%s\n", key->is_name_cut ? "..." : "", key->keys == 0 ? " (deleted)" : "");
    }
}

static void print(const struct cli_flags *flags, struct bytes prefix,
                  const struct kv_inspected *inspected) {
    if (flags->is_json) {
        print_json(prefix, inspected, flags->encoding);
        return;
    }
    print_folders(&inspected->usage, flags->encoding);
    print_keys(&inspected->usage, flags->encoding);
}

/* ---- The command ----------------------------------------------------------------------------- */

struct du {
    const struct cli_flags *flags;
    struct cli_place place;
    struct arena arena;
};

static bool is_empty(const struct kv_usage *usage) {
    return usage->keys + usage->deleted_keys == 0;
}

static uint64_t bytes_of_usage(const struct kv_usage *usage) {
    return usage->live_bytes + usage->history_bytes;
}

static void add_sums(struct kv_usage *sums, const struct kv_usage *usage) {
    sums->keys += usage->keys;
    sums->live_bytes += usage->live_bytes;
    sums->deleted_keys += usage->deleted_keys;
    sums->old_versions += usage->old_versions;
    sums->history_bytes += usage->history_bytes;
}

/* Adds the key of the name to the report of its folder. */
static void add_key(struct du *du, struct kv_usage_report *report, const struct kv_usage *key) {
    size_t limit = cli_inspect_limit(du->flags), at = report->key_count;
    struct kv_usage *keys = arena_take_zeroed(&du->arena, at + 1, sizeof *keys);
    CHECK(keys != NULL);
    for (size_t i = 0; i < at; i++)
        keys[i] = report->keys[i];
    for (; at > 0 && bytes_of_usage(&keys[at - 1]) < bytes_of_usage(key); at--)
        keys[at] = keys[at - 1];
    keys[at] = *key;
    report->keys = keys;
    report->key_count = least(report->key_count + 1, limit > 0 ? limit : KEYS_DEFAULT);
    add_sums(&report->direct, key);
    add_sums(&report->total, key);
}

/* The user may be permitted to read only the key, or only the folder. */
static enum cli_exit run(void *context, struct cli_caller *caller) {
    struct du *du = context;
    struct cli_place parts[CLI_PLACE_PARTS_MAX];
    const struct cli_place *last = &parts[cli_place_parts(&du->place, parts) - 1];
    struct kv_inspection folder = {KV_INSPECT_USAGE, cli_place_path(last),
                                   .limit = cli_inspect_limit(du->flags)};
    struct kv_inspected inspected = {0};
    struct kv_usage key = {0};
    if (last != &parts[0]) {
        cli_caller_expect(caller, RPC_PERMISSION_DENIED);
        enum cli_exit end = cli_inspect_key(caller, "du", du->flags, cli_place_path(parts), &key);
        if (end != CLI_EXIT_OK && cli_caller_code(caller) != RPC_PERMISSION_DENIED)
            return end;
    }
    cli_caller_expect(caller, is_empty(&key) ? RPC_OK : RPC_PERMISSION_DENIED);
    enum cli_exit end = cli_inspect_page(caller, "du", du->flags, &folder, &inspected);
    if (end != CLI_EXIT_OK && (is_empty(&key) || cli_caller_code(caller) != RPC_PERMISSION_DENIED))
        return end;
    if (!is_empty(&key))
        add_key(du, &inspected.usage, &key);
    print(du->flags, cli_place_path(&du->place), &inspected);
    if (is_empty(&inspected.usage.total) && cli_place_is_both(&du->place))
        cli_error("du: no key or folder has this name; -prefix takes all keys that begin with it");
    return CLI_EXIT_OK;
}

enum cli_exit cli_run_du(const struct cli_invocation *invocation) {
    struct du du = {.flags = invocation->flags};
    struct cli_argument name = {0};
    enum cli_exit end = CLI_EXIT_USAGE;
    if (cli_inspect_read_prefix(invocation, "X", &name))
        end = cli_place_of_name(&du.place, "du", name.bytes, du.flags->is_prefix);
    if (end == CLI_EXIT_OK)
        end = cli_caller_run(du.flags, run, &du);
    arena_close(&du.arena);
    cli_argument_free(&name);
    return end;
}
