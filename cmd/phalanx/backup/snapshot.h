/* What the snapshot commands share. */
#ifndef PHALANX_CLI_SNAPSHOT_H
#define PHALANX_CLI_SNAPSHOT_H

#include "base/json.h"
#include "phalanx/line/flags.h"
#include "store/restore.h"

/* Print what a snapshot contains, on stdout. */
void cli_snapshot_print(const struct cli_flags *flags, const char *path,
                        const struct store_snapshot_info *info);

/* The same as fields of an open object. */
void cli_snapshot_json(struct json *json, const char *path, const struct store_snapshot_info *info);

#endif
