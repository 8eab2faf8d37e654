/* Copies another state into a draft: from a snapshot stream, or record by record. A state of
 * version 1.0 is converted on the way. */
#ifndef PHALANX_STORE_STATE_BUILD_H
#define PHALANX_STORE_STATE_BUILD_H

#include "store/snapshot/stream.h"
#include "store/state/draft.h"

struct store_build {
    struct store_stream *stream;
    struct store_draft *draft; /* NULL: only check the stream */
    enum kv_table first_table; /* records of earlier tables are dropped */
};

/* Create the state in `<directory>/<name>`, which must not exist; its parent must. `directory`
 * NULL: only check the stream. `build` must stay at its address, and be closed in any case. */
enum status store__build_init(struct store_build *build, struct store_directory *directory,
                              const char *name);
/* Does not remove what was written to the folder. May be repeated. */
void store__build_close(struct store_build *build);

/* Take the next record, in key order, of the state whose version and meta are in `origin`. The
 * stream calls it for what is written to it. */
enum status store__build_record(struct store_build *build, const struct store_snapshot_info *origin,
                                struct bytes key, struct bytes record);

/* Start the draft's machine, unless it runs. Then no further record may be appended. */
enum status store__build_start(struct store_build *build, const struct store_snapshot_info *origin);

#endif
