/* The gossip keys of a running node, which a reload of their file replaces. Any thread. */
#ifndef PHALANX_PEERS_LIVE_KEYS_H
#define PHALANX_PEERS_LIVE_KEYS_H

#include "gossip/gossip.h"

#include <pthread.h>

struct live_keys {
    pthread_mutex_t mutex;
    struct gossip_keys keys;
};

/* Returns a copy of the keys, or no keys if `live` is NULL. */
static inline struct gossip_keys live_keys_read(struct live_keys *live) {
    if (live == NULL)
        return (struct gossip_keys){0};
    CHECK(pthread_mutex_lock(&live->mutex) == 0);
    const struct gossip_keys keys = live->keys;
    CHECK(pthread_mutex_unlock(&live->mutex) == 0);
    return keys;
}

#endif
