#include "node/node_status.h"

const char *node_role_name(enum node_role role) {
    switch (role) {
    case NODE_FOLLOWER: return "follower";
    case NODE_CANDIDATE: return "candidate";
    case NODE_LEADER: return "leader";
    case NODE_LEARNER: return "learner";
    }
    return "unknown";
}

const char *node_gossip_name(enum node_gossip_state state) {
    switch (state) {
    case NODE_ALIVE: return "alive";
    case NODE_SUSPECT: return "suspect";
    case NODE_DEAD: return "dead";
    case NODE_LEFT: return "left";
    }
    return "unknown";
}

const char *node_restoring_name(enum node_restoring restoring) {
    switch (restoring) {
    case NODE_RESTORING_NONE: return "none";
    case NODE_RESTORING_AWAITS_FAILOVER: return "awaits_failover";
    case NODE_RESTORING_REPLAYS: return "replaying";
    case NODE_RESTORING_LACKS_SPACE: return "disk_full";
    }
    return "unknown";
}

bool node_status_is_over_quota(const struct node_status *status) {
    return status->disk_is_full && status->state_bytes_max > 0 &&
           status->state_used_bytes > status->state_bytes_max;
}
