/* The connections that were accepted, by descriptor. Those that were silent the longest are closed
 * when memory or descriptors run short.
 *
 * A new descriptor is the lowest number that is free. So the number of a connection that is just
 * accepted tells how many descriptors are open, without counting them: clients have the numbers
 * below a bound, and what is left above it belongs to the log, the state and the other nodes. */
#include "rpc/transport/connections.h"

#include "base/mix.h"
#include "node/node_report.h"
#include "os/logger.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <grpc/support/alloc.h>
#include <linux/tcp.h> /* glibc's own lacks the received bytes */
#include <netinet/in.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/queue.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

/* At most this many descriptors are withheld from clients, for HTTP threads, log segments, a second
 * state while a snapshot is installed, peer connections and DNS lookups. */
#define KEPT_MAX ((size_t)256)

/* A client that has sent at most this many bytes has only connected, and sent no request. */
#define HELLO_BYTES_MAX 160

/* Minimum idle times before a connection may be closed to admit a new one. */
#define NEVER_ASKED_MS_MIN 1000
#define SILENT_MS_MIN 10000

/* Idle connections are closed in batches: a search costs one or two system calls per socket. */
#define CLOSED_AT_ONCE 16

#define LOGGED_EVERY_MS 10000

/* The traffic that a delivered message accounts for, allowing for JSON, headers and frames. */
#define TRAFFIC_FACTOR 2
#define TRAFFIC_BYTES_PER_MESSAGE 1024

/* By descriptor. A cookie names a socket for ever, so that a descriptor used again is noticed. */
static struct connection {
    _Atomic uint64_t cookie;          /* 0: none was accepted, or it is being closed */
    _Atomic(const void *) owner;      /* as passed to rpc__connection_enter() */
    _Atomic uint64_t explained_bytes; /* traffic allowance earned since it was accepted */
    _Atomic uint64_t remote;          /* a hash of the other end's address and port */
    _Atomic uint64_t hello;           /* a hash of its ClientHello's random value; 0: none */
    atomic_bool is_aliased; /* messages count for a newer connection from the same address */
    /* By admission_direction: the socket's total at its last progress, and when that was. */
    _Atomic uint64_t progress_bytes[2], progress_at_ms[2];
    /* Under `charge_lock`: the socket that holds memory, which may have been closed since. */
    uint64_t charged_cookie;
    struct admission_reservation memory; /* empty: no socket is charged */
    LIST_ENTRY(connection) hello_link;   /* under `hello_lock` */
} connections[OPEN_FILES_MAX];

/* Hash table of connections, keyed by the last ClientHello on their descriptor. */
#define HELLO_BUCKETS 4093
static LIST_HEAD(, connection) hellos[HELLO_BUCKETS];
static pthread_mutex_t hello_lock = PTHREAD_MUTEX_INITIALIZER;

static pthread_mutex_t charge_lock = PTHREAD_MUTEX_INITIALIZER;
static atomic_size_t open_count;
static atomic_size_t memory_limit; /* in connections, at the newest connection's size */

static atomic_size_t connections_end; /* above the highest descriptor ever accepted */

/* Descriptors from `crowded_from` on evict idle connections; from `full_from` on they must. */
static atomic_size_t crowded_from = OPEN_FILES_MAX;
static atomic_size_t full_from = OPEN_FILES_MAX;

/* The number of peer links on a connection, indexed by remote port. If two connections share a
 * port, neither is closed. */
static _Atomic uint8_t links_by_port[65536];

/* Hash table of descriptors, keyed by `remote`, with linear probing over PROBES slots. */
#define PLACES (2 * OPEN_FILES_MAX)
#define PROBES 16
static _Atomic int descriptors[PLACES];

static _Atomic uint64_t closed_total;
static _Atomic uint64_t refused_total;

/* ---- Sockets ------------------------------------------------------------------------------- */

/* A sandbox such as gVisor lacks SO_COOKIE. There the inode identifies the socket. */
static uint64_t cookie_of(int fd) {
    uint64_t cookie = 0;
    socklen_t len = sizeof cookie;
    struct stat info;
    if (getsockopt(fd, SOL_SOCKET, SO_COOKIE, &cookie, &len) == 0)
        return cookie;
    return errno != EBADF && fstat(fd, &info) == 0 && S_ISSOCK(info.st_mode) ? info.st_ino : 0;
}

