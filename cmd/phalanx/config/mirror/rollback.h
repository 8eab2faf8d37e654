/* Takes back an update that its check has not accepted, also after a crash. A journal in the state
 * directory lists what the update touches, and hard links keep the old files. After a failure,
 * errno says why. */
#ifndef PHALANX_CLI_MIRROR_ROLLBACK_H
#define PHALANX_CLI_MIRROR_ROLLBACK_H

#include "phalanx/config/mirror/manifest.h"

/* In place of a hash. MIRROR_DIRECTORY stands for a new directory. */
enum { MIRROR_NEW_FILE = 1, MIRROR_OLD_FILE = 2 };

/* Call it before the first change, with a sorted journal. */
bool mirror_rollback_prepare(int root, int state, const struct mirror_manifest *journal);

/* Drops the old files of an accepted update, or else restores them. There may be no journal. */
bool mirror_rollback_end(int root, int state, bool is_accepted);

#endif
