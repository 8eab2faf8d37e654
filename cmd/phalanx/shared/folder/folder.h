/* Reads a folder of keys at one revision, and compares it with another. changes.h writes the
 * difference. A single key counts as a folder with one item, whose name is empty. */
#ifndef PHALANX_CLI_FOLDER_H
#define PHALANX_CLI_FOLDER_H

#include "base/arena.h"
#include "phalanx/client/caller.h"

/* A folder is held in memory. One of this size is most likely the wrong one. */
#define CLI_FOLDER_BYTES_MAX (256 * MIB)

/* One key, or all keys of a folder. */
struct cli_place {
    char path[KEY_BYTES_MAX + 1]; /* a zero follows. A folder ends with a slash, or is empty */
    size_t len;
    bool is_key;
};

/* A folder gets its final slash, so that `app` excludes `app2/`. False: the path is too long. */
MUST_USE bool cli_place_init(struct cli_place *place, struct bytes name, bool is_key);

static inline struct bytes cli_place_path(const struct cli_place *place) {
    return bytes_of(place->path, place->len);
}

/* The span borrows the place and `memory`. */
struct kv_span cli_place_span(const struct cli_place *place, uint8_t memory[static KEY_BYTES_MAX]);

/* Whether every key of `inner` also belongs to `outer`. */
bool cli_place_contains(const struct cli_place *outer, const struct cli_place *inner);

struct cli_folder_item {
    struct bytes name; /* the key without the folder's path */
    struct bytes value;
    int64_t lease;
    int64_t mod_revision;
    const char *omission; /* why the item has no value, such as a special file; NULL: it has one */
};

/* The caller sets the first fields, zeroes the others, and closes `arena` at the end. */
struct cli_folder {
    const char *command; /* for messages */
    struct cli_place place;
    bool is_probe; /* read only the first key, without its value */

    struct cli_folder_item *items; /* sorted by name */
    size_t count;
    size_t capacity;
    size_t bytes;
    int64_t revision; /* at which the keys were read */
    uint64_t cluster_id;
    struct arena arena;
};

/* Reads the keys of `place` at `revision`; 0: the newest. Fails as cli_caller_etcd(), and with a
 * line on stderr beyond CLI_FOLDER_BYTES_MAX. */
enum cli_exit cli_folder_read(struct cli_folder *folder, struct cli_caller *caller,
                              int64_t revision);

/* Likewise, but sets `place` to what an argument stands for, as `ls` does: the folder of that name
 * if it has keys, or else the key. If neither exists, the result is an empty folder. A user who may
 * read only one of the two gets that one. */
enum cli_exit cli_folder_find(struct cli_folder *folder, struct cli_caller *caller,
                              struct bytes name, int64_t revision);

/* Finds a revision that includes every acknowledged write to each of these arguments. That of one
 * read would not do: under a read rule, a member is current only for the keys of that rule. */
enum cli_exit cli_folder_newest_revision(struct cli_caller *caller, const char *command,
                                         const char *const *names, size_t count,
                                         int64_t *ret_revision);

/* Appends an item with a copy of the name, for a folder that does not come from the cluster. */
struct cli_folder_item *cli_folder_add(struct cli_folder *folder, struct bytes name);

/* Gets the two items of one name, in order of the names. Either may be NULL. `stored` has its whole
 * key, and is borrowed for the call. A result other than CLI_EXIT_OK ends the comparison. */
typedef enum cli_exit cli_pair_visit(void *context, const struct cli_folder_item *item,
                                     const struct kv_item *stored);

struct cli_comparison {
    const struct cli_folder *folder;
    const struct cli_place *place; /* its keys are read in pages, and not kept */
    int64_t revision;              /* 0: the newest; afterward, the one that was read */
    cli_pair_visit *visit;
    void *context;
    uint64_t cluster_id; /* a result */
};

/* Walks a folder and the keys of a place together. Fails as cli_caller_etcd(). */
enum cli_exit cli_folder_compare(struct cli_comparison *comparison, struct cli_caller *caller);

/* The key of this name in a place. */
struct bytes cli_place_key(const struct cli_place *place, struct bytes name, struct arena *arena);

#endif