/* Duplicates the connection's descriptor, so that reuse of the number cannot affect the caller.
 * Returns -1 if the connection is gone or cannot be duplicated. */
static int connection_open(size_t index) {
    uint64_t cookie = atomic_load(&connections[index].cookie);
    int fd = cookie == 0 ? -1 : fcntl((int)index, F_DUPFD_CLOEXEC, 0);
    if (fd < 0)
        return -1;
    if (cookie_of(fd) == cookie)
        return fd;
    close(fd);
    atomic_compare_exchange_strong(&connections[index].cookie, &cookie, 0);
    return -1;
}

static struct tcp_info info_of(int fd) {
    struct tcp_info info = {0};
    socklen_t len = sizeof info;
    (void)getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len); /* stays zero on failure */
    return info;
}

/* IPv4 addresses are mapped to IPv6. All zeros: it is not known. */
static struct sockaddr_in6 other_end(int fd) {
    union {
        struct sockaddr_in v4;
        struct sockaddr_in6 v6;
    } end = {.v6 = {0}};
    socklen_t len = sizeof end;
    if (getpeername(fd, (struct sockaddr *)&end, &len) != 0 || end.v6.sin6_family == AF_INET6)
        return end.v6;
    struct sockaddr_in6 mapped = {.sin6_port = end.v4.sin_port};
    mapped.sin6_addr.s6_addr16[5] = UINT16_MAX;
    mapped.sin6_addr.s6_addr32[3] = end.v4.sin_addr.s_addr;
    return mapped;
}

static uint16_t remote_port(int fd) {
    return ntohs(other_end(fd).sin6_port);
}

/* ---- From a call to its connection ----------------------------------------------------------- */

static uint64_t remote_of(const struct in6_addr *host, uint16_t port) {
    uint64_t halves[2];
    memcpy(halves, host, sizeof halves);
    return mix_bits(mix_bits(mix_bits(halves[0]) ^ halves[1]) + port);
}

static size_t place_of(uint64_t remote, size_t probe) {
    return (remote + probe) % PLACES;
}

static bool is_open_at(int fd, size_t place) {
    uint64_t remote = atomic_load(&connections[fd].remote);
    uint64_t cookie = atomic_load(&connections[fd].cookie);
    return (place - place_of(remote, 0)) % PLACES < PROBES && cookie != 0 &&
           cookie_of(fd) == cookie;
}

/* If no slot is free, the connection's calls count as the server's, and the guard skips it. */
static void remember(int fd) {
    const struct sockaddr_in6 end = other_end(fd);
    uint64_t remote = remote_of(&end.sin6_addr, ntohs(end.sin6_port));
    atomic_store(&connections[fd].remote, remote);
    atomic_store(&connections[fd].is_aliased, true);
    for (size_t probe = 0; probe < PROBES; probe++) {
        size_t place = place_of(remote, probe);
        int earlier = atomic_load(&descriptors[place]);
        if (earlier > 0 && atomic_load(&connections[earlier].remote) == remote)
            atomic_store(&connections[earlier].is_aliased, true);
        else if (earlier > 0 && is_open_at(earlier, place))
            continue;
        atomic_store(&descriptors[place], fd);
        atomic_store(&connections[fd].is_aliased, false);
        return;
    }
}

/* "ipv4:10.0.0.1:4321", or "ipv6:%5B::1%5D:4321" with either kind of brackets. 0: neither. */
static uint64_t remote_of_peer(const char *peer) {
    char text[INET6_ADDRSTRLEN] = "";
    struct in6_addr host = {0};
    const char *colon = strrchr(peer, ':');
    bool is_v4 = strncmp(peer, "ipv4:", strlen("ipv4:")) == 0;
    if (!is_v4 && strncmp(peer, "ipv6:", strlen("ipv6:")) != 0)
        return 0;
    const char *from = peer + strlen("ipv4:");
    from += strncmp(from, "%5B", strlen("%5B")) == 0 ? strlen("%5B") : *from == '[';
    memcpy(text, from, least(strcspn(from, is_v4 ? ":" : "%]"), sizeof text - 1));
    host.s6_addr16[5] = UINT16_MAX;
    if (inet_pton(is_v4 ? AF_INET : AF_INET6, text, &host.s6_addr32[is_v4 ? 3 : 0]) != 1)
        return 0;
    return remote_of(&host, (uint16_t)strtoul(colon + 1, NULL, 10));
}

