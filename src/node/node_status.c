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
