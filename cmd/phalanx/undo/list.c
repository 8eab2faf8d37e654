/* undo: lists the deletes under a prefix in groups, each with the command that undoes it. */
#include "backup/times.h"
#include "base/container.h"
#include "phalanx/argument.h"
#include "phalanx/output/output.h"
#include "phalanx/undo/past.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>

#define GROUPS_USUAL ((size_t)50)

/* One revision that deleted several keys, a run of single deletes, or all deletes by leases. */
struct group {
    int64_t first, last; /* revisions */
    uint64_t first_at_ms, last_at_ms;
    uint64_t count;
    bool is_of_lease;
    bool is_bulk;
    bool is_interleaved; /* another client's deletes may lie between `first` and `last` */
    char client[CLI_CLIENT_BYTES];
};

struct groups {
    struct group *list; /* sorted by last revision */
    size_t count;
};

struct listing {
    struct cli_past past;
    struct groups groups;
    struct group revision; /* the deletes of the revision being read */
    size_t left;           /* how many more groups the limit allows */
    bool has_more;
    uint64_t printed;
    struct json json;
};

/* ---- Grouping -------------------------------------------------------------------------------- */

static bool continues(const struct group *earlier, const struct group *later) {
    return later->is_of_lease || (!earlier->is_bulk && !later->is_bulk &&
                                  later->first_at_ms <= earlier->last_at_ms + CLI_RUN_PAUSE_MS);
}

static void remove_group(struct groups *groups, size_t index) {
    groups->count--;
    memmove(&groups->list[index], &groups->list[index + 1],
            (groups->count - index) * sizeof *groups->list);
}

static void add_group(struct listing *l, struct group added) {
    struct groups *groups = &l->groups;
    size_t after = groups->count;
    while (after > 0 && strcmp(groups->list[after - 1].client, added.client) != 0)
        after--;
    if (after > 0 && continues(&groups->list[after - 1], &added)) {
        const struct group *earlier = &groups->list[after - 1];
        added.is_interleaved |=
            earlier->is_interleaved || after < groups->count || added.first < added.last;
        added.first = earlier->first;
        added.first_at_ms = earlier->first_at_ms;
        added.count += earlier->count;
        remove_group(groups, after - 1);
    }
    groups->list = reallocarray(groups->list, groups->count + 1, sizeof added);
    CHECK(groups->list != NULL);
    groups->list[groups->count++] = added;
    l->has_more |= groups->count > l->left;
    if (groups->count > l->left + GROUPS_USUAL) /* extra groups are kept, as they may grow */
        remove_group(groups, 0);
}

static void end_revision(struct listing *l) {
    l->revision.is_bulk = l->revision.count > 1;
    if (l->revision.count > 0)
        add_group(l, l->revision);
    l->revision.count = 0;
}

static bool note(struct cli_past *past, const struct cli_change *change) {
    struct listing *l = CONTAINER_OF(past, struct listing, past);
    if (past->flags->by && strcmp(past->flags->by, change->client) != 0)
        return true;
    if (l->revision.count == 0 || l->revision.last != change->revision) {
        end_revision(l);
        l->revision = (struct group){change->revision, change->revision, change->at_ms,
                                     change->at_ms, .is_of_lease = change->is_of_lease};
        (void)snprintf(l->revision.client, sizeof l->revision.client, "%s", change->client);
    }
    l->revision.count++;
    return true;
}

static void restart(struct cli_past *past) {
    struct listing *l = CONTAINER_OF(past, struct listing, past);
    l->groups.count = l->revision.count = 0;
    l->has_more = false;
}

/* ---- Printing -------------------------------------------------------------------------------- */

/* Prints a word, quoted for a shell if needed. */
static void put_word(FILE *out, struct bytes word) {
    bool is_plain = word.len > 0;
    for (size_t i = 0; i < word.len; i++)
        is_plain &= isalnum(word.data[i]) || strchr("/._-:,@=+", word.data[i]);
    (void)fputs(is_plain ? " " : " '", out);
    for (size_t i = 0; i < word.len; i++)
        (void)fprintf(out, word.data[i] == '\'' ? "'\\'%c" : "%c", word.data[i]);
    (void)fputs(is_plain ? "" : "'", out);
}