int rpc__connection_of_peer(const char *peer) {
    uint64_t remote = remote_of_peer(peer);
    for (size_t probe = 0; probe < PROBES && remote != 0; probe++) {
        int fd = atomic_load(&descriptors[place_of(remote, probe)]);
        if (fd > 0 && atomic_load(&connections[fd].remote) == remote)
            return fd;
    }
    return -1;
}

int rpc__connection_of(grpc_call *call) {
    char *peer = grpc_call_get_peer(call);
    int fd = peer != NULL ? rpc__connection_of_peer(peer) : -1;
    gpr_free(peer);
    return fd;
}

/* gRPC does not reveal the sockets that it dials, so all descriptors in use are searched. */
void rpc__connections_visit(grpc_call *call, void (*visit)(void *context, int fd), void *context) {
    char *peer = grpc_call_get_peer(call);
    uint64_t remote = peer != NULL ? remote_of_peer(peer) : 0;
    gpr_free(peer);
    int accepted = rpc__connection_of(call);
    int end = accepted >= 0 ? accepted + 1 : (int)(atomic_load(&connections_end) + KEPT_MAX);
    for (int fd = accepted >= 0 ? accepted : 0; fd < end && remote != 0; fd++) {
        const struct sockaddr_in6 other = other_end(fd);
        if (remote_of(&other.sin6_addr, ntohs(other.sin6_port)) == remote)
            visit(context, fd);
    }
}

/* ---- From a TLS handshake to its connection -------------------------------------------------- */

void rpc__connection_note_hello(int fd, struct bytes random) {
    uint64_t hello = mix_fnv(MIX_FNV_BASIS, random) | 1;
    pthread_mutex_lock(&hello_lock);
    if (connections[fd].hello_link.le_prev != NULL)
        LIST_REMOVE(&connections[fd], hello_link);
    atomic_store(&connections[fd].hello, hello);
    LIST_INSERT_HEAD(&hellos[hello % HELLO_BUCKETS], &connections[fd], hello_link);
    pthread_mutex_unlock(&hello_lock);
}

struct rpc__socket rpc__connection_socket(int fd) {
    return (struct rpc__socket){fd, cookie_of(fd)};
}

bool rpc__connection_is_open(struct rpc__socket socket) {
    return socket.cookie != 0 && cookie_of(socket.fd) == socket.cookie;
}

bool rpc__connection_of_hello(struct bytes random, struct rpc__socket *ret_socket) {
    uint64_t hello = mix_fnv(MIX_FNV_BASIS, random) | 1;
    size_t count = 0;
    struct connection *one;
    pthread_mutex_lock(&hello_lock);
    LIST_FOREACH (one, &hellos[hello % HELLO_BUCKETS], hello_link) {
        const struct rpc__socket socket = {(int)(one - connections), atomic_load(&one->cookie)};
        if (atomic_load(&one->hello) == hello && rpc__connection_is_open(socket) && count++ == 0)
            *ret_socket = socket;
    }
    pthread_mutex_unlock(&hello_lock);
    return count == 1;
}

/* The socket must not stay open, so if duplication fails, this risks a descriptor reuse race. */
bool rpc__connection_end(struct rpc__socket socket) {
    int copy = fcntl(socket.fd, F_DUPFD_CLOEXEC, 0);
    socket.fd = copy >= 0 ? copy : socket.fd;
    bool is_ended = rpc__connection_is_open(socket) && shutdown(socket.fd, SHUT_RDWR) == 0;
    if (copy >= 0)
        close(copy);
    return is_ended;
}

/* ---- Memory ---------------------------------------------------------------------------------- */

/* The caller holds `charge_lock`. */
static void uncharge(size_t index) {
    struct admission_reservation *memory = &connections[index].memory;
    if (memory->bytes == 0)
        return;
    admission_release(memory);
    admission_unref(memory->admission);
    atomic_fetch_sub(&open_count, 1);
}

