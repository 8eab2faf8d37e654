/* The directory of a mirror. An update first stages every changed file, so a failed read or a full
 * disk leaves the last revision in place. Applying it then only deletes and renames.
 *
 * The manifest or the rollback journal lists a file before it appears. So even after a crash, a
 * mirror deletes only files that it wrote. Functions that return false have printed the reason. */
#ifndef PHALANX_CLI_MIRROR_TREE_H
#define PHALANX_CLI_MIRROR_TREE_H

#include "base/failure.h"
#include "phalanx/config/mirror/manifest.h"

#include <limits.h>

struct mirror_tree {
    const char *path;
    const char *prefix;
    char state_name[64];
    int root;
    int state; /* the locked directory of the manifest and the staged files */
    struct mirror_manifest owned;
    struct mirror_manifest reported; /* the names that the previous update skipped */
    bool is_loaded;                  /* no reload is due */
    /* Since the last full update began. With the prefix p-, the keys p-/a and p-a have the same
     * name. */
    bool has_slashed_key;
    bool has_plain_key;
    bool has_conflict; /* keys may compete for a path, which only a full update can settle */
    /* The update in progress. */
    bool is_partial;
    bool is_trial;
    bool has_changed;               /* it has replaced or deleted a file */
    struct mirror_manifest touched; /* the owned entries that a partial update concerns */
    struct mirror_manifest wanted;
    struct mirror_manifest skipped;
    struct mirror_manifest added; /* staged files, and the directories that they lack */
    struct mirror_manifest stale; /* to be deleted */
    struct mirror_manifest kept;  /* what is owned afterwards */
    size_t staged_count;
    size_t written_count;
    size_t deleted_count;
    struct failure failure; /* the last reason why a file does not match its key; empty: none */
    uint64_t plan_hash;     /* equal for updates that do the same */
};

/* Each prefix has its own state, so mirrors can share a directory. Close it after a failure too. */
bool mirror_tree_open(struct mirror_tree *tree, const char *path, const char *prefix);
void mirror_tree_close(struct mirror_tree *tree);

/* Somebody may move or delete the directory. The second function then starts over. */
bool mirror_tree_is_in_place(const struct mirror_tree *tree);
bool mirror_tree_keep_open(struct mirror_tree *tree);

/* The absolute path of a state file. The second function ends a message on stderr with that path,
 * quoted for a shell. */
void mirror_tree_state_path(const struct mirror_tree *tree, const char *name,
                            char ret_path[static PATH_MAX]);
void mirror_tree_print_state_path(const struct mirror_tree *tree, const char *name);

/* An update takes these steps in order, and may skip to its end. A full update stages all keys of a
 * revision. A partial one stages the changes since the last accepted update, where a NULL `content`
 * is a deletion. A trial that is applied but not accepted is rolled back at its end. */
void mirror_tree_begin(struct mirror_tree *tree, bool is_partial);
bool mirror_tree_stage(struct mirror_tree *tree, struct bytes key, const struct bytes *content);
bool mirror_tree_plan(struct mirror_tree *tree);
bool mirror_tree_apply(struct mirror_tree *tree, bool is_trial);
bool mirror_tree_accept(struct mirror_tree *tree);
bool mirror_tree_end(struct mirror_tree *tree);

/* Whether this command has succeeded since the files last changed, the record that it has, and the
 * end of that record. */
bool mirror_tree_was_loaded(const struct mirror_tree *tree, const char *command);
void mirror_tree_set_loaded(struct mirror_tree *tree, const char *command);
void mirror_tree_require_reload(struct mirror_tree *tree);

#endif