/* The command that undoes a group, with the same cluster, backup and user. The caller frees it. */
static char *command_of(const struct cli_past *d, const struct group *group) {
    const struct cli_flags *f = d->flags;
    const struct {
        enum cli_flag flag;
        const char *text;
    } kept[] = {{CLI_FLAG_ADDR, f->addresses},    {CLI_FLAG_CONTEXT, f->context},
                {CLI_FLAG_TLS_CERT, f->tls_cert}, {CLI_FLAG_TLS_KEY, f->tls_key},
                {CLI_FLAG_TLS_CA, f->tls_ca},     {CLI_FLAG_TLS_NAME, f->tls_name},
                {CLI_FLAG_USER, f->user},         {CLI_FLAG_BACKUP, f->backup_url},
                {CLI_FLAG_BY, group->client}};
    uint64_t given = f->given | (group->is_interleaved ? CLI_FLAG_BIT(CLI_FLAG_BY) : 0);
    bool is_text = text_is_utf8(d->prefix) && (d->prefix.len == 0 || d->prefix.data[0] != '-');
    for (size_t i = 0; i < d->prefix.len; i++)
        is_text &= !iscntrl(d->prefix.data[i]);
    char *text = NULL;
    size_t len = 0;
    FILE *out = open_memstream(&text, &len);
    CHECK(out != NULL);
    (void)fputs(is_text ? "phalanx undo" : "phalanx undo -hex ", out);
    if (is_text)
        put_word(out, d->prefix);
    else
        cli_print_bytes(out, d->prefix, CLI_HEX);
    (void)fprintf(out, " -revisions %" PRId64, group->first);
    if (group->last > group->first)
        (void)fprintf(out, "-%" PRId64, group->last);
    for (size_t i = 0; i < sizeof kept / sizeof kept[0]; i++) {
        if (!(given & CLI_FLAG_BIT(kept[i].flag)))
            continue;
        (void)fprintf(out, " -%s", cli_flag_info(kept[i].flag)->name);
        put_word(out, bytes_of(kept[i].text,
                               strcspn(kept[i].text, kept[i].flag == CLI_FLAG_USER ? ":" : "")));
    }
    if (f->cluster_id != 0)
        (void)fprintf(out, " -cluster %016" PRIx64, f->cluster_id);
    (void)fputs(f->allows_plaintext ? " -allow-plaintext" : "", out);
    CHECK(fclose(out) == 0);
    return text;
}

static void print_group(struct listing *l, const struct group *group) {
    char memory[BACKUP_TIME_BYTES];
    const char *time =
        group->first_at_ms ? backup_print_time(memory, group->first_at_ms) : "unknown";
    char *command = command_of(&l->past, group);
    if (l->past.flags->is_json) {
        json_open(&l->json, NULL, '{');
        json_text(&l->json, "time", time);
        cli_json_bytes(&l->json, "client", bytes_of_text(group->client), CLI_RAW);
        json_u64(&l->json, "count", group->count);
        json_i64(&l->json, "first_revision", group->first);
        json_i64(&l->json, "last_revision", group->last);
        json_text(&l->json, "command", command);
        json_close(&l->json, '}');
    } else {
        printf("%s  %" PRIu64 " key%s deleted%s by ", time, group->count,
               group->count == 1 ? "" : "s",
               group->first < group->last && !group->is_of_lease ? " one by one" : "");
        cli_print_escaped(stdout, bytes_of_text(group->client));
        printf("\n  %s\n", command);
    }
    free(command);
}

/* Prints the groups, newest first. */
static void print_groups(struct listing *l) {
    for (; l->groups.count > 0 && l->left > 0; l->left--, l->printed++)
        print_group(l, &l->groups.list[--l->groups.count]);
    l->groups.count = 0;
    (void)cli_output_flush(); /* reading the backup can be slow; errors are reported at exit */
}

/* ---- The command ----------------------------------------------------------------------------- */