static void uncharge_now(size_t index) {
    pthread_mutex_lock(&charge_lock);
    uncharge(index);
    pthread_mutex_unlock(&charge_lock);
}

void rpc__connections_sweep(void) {
    size_t end = atomic_load(&connections_end);
    for (size_t i = 0; i < end; i++) {
        pthread_mutex_lock(&charge_lock);
        if (connections[i].memory.bytes > 0 && cookie_of((int)i) != connections[i].charged_cookie)
            uncharge(i);
        pthread_mutex_unlock(&charge_lock);
    }
}

admission_client rpc__connection_client(int fd) {
    if (fd < 0)
        return 0;
    uint64_t cookie = atomic_load_explicit(&connections[fd].cookie, memory_order_relaxed);
    return (admission_client)(cookie * ADMISSION_ACCOUNTS + (size_t)fd);
}

/* If the descriptor has been reused, the client's calls are ending anyway. */
uint64_t rpc__connection_progress_at_ms(admission_client client, enum admission_direction direction,
                                        uint64_t now_ms) {
    struct connection *connection = &connections[admission_account(client)];
    struct tcp_info info = info_of((int)admission_account(client));
    bool is_sent = direction == ADMISSION_TO_CLIENT;
    uint64_t bytes = is_sent ? info.tcpi_bytes_acked : info.tcpi_bytes_received;
    uint64_t silent_ms = is_sent ? info.tcpi_last_data_sent : info.tcpi_last_data_recv;
    if (bytes >= connection->progress_bytes[direction] + ADMISSION_PROGRESS_BYTES) {
        connection->progress_at_ms[direction] = now_ms - least(now_ms, silent_ms);
        connection->progress_bytes[direction] = bytes;
    }
    return info.tcpi_bytes_received > 0 ? connection->progress_at_ms[direction] : NODE_UNKNOWN;
}

/* ---- Traffic --------------------------------------------------------------------------------- */

void rpc__connection_delivered(admission_client client, size_t bytes) {
    atomic_fetch_add_explicit(&connections[admission_account(client)].explained_bytes,
                              TRAFFIC_FACTOR * bytes + TRAFFIC_BYTES_PER_MESSAGE,
                              memory_order_relaxed);
}

uint64_t rpc__connection_undelivered_bytes(admission_client client) {
    size_t index = admission_account(client);
    int fd = connection_open(index);
    if (fd < 0)
        return 0;
    uint64_t bytes = info_of(fd).tcpi_bytes_received;
    close(fd);
    return bytes - least(bytes, atomic_load(&connections[index].explained_bytes));
}

/* Data in the receive buffer uses none of the process's memory yet. It also arrives in bursts, so
 * counting it would make a flooding client look silent for most of the time that memory grows. */
static uint64_t bytes_read_from(int fd) {
    uint64_t arrived_bytes = info_of(fd).tcpi_bytes_received;
    int unread_bytes = 0;
    (void)ioctl(fd, FIONREAD, &unread_bytes); /* stays zero on failure */
    return arrived_bytes - least(arrived_bytes, (uint64_t)unread_bytes);
}

static struct rpc__traffic traffic_of(size_t index, int fd) {
    struct rpc__traffic traffic = {.cookie = cookie_of(fd), .read_bytes = bytes_read_from(fd)};
    traffic.explained_bytes = atomic_load(&connections[index].explained_bytes);
    return traffic;
}

size_t rpc__connections_end(void) {
    return atomic_load(&connections_end);
}

bool rpc__connection_traffic(size_t index, struct rpc__traffic *ret_traffic) {
    int fd = atomic_load(&connections[index].is_aliased) ? -1 : connection_open(index);
    if (fd < 0)
        return false;
    bool is_client = atomic_load(&links_by_port[remote_port(fd)]) == 0;
    if (is_client)
        *ret_traffic = traffic_of(index, fd);
    close(fd);
    return is_client;
}

