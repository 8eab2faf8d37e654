#include "phalanx/keys/neighbors.h"

#include "phalanx/client/listing.h"
#include "phalanx/client/messages.h"
#include "phalanx/line/consent.h"
#include "phalanx/output/output.h"

#define SHOWN_MAX ((size_t)10) /* of the folders, and of the keys */

struct names {
    struct failure shown[SHOWN_MAX];
    size_t count;
};

struct neighbors {
    bool has_own_folder;
    struct names folders;
    struct names keys;
};

static void add_entry(struct neighbors *found, struct bytes prefix, const struct cli_entry *entry) {
    struct names *names = entry->is_folder ? &found->folders : &found->keys;
    size_t rest_len = entry->item.key.len - prefix.len;
    if (entry->is_folder && rest_len == 1)
        found->has_own_folder = true;
    else if (rest_len > 0 && names->count++ < SHOWN_MAX)
        names->shown[names->count - 1] = cli_quote_key(entry->item.key);
}

static enum cli_exit find(struct cli_caller *caller, struct bytes prefix, struct neighbors *found) {
    struct cli_listing listing;
    enum cli_exit end = CLI_EXIT_OK;
    cli_listing_init(&listing, caller, "delete", prefix, false);
    listing.pager.request.limit = 0;
    while (end == CLI_EXIT_OK && !listing.pager.is_at_end) {
        end = cli_listing_read(&listing);
        for (size_t i = 0; i < listing.count; i++)
            add_entry(found, prefix, &listing.entries[i]);
    }
    cli_listing_close(&listing);
    return end;
}

static void print_names(const struct names *names, const char *kind) {
    for (size_t i = 0; i < least(names->count, SHOWN_MAX); i++)
        (void)fprintf(stderr, "  the %s %s\n", kind, names->shown[i].text);
    if (names->count > SHOWN_MAX)
        (void)fprintf(stderr, "  and %zu more\n", names->count - SHOWN_MAX);
}

enum cli_exit cli_neighbors_confirm(const struct cli_flags *flags, struct cli_caller *caller,
                                    struct bytes prefix) {
    if (flags->is_confirmed || !cli_can_ask() || prefix.len == 0 || prefix.len >= KEY_BYTES_MAX ||
        prefix.data[prefix.len - 1] == '/')
        return CLI_EXIT_OK;
    struct neighbors found = {0};
    enum cli_exit end = find(caller, prefix, &found);
    /* Without any folder, as with job- for job-1 and job-2, the user has meant a plain prefix. */
    bool is_doubtful = found.folders.count > 0 || (found.has_own_folder && found.keys.count > 0);
    if (end != CLI_EXIT_OK || !is_doubtful)
        return end;
    (void)fprintf(stderr, "The prefix %s has no final slash, so it also matches:\n",
                  cli_quote_key(prefix).text);
    print_names(&found.folders, "folder");
    print_names(&found.keys, "key");
    if (cli_ask("Delete these too?", false))
        return CLI_EXIT_OK;
    cli_error("delete: nothing was deleted: end the prefix with a slash to delete only that "
              "folder, or add -yes");
    return CLI_EXIT_ERROR;
}
