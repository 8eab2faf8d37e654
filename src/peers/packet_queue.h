/* The packet queue: gossip datagrams on their way from the socket's thread to the loop, in memory
 * of a fixed size.
 *
 * When it is full, a datagram is dropped and counted. Unknown senders may fill only a part of it,
 * so their flood leaves room for the datagrams of known nodes. */
#ifndef PHALANX_PEERS_PACKET_QUEUE_H
#define PHALANX_PEERS_PACKET_QUEUE_H

#include "gossip/gossip.h"

#include <pthread.h>

/* Datagrams in the queue, and how many of them may come from unknown senders. */
#define PACKET_QUEUE_MAX ((size_t)256)
#define PACKET_QUEUE_STRANGERS_MAX ((size_t)64)

/* Addresses of known senders. */
#define PACKET_QUEUE_KNOWN_MAX (GOSSIP_MEMBERS_MAX + GOSSIP_SEEDS_MAX)

struct packet {
    struct gossip_address from;
    size_t len;
    uint8_t bytes[GOSSIP_PACKET_BYTES_MAX];
};

struct packet_queue {
    pthread_mutex_t mutex;
    struct packet *ring; /* PACKET_QUEUE_MAX */
    size_t first;
    size_t count;
    struct gossip_address known[PACKET_QUEUE_KNOWN_MAX];
    size_t known_count;
    uint64_t dropped_total;
    bool is_called; /* the taker was called and has not left yet */
};

/* STATUS_NO_MEMORY: nothing was allocated. */
enum status packet_queue_init(struct packet_queue *a);
void packet_queue_close(struct packet_queue *a);

/* Any thread. True: the caller must call the taker, who is not active. */
MUST_USE bool packet_queue_put(struct packet_queue *a, const struct packet *packet);
/* Count a datagram that was dropped before it got here. */
void packet_queue_drop(struct packet_queue *a);

/* The taker gets the oldest datagram; false: the queue is empty. */
MUST_USE bool packet_queue_take(struct packet_queue *a, struct packet *ret_packet);
/* The taker stops for now. True: there are more datagrams, and it must come again. */
MUST_USE bool packet_queue_leave(struct packet_queue *a);

/* Replace the known addresses; at most PACKET_QUEUE_KNOWN_MAX, copied. */
void packet_queue_set_known(struct packet_queue *a, const struct gossip_address *known,
                            size_t count);

uint64_t packet_queue_dropped_total(struct packet_queue *a);

#endif