bool rpc__connection_discard(size_t index, struct rpc__traffic *ret_traffic) {
    char rest[16384];
    int fd = connection_open(index);
    if (fd < 0)
        return false;
    log_every(1000, LOG_LEVEL_WARN, "closed a connection that used too much memory");
    shutdown(fd, SHUT_RDWR);
    while (recv(fd, rest, sizeof rest, MSG_DONTWAIT) > 0)
        ;
    *ret_traffic = traffic_of(index, fd);
    close(fd);
    return true;
}

void rpc__connections_closed(void) {
    atomic_fetch_add(&closed_total, 1);
}

/* ---- Who was silent the longest -------------------------------------------------------------- */

struct silent {
    size_t count;
    struct {
        size_t index;
        uint64_t silent_ms;
    } longest[CLOSED_AT_ONCE]; /* the most silent first */
};

static void insert(struct silent *silent, size_t index, uint64_t silent_ms) {
    size_t at = silent->count;
    if (at == CLOSED_AT_ONCE && silent->longest[at - 1].silent_ms >= silent_ms)
        return;
    at -= at == CLOSED_AT_ONCE;
    silent->count = at + 1;
    for (; at > 0 && silent->longest[at - 1].silent_ms < silent_ms; at--)
        silent->longest[at] = silent->longest[at - 1];
    silent->longest[at].index = index;
    silent->longest[at].silent_ms = silent_ms;
}

/* Returns the time without traffic in either direction; 0: too short for eviction. Connections that
 * never sent a request get an offset, so that they are evicted first. */
static uint64_t silence_of(const struct tcp_info *info) {
    uint64_t silent_ms = info->tcpi_last_data_recv < info->tcpi_last_data_sent
                             ? info->tcpi_last_data_recv
                             : info->tcpi_last_data_sent;
    if (info->tcpi_bytes_received <= HELLO_BYTES_MAX)
        return silent_ms < NEVER_ASKED_MS_MIN ? 0 : silent_ms + UINT32_MAX;
    return silent_ms < SILENT_MS_MIN ? 0 : silent_ms;
}

static void find_silent(struct silent *ret_silent) {
    size_t end = atomic_load(&connections_end);
    ret_silent->count = 0;
    for (size_t i = 0; i < end; i++) {
        uint64_t cookie = atomic_load(&connections[i].cookie);
        if (cookie == 0 || cookie_of((int)i) != cookie)
            continue;
        struct tcp_info info = info_of((int)i);
        uint64_t silent_ms = silence_of(&info);
        if (silent_ms > 0 && atomic_load(&links_by_port[remote_port((int)i)]) == 0)
            insert(ret_silent, i, silent_ms);
    }
}

/* Only shuts the socket down. gRPC then reads EOF and closes the descriptor. */
static void close_silent(size_t index) {
    int fd = connection_open(index);
    if (fd < 0)
        return;
    atomic_store(&connections[index].cookie, 0);
    uncharge_now(index);
    shutdown(fd, SHUT_RDWR);
    close(fd);
    rpc__connections_closed();
}

static size_t connections_max(void) {
    return least(atomic_load(&crowded_from), atomic_load(&memory_limit));
}

/* True: connections were closed, and their descriptors come back at once. */
static bool make_room(void) {
    struct silent silent;
    find_silent(&silent);
    for (size_t i = 0; i < silent.count; i++)
        close_silent(silent.longest[i].index);
    if (silent.count > 0)
        log_every(LOGGED_EVERY_MS, LOG_LEVEL_WARN,
                  "too many connections: closing those that were idle the longest",
                  log_u64("connections_max", connections_max()));
    return silent.count > 0;
}

/* ---- Coming in ------------------------------------------------------------------------------- */

void rpc__connections_bound(const struct admission *admission) {
    struct rlimit files = {0};
    CHECK(getrlimit(RLIMIT_NOFILE, &files) == 0);
    size_t all = files.rlim_cur < OPEN_FILES_MAX ? (size_t)files.rlim_cur : OPEN_FILES_MAX;
    size_t kept = all / 4 < KEPT_MAX ? all / 4 : KEPT_MAX;
    size_t end = all - kept;
    atomic_store(&memory_limit,
                 admission_limit(admission, ADMISSION_CONNECTIONS) / ADMISSION_CONNECTION_BYTES);
    atomic_store(&crowded_from, end);
    atomic_store(&full_from, end + kept / 4);
}

