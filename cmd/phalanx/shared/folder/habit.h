/* `cp a/web b` makes the folder b equal to a/web. With Unix's cp and rsync, it makes b/web. So a
 * command that writes into a folder refuses a target that looks like the parent of the one meant.
 * A final slash after the source asks for its content, as in rsync. */
#ifndef PHALANX_CLI_HABIT_H
#define PHALANX_CLI_HABIT_H

#include "phalanx/shared/folder/folder.h"

/* The caller sets the first fields, and zeroes the others. */
struct cli_habit {
    const char *source_name, *target_name; /* as they were typed */
    const struct cli_folder *source;
    const struct cli_place *target;
    const char *subfolder; /* of cli_habit_subfolder(); NULL: nothing is refused */
    bool is_directory;     /* the source */
    bool deletes;          /* the target's other keys */

    /* What cli_habit_note() has seen. */
    bool source_has_subfolder, target_has_subfolder;
    bool source_has_top_keys; /* outside any subfolder */
    bool target_has_keys, target_has_folders;
    bool has_common_name;
};

/* Returns the name of the subfolder that Unix's cp would create in the target. NULL: none, or the
 * target already ends with that name, as in a rollback. */
const char *cli_habit_subfolder(const char *source_name, const char *target_name);

/* Prints both spellings. Returns CLI_EXIT_USAGE. */
enum cli_exit cli_habit_refuse(const char *command, const char *source_name,
                               const char *target_name);

/* Takes each pair of a comparison of the source with the target, as a cli_pair_visit does. Leave
 * out a key that even -delete would spare: it says nothing about what the target is for. */
void cli_habit_note(struct cli_habit *habit, const struct cli_folder_item *item,
                    const struct kv_item *stored);

/* After the comparison. Refuses if the target has that subfolder and the source has not, or if the
 * target has only unrelated keys, like the parent of other folders. */
enum cli_exit cli_habit_judge(const struct cli_habit *habit);

#endif
