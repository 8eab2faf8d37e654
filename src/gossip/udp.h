/* Gossip's socket. Any thread may send datagrams; a thread of its own receives them.
 *
 * One socket serves IPv4 and IPv6. If the machine has no IPv6, it serves IPv4 only. */
#ifndef PHALANX_GOSSIP_UDP_H
#define PHALANX_GOSSIP_UDP_H

#include "base/bytes.h"
#include "base/status.h"
#include "gossip/address.h"

/* The largest datagram, in either direction. It fits every IPv6 path, tunnels included. */
#define UDP_BYTES_MAX ((size_t)1200)

struct udp_config {
    const char *ip;      /* to bind, an address without a port; "::" takes in both families */
    uint16_t port;       /* the first one to try */
    uint16_t port_count; /* how many ports to try, in order, until one is free */
    void *context;
    /* Called on the thread; `bytes` is borrowed for the call. It must not wait. */
    void (*on_datagram)(void *context, const struct gossip_address *from, struct bytes bytes);
};

struct udp;

/* Bind the socket. STATUS_BUSY: all these ports are taken. STATUS_INVALID: `ip` is no address, or
 * not one of this machine. STATUS_IO: no socket; errno says why. */
enum status udp_new(const struct udp_config *config, struct udp **ret_udp);
/* Begin to receive. */
void udp_start(struct udp *udp);
/* Stops and joins the thread, without delay. */
void udp_free(struct udp *udp);

/* The bound port. */
uint16_t udp_port(const struct udp *udp);

/* Any thread; never waits. A datagram that cannot be sent is lost, as on a network. */
void udp_send(struct udp *udp, const struct gossip_address *to, struct bytes bytes);

/* Received datagrams that were too long to be valid. */
uint64_t udp_oversize_total(const struct udp *udp);

#endif