/* Each connection admitted above the limit evicts others, so the excess stays small. */
static bool has_place(size_t index) {
    return index < atomic_load(&crowded_from) || make_room() || index < atomic_load(&full_from);
}

static void refuse(const char *reason) {
    atomic_fetch_add(&refused_total, 1);
    log_every(LOGGED_EVERY_MS, LOG_LEVEL_WARN, "connections are refused",
              log_text("reason", reason), log_u64("connections_max", connections_max()));
}

static bool has_memory(const struct admission *admission, size_t bytes) {
    return admission_has_room(admission, ADMISSION_CONNECTIONS, bytes);
}

bool rpc__connection_admit(struct admission *admission, int fd, bool has_tls) {
    size_t index = (size_t)fd;
    size_t bytes = has_tls ? ADMISSION_TLS_CONNECTION_BYTES : ADMISSION_CONNECTION_BYTES;
    atomic_store(&memory_limit, admission_limit(admission, ADMISSION_CONNECTIONS) / bytes);
    uncharge_now(index);
    if (!has_memory(admission, bytes))
        rpc__connections_sweep();
    if (!has_memory(admission, bytes) && !make_room()) {
        admission_count_refusal(admission, ADMISSION_CONNECTIONS);
        refuse("they use all the memory that they may, and none is idle: raise MEMORY_MB");
        return false;
    }
    admission_ref(admission);
    atomic_fetch_add(&open_count, 1);
    pthread_mutex_lock(&charge_lock);
    connections[index].charged_cookie = cookie_of(fd);
    admission_reservation_init(&connections[index].memory, admission, ADMISSION_CONNECTIONS,
                               (admission_client)index);
    admission_resize(&connections[index].memory, bytes);
    pthread_mutex_unlock(&charge_lock);
    return true;
}

bool rpc__connection_enter(const void *owner, int fd) {
    size_t index = (size_t)fd;
    if (!has_place(index)) {
        refuse("no file descriptor is free, and no connection is idle: raise ulimit -n");
        return false;
    }
    atomic_store(&connections[index].explained_bytes, 0);
    for (size_t i = ADMISSION_FROM_CLIENT; i <= ADMISSION_TO_CLIENT; i++)
        connections[index].progress_bytes[i] = connections[index].progress_at_ms[i] = 0;
    atomic_store(&connections[index].hello, 0);
    atomic_store(&connections[index].owner, owner);
    atomic_store(&connections[index].cookie, cookie_of(fd));
    remember(fd);
    size_t end = atomic_load(&connections_end);
    while (end <= index && !atomic_compare_exchange_weak(&connections_end, &end, index + 1))
        ;
    return true;
}

bool rpc__connections_are_active(const void *owner, uint64_t within_ms) {
    size_t end = atomic_load(&connections_end);
    for (size_t i = 0; i < end; i++) {
        const struct rpc__socket socket = {(int)i, atomic_load(&connections[i].cookie)};
        if (atomic_load(&connections[i].owner) != owner || !rpc__connection_is_open(socket))
            continue;
        struct tcp_info info = info_of(socket.fd);
        if (info.tcpi_bytes_received > 0 && info.tcpi_last_data_recv < within_ms)
            return true;
    }
    return false;
}

void rpc__connections_cut(const void *owner) {
    size_t end = atomic_load(&connections_end);
    for (size_t i = 0; i < end; i++) {
        if (atomic_load(&connections[i].owner) != owner)
            continue;
        uncharge_now(i);
        int fd = connection_open(i);
        if (fd < 0)
            continue;
        shutdown(fd, SHUT_RDWR);
        close(fd);
    }
}

void rpc__connections_refused(void) {
    atomic_fetch_add(&refused_total, 1);
}

void rpc__connection_keep(uint16_t port, bool is_kept) {
    if (is_kept)
        atomic_fetch_add(&links_by_port[port], 1);
    else
        atomic_fetch_sub(&links_by_port[port], 1);
}

void rpc_connections_read(struct node_connections *ret_connections) {
    *ret_connections = (struct node_connections){.open = atomic_load(&open_count),
                                                 .limit = connections_max(),
                                                 .closed_total = atomic_load(&closed_total),
                                                 .refused_total = atomic_load(&refused_total)};
}
