/* What the caller of a report or a dashboard page may see of it. */
#ifndef PHALANX_NODE_VIEWER_H
#define PHALANX_NODE_VIEWER_H

#include "node/node_report.h"

struct node_viewer {
    char address[NODE_CLIENT_BYTES_MAX]; /* the caller's IP address */
    bool is_limited;                     /* the caller is not root, and sees no other clients */
    struct node_reads reads;             /* if limited: the rules for keys the caller may read */
};

#endif
