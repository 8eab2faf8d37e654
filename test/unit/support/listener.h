/* A port of loopback that nobody serves: connections come about, and nothing is said on them. */
#ifndef PHALANX_TEST_LISTENER_H
#define PHALANX_TEST_LISTENER_H

#include <stddef.h>

/* The listening socket, the caller's to close; its host:port goes into `ret_address`. */
int listener_open(char *ret_address, size_t size);

/* A free port of 127.0.0.1 that stays reserved until the process ends. A server can listen on it
 * more than once, and while it is stopped, the kernel gives the port to no other test. */
int listener_reserve_port(void);

#endif
