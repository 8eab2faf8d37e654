#include "phalanx/config/mirror/rollback.h"

#include "phalanx/config/mirror/attributes.h"
#include "phalanx/config/mirror/files.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#define JOURNAL_NAME ".rollback"

static const char *old_name(char memory[NAME_MAX], size_t index) {
    (void)snprintf(memory, NAME_MAX, ".old-%zu", index);
    return memory;
}

static void drop_old_files(int state, size_t count) {
    char old[NAME_MAX];
    for (size_t i = 0; i < count; i++)
        (void)unlinkat(state, old_name(old, i), 0); /* not every entry has one */
}

/* Linux may refuse a link to another user's file. That file is then missing for a moment. */
static bool keep_old(int root, int state, const char *name, const char *old) {
    int parent = mirror_parent_open(root, name);
    if (parent < 0)
        return false;
    bool is_kept = linkat(parent, basename(name), state, old, 0) == 0 ||
                   renameat(parent, basename(name), state, old) == 0;
    return close(parent) == 0 && is_kept;
}

bool mirror_rollback_prepare(int root, int state, const struct mirror_manifest *journal) {
    char old[NAME_MAX];
    drop_old_files(state, journal->count); /* a crash may have left some */
    bool is_ready = mirror_manifest_save(journal, state, JOURNAL_NAME);
    for (size_t i = 0; is_ready && i < journal->count; i++)
        if (journal->entries[i].hash == MIRROR_OLD_FILE)
            is_ready = keep_old(root, state, journal->entries[i].name, old_name(old, i));
    return is_ready && fsync(state) == 0;
}

static bool remove_new(int root, int state, const struct mirror_entry *entry, bool syncs) {
    struct stat info;
    if (entry->hash == MIRROR_DIRECTORY)
        (void)mirror_directory_remove(root, state, entry->name, syncs); /* it may be in use */
    else if (fstatat(root, entry->name, &info, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(info.st_mode))
        return mirror_remove(root, entry->name, 0, syncs);
    return true;
}

static bool restore_old(int root, int state, const char *name, const char *old, bool syncs) {
    if (faccessat(state, old, F_OK, 0) != 0)
        return errno == ENOENT; /* it was never replaced, or is back already */
    int parent = mirror_parent_create(root, state, name);
    if (parent < 0)
        return false;
    bool is_restored =
        renameat(state, old, parent, basename(name)) == 0 && (!syncs || fsync(parent) == 0);
    return close(parent) == 0 && is_restored;
}

bool mirror_rollback_end(int root, int state, bool is_accepted) {
    char old[NAME_MAX];
    struct mirror_manifest journal = {0};
    bool is_done = mirror_manifest_load(&journal, state, JOURNAL_NAME);
    size_t undone_count = is_accepted ? 0 : journal.count;
    bool syncs_each = undone_count <= MIRROR_SYNCS_MAX;
    for (size_t i = undone_count; is_done && i-- > 0;)
        if (journal.entries[i].hash != MIRROR_OLD_FILE)
            is_done = remove_new(root, state, &journal.entries[i], syncs_each);
    for (size_t i = 0; is_done && i < undone_count; i++)
        if (journal.entries[i].hash == MIRROR_OLD_FILE)
            is_done =
                restore_old(root, state, journal.entries[i].name, old_name(old, i), syncs_each);
    if (is_done && journal.count > 0)
        is_done = (syncs_each || syncfs(root) == 0) && mirror_remove(state, JOURNAL_NAME, 0, true);
    if (is_done)
        drop_old_files(state, journal.count);
    mirror_manifest_clear(&journal);
    return is_done;
}
