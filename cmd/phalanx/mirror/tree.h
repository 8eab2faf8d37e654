/* The directory of a mirror. An update first stages every changed file, so a failed read or a full
 * disk leaves the last revision in place. The commit then only deletes and renames.
 *
 * The manifest lists a file with its hash before the file appears. So even after a crash, a mirror
 * deletes exactly the files that it wrote. Functions that return false have printed the reason. */
#ifndef PHALANX_CLI_MIRROR_TREE_H
#define PHALANX_CLI_MIRROR_TREE_H

#include "phalanx/mirror/manifest.h"

struct mirror_tree {
    const char *path;
    const char *prefix;
    int root;
    int state; /* the locked directory of the manifest and the staged files */
    struct mirror_manifest owned;
    struct mirror_manifest reported; /* the names that the previous update skipped */
    bool needs_reload;               /* files have changed since mirror_tree_acknowledge() */
    /* The update in progress. */
    struct mirror_manifest wanted;
    struct mirror_manifest skipped;
    size_t staged_count;
};

/* Each prefix has its own state, so mirrors can share a directory. Close it after a failure too. */
bool mirror_tree_open(struct mirror_tree *tree, const char *path, const char *prefix);
void mirror_tree_close(struct mirror_tree *tree);

/* An update stages all files of a revision, may commit them, and always ends with a discard. */
bool mirror_tree_stage(struct mirror_tree *tree, struct bytes name, struct bytes content);
bool mirror_tree_commit(struct mirror_tree *tree);
void mirror_tree_discard(struct mirror_tree *tree);

/* Records that the application has loaded the files. */
void mirror_tree_acknowledge(struct mirror_tree *tree);

#endif
