#include "server/readiness.h"

#include "os/clock.h"
#include "os/logger.h"
#include "server/internal.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

/* After this many election timeouts without a leader, a node counts as started anyway. */
#define ALONE_ELECTIONS 3

bool readiness_awaits_promotion(const struct server *s, const struct node_status *status) {
    if (s->replica == NULL)
        return false;
    /* A node that was waiting waits for the commit. A learner that was ready stays ready. */
    if (s->status.cannot_vote_yet && status->is_promoting)
        return true;
    const struct raft_configuration *members = replica_configuration(s->replica);
    for (size_t i = 0; status->role == NODE_LEARNER && i < members->count; i++)
        if (members->members[i].id != status->identity &&
            strcmp(members->members[i].name, status->name) == 0)
            return true;
    return members_is_to_vote(s->members, status->identity);
}

/* Nodes of a cold cluster may be started one after the other, so phalanx-server does not wait for a
 * quorum. phalanx-etcd does, as etcd. */
static bool has_started(const struct server *s, const struct node_status *status) {
    if (status->is_ready && !status->cannot_vote_yet)
        return true;
    return !s->settings->is_etcd && s->last_leader == 0 &&
           clock_ms() - s->started_ms >= ALONE_ELECTIONS * settings_election_ms(s->settings);
}

/* The protocol of sd_notify(3): one datagram. "@" begins an abstract address. Returns an errno. */
static int send_ready(const char *path) {
    static const char message[] = "READY=1";
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    size_t len = strlen(path);
    if (len >= sizeof address.sun_path)
        return ENAMETOOLONG;
    memcpy(address.sun_path, path, len + 1);
    if (path[0] == '@')
        address.sun_path[0] = '\0';
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0)
        return errno;
    socklen_t address_len = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + len);
    ssize_t sent =
        sendto(fd, message, sizeof message - 1, 0, (struct sockaddr *)&address, address_len);
    int error = sent < 0 ? errno : 0;
    close(fd);
    return error;
}

void readiness_notify(const struct server *s, const struct node_status *status) {
    static bool has_notified;
    const char *path = getenv("NOTIFY_SOCKET");
    if (has_notified || path == NULL || path[0] == '\0' || !has_started(s, status))
        return;
    int error = send_ready(path);
    has_notified = error == 0;
    if (!has_notified)
        log_every(600000, LOG_LEVEL_WARN, "cannot notify systemd", log_text("notify_socket", path),
                  log_errno("error", error));
}
