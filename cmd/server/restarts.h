/* The file `restarts` in the data directory has the times of the node's last restarts, and whether
 * each followed a crash. Only PhalanxMemberFlapping needs it, so it is not synced, and a file that
 * cannot be used counts as empty. */
#ifndef PHALANX_SERVER_RESTARTS_H
#define PHALANX_SERVER_RESTARTS_H

#include "node/node_report.h"

/* Adds this start to the file, and fills `report->restarts`. */
void restarts_note_start(const char *data_dir, struct node_report *report);

/* Without this call, the next start counts as one after a crash. */
void restarts_note_graceful_shutdown(const char *data_dir, const struct node_report *report);

#endif
