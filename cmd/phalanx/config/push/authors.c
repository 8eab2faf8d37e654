#include "phalanx/config/push/authors.h"

#include "phalanx/output/output.h"
#include "phalanx/shared/identity.h"
#include "phalanx/shared/past/origin.h"

#include <stdlib.h>

#define KEYS_SHOWN_MAX 5

/* ---- Finding --------------------------------------------------------------------------------- */

struct search {
    struct push_authors *authors;
    struct arena *arena;
    const struct cli_write *write; /* of the event that was visited last */
};

/* The end of a lease is nobody's decision about the key. */
static void note_user(void *context, const struct kv_event *event, const struct kv_origin *origin) {
    struct search *search = context;
    struct push_authors *a = search->authors;
    while (!bytes_equal(search->write->key, event->item.key))
        search->write++;
    if (origin->cause != KV_CAUSE_REQUEST || origin->user.len == 0)
        return;
    if (a->count == a->capacity)
        a->replaced = arena_grow(search->arena, a->replaced, sizeof *a->replaced, &a->capacity);
    const struct bytes user = arena_copy(search->arena, origin->user);
    CHECK(a->replaced != NULL && user.data != NULL);
    a->replaced[a->count++] = (struct push_replaced){user, *search->write};
}

/* A key that is absent may have been deleted by hand. A bulk load saves those requests. */
static size_t list_last_changes(const struct cli_changes *c, struct kv_event *ret_events) {
    size_t count = 0;
    for (const struct cli_write *write = c->writes; write < c->writes + c->count; write++)
        if (write->mod_revision != 0 || c->count <= CLI_BATCH_GUARDED_MAX)
            ret_events[count++].item =
                (struct kv_item){.key = write->key, .mod_revision = write->mod_revision};
    return count;
}

static enum cli_exit read_users(struct push_authors *a, struct cli_changes *c,
                                struct cli_caller *caller) {
    struct search search = {a, &c->arena, c->writes};
    struct kv_event *events = calloc(c->count, sizeof *events);
    CHECK(events != NULL);
    size_t count = list_last_changes(c, events);
    if (count > 0)
        cli_caller_expect(caller, RPC_UNIMPLEMENTED);
    enum cli_exit end =
        cli_origins_visit(caller, c->source->command, events, count, note_user, &search);
    free(events);
    return cli_caller_code(caller) == RPC_UNIMPLEMENTED ? CLI_EXIT_OK : end;
}

/* A client without a name of its own either has the cluster key, or writes as nobody. */
static const char *name_in_origins(const char *user) {
    return user[0] != '\0' ? user : "root";
}

/* Saves the request for the user's name in the usual case. */
static bool are_all_own(const struct push_authors *a, const struct cli_flags *flags) {
    char claimed[KEY_BYTES_MAX + 1];
    bool are_own = cli_identity_claimed(flags, claimed);
    for (size_t i = 0; are_own && i < a->count; i++)
        are_own = bytes_equal(a->replaced[i].user, bytes_of_text(name_in_origins(claimed)));
    return are_own;
}

static void forget_user(struct push_authors *a, struct bytes user) {
    size_t count = 0;
    for (size_t i = 0; i < a->count; i++)
        if (!bytes_equal(a->replaced[i].user, user))
            a->replaced[count++] = a->replaced[i];
    a->count = count;
}

static int user_order(const void *first, const void *second) {
    const struct push_replaced *a = first, *b = second;
    int order = bytes_compare(a->user, b->user);
    return order != 0 ? order : bytes_compare(a->write.key, b->write.key);
}

enum cli_exit push_authors_find(struct push_authors *a, struct cli_changes *c,
                                struct cli_caller *caller, const struct cli_flags *flags) {
    struct cli_identity own;
    enum cli_exit end = c->count > 0 ? read_users(a, c, caller) : CLI_EXIT_OK;
    if (a->count > 0 && are_all_own(a, flags))
        a->count = 0;
    if (end != CLI_EXIT_OK || a->count == 0)
        return end;
    end = cli_identity_read(caller, c->source->command, flags, &own);
    if (end != CLI_EXIT_OK)
        return end;
    (void)snprintf(a->own_user, sizeof a->own_user, "%s", name_in_origins(own.user));
    forget_user(a, bytes_of_text(a->own_user));
    qsort(a->replaced, a->count, sizeof *a->replaced, user_order);
    return CLI_EXIT_OK;
}

/* ---- Printing -------------------------------------------------------------------------------- */

static void print_user(const struct push_replaced *replaced, size_t count, bool is_dry_run) {
    printf("%s what the user ", is_dry_run ? "would replace" : "replaced");
    cli_print_escaped(stdout, replaced->user);
    (void)fputs(" has changed: ", stdout);
    for (size_t i = 0; i < least(count, KEYS_SHOWN_MAX); i++) {
        (void)fputs(i > 0 ? ", " : "", stdout);
        cli_print_escaped(stdout, replaced[i].write.key);
    }
    if (count > KEYS_SHOWN_MAX)
        printf(" and %zu more", count - KEYS_SHOWN_MAX);
    putchar('\n');
}

void push_authors_print(const struct push_authors *a, bool is_dry_run) {
    for (size_t first = 0, next = 0; first < a->count; first = next) {
        while (next < a->count && bytes_equal(a->replaced[next].user, a->replaced[first].user))
            next++;
        print_user(&a->replaced[first], next - first, is_dry_run);
    }
}

void push_authors_json(const struct push_authors *a, struct json *json) {
    json_open(json, "replaced", '[');
    for (size_t i = 0; i < a->count; i++) {
        json_open(json, NULL, '{');
        cli_json_bytes(json, "user", a->replaced[i].user, CLI_RAW);
        cli_json_bytes(json, "key", a->replaced[i].write.key, CLI_RAW);
        json_close(json, '}');
    }
    json_close(json, ']');
}
