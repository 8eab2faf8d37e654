/* `phalanx-etcd gateway start`: etcd's TCP proxy, which gives applications one local address for a
 * cluster. It passes each connection to the next member that accepts it, and reads none of it. */
#ifndef PHALANX_SERVER_TCP_PROXY_H
#define PHALANX_SERVER_TCP_PROXY_H

/* `argv` begins with "gateway". Returns an exit status if it cannot start; a signal that
 * stops it ends the process. */
int tcp_proxy_run(int argc, char **argv);

#endif
