/* Tells the replica the newest command format that all members read.
 *
 * Members report their versions while they run. Once all have reported this node's format, a note
 * in the data directory records that. So a restart while a member is down, or a member that was
 * added and has not started, does not bring the restrictions of a mixed cluster back. */
#ifndef PHALANX_PEERS_COMMON_FORMAT_H
#define PHALANX_PEERS_COMMON_FORMAT_H

#include "node/node_report.h"
#include "peers/peers.h"
#include "runtime/callback.h"
#include "runtime/log_writer.h"

struct common_format {
    uint8_t agreed; /* the format that all members were last known to read; 0: none */
    bool is_writing;
    struct log_job job;
    struct callback done;
};

/* Read the note, before the log writer starts. */
MUST_USE enum status common_format_load(struct common_format *common, struct store_log *log);

/* Call on the event loop for each new report. */
void common_format_update(struct common_format *common, const struct node_report *report,
                          struct replica *replica, struct log_writer *writer);

/* Call before each run of the replica. Reports come only once a second, and earlier writes would
 * have no origin, so the versions in the peers' handshakes count until the first report. */
void common_format_settle(const struct common_format *common, const struct peers *peers,
                          raft_id self, struct replica *replica);

#endif