/* Whether a run may have begun before the compaction, so that its start is in the backup. */
static bool has_cut_run(struct listing *l) {
    for (size_t i = 0; i < l->groups.count; i++) {
        const struct group *group = &l->groups.list[i];
        const struct kv_request request = {.operation = KV_REVISION_AT,
                                           .wall_at_ms = group->first_at_ms - CLI_RUN_PAUSE_MS};
        struct kv_response response;
        if (!group->is_bulk && group->first_at_ms != 0 &&
            cli_caller_kv(l->past.caller, "undo", &request, false, &response) == CLI_EXIT_OK &&
            response.moment.kind != KV_MOMENT_FOUND)
            return true;
    }
    return false;
}

static enum cli_exit list_archived(struct listing *l) {
    struct groups live = l->groups;
    l->groups = (struct groups){0};
    enum cli_exit end = cli_past_archived(&l->past, l->past.flags->cluster_id, 1);
    end_revision(l);
    for (size_t i = 0; i < live.count; i++)
        add_group(l, live.list[i]);
    free(live.list);
    print_groups(l);
    return end;
}

static void tell_limits(const struct listing *l) {
    const struct cli_past *d = &l->past;
    FILE *out = d->flags->is_json ? stderr : stdout;
    if (l->printed == 0 && !d->flags->is_json)
        puts("no deletes were found under this prefix");
    if (l->has_more)
        (void)fputs("there are older deletes: raise -limit, or give a longer prefix\n", out);
    else if (d->compacted > 0 && d->backup_next == 0)
        (void)fprintf(out,
                      "deletes up to revision %" PRId64
                      " are compacted, and no backup was read: give one with -backup URL\n",
                      d->compacted);
    else if (d->backup_first > 2)
        (void)fprintf(out,
                      "the backup begins at revision %" PRId64
                      "; for deletes before a restore, give the earlier cluster with -cluster ID\n",
                      d->backup_first);
    if (d->backup_next != 0 && d->backup_next <= d->compacted)
        cli_error("undo: warning: the backup lacks revision %" PRId64
                  ", so deletes from there to revision %" PRId64 " may be missing",
                  d->backup_next, d->compacted);
}

static enum cli_exit print_listing(struct listing *l) {
    const struct cli_flags *flags = l->past.flags;
    bool needs_backup = l->past.compacted > 0 && !l->has_more;
    if (flags->is_json) {
        json_open(&l->json, NULL, '{');
        json_open(&l->json, "deletes", '[');
    }
    if (!needs_backup || !has_cut_run(l))
        print_groups(l);
    enum cli_exit end = needs_backup ? list_archived(l) : CLI_EXIT_OK;
    if (flags->is_json) {
        json_close(&l->json, ']');
        json_bool(&l->json, "more", l->has_more);
        cli_json_end(&l->json);
    }
    tell_limits(l);
    /* A user without access to the backup can still undo what the history has. */
    return l->printed > 0 && !flags->backup_url ? CLI_EXIT_OK : end;
}

static enum cli_exit run(void *context, struct cli_caller *caller) {
    struct listing *l = context;
    l->past.caller = caller;
    enum cli_exit end = cli_past_begin(&l->past);
    if (end == CLI_EXIT_OK && l->past.flags->first_revision > 0)
        return cli_undo_restore(&l->past);
    if (end == CLI_EXIT_OK)
        end = cli_past_live(&l->past, 1);
    end_revision(l);
    return end == CLI_EXIT_OK ? print_listing(l) : end;
}

enum cli_exit cli_run_undo(const struct cli_invocation *invocation) {
    const struct cli_flags *flags = invocation->flags;
    struct cli_argument prefix = {0};
    if (flags->is_confirmed && flags->first_revision == 0)
        return CLI_USAGE("undo: -yes requires -revisions; without both, undo lists the deletes");
    if (!cli_argument_read(invocation, "PREFIX", invocation->arguments[0], &prefix))
        return CLI_EXIT_USAGE;
    struct listing l = {.past = {"undo", flags, .prefix = prefix.bytes, .visit = note,
                                 .restart = restart},
                        .left = flags->limit > 0 ? (size_t)flags->limit : GROUPS_USUAL,
                        .json.w = cli_stdout()};
    enum cli_exit end = cli_caller_run(flags, run, &l);
    free(l.groups.list);
    cli_argument_free(&prefix);
    return end;
}
