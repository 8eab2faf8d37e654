#include "server/settings/service.h"

#include "base/address.h"

#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define SETTINGS_FILE "/etc/phalanx/phalanx.env"
#define STATE_DIRECTORY "/var/lib/phalanx"

#define SAY(problem, ...) (void)snprintf(problem, SETTINGS_ERROR_BYTES_MAX, __VA_ARGS__)

bool settings__is_in_service(void) {
    return getenv("MAINPID") != NULL && getenv("STATE_DIRECTORY") != NULL;
}

/* Binds a free port, because the running server may hold the configured one. */
static void check_ip(const char *name, const char *ip, char *problem) {
    const struct addrinfo hints = {.ai_flags = AI_NUMERICHOST, .ai_socktype = SOCK_STREAM};
    struct addrinfo *found;
    if (getaddrinfo(ip, NULL, &hints, &found) != 0)
        return;
    int fd = socket(found->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd >= 0 && bind(fd, found->ai_addr, found->ai_addrlen) != 0 && errno == EADDRNOTAVAIL)
        SAY(problem, "%s: %.100s is not an address of this host", name, ip);
    if (fd >= 0)
        (void)close(fd); /* it was never used */
    freeaddrinfo(found);
}

static void check_address(const char *name, const char *text, char *problem) {
    struct address address;
    if (address_split(text, &address))
        check_ip(name, address.host, problem);
}

static void check_addresses(const struct settings *s, char *problem) {
    for (size_t i = 0; i < s->listener_count; i++) {
        const char *address = s->listeners[i].address;
        check_address(strstr(s->grpc_addresses, address) ? "GRPC_ADDR" : "a LISTEN_ setting",
                      address, problem);
    }
    check_address("DEBUG_ADDR", s->debug_address, problem);
    if (settings_has_gossip(s))
        check_ip("BIND_ADDR", s->bind_address, problem);
}

static void check_key_file(const char *name, const char *path, char *problem) {
    struct stat info;
    if (stat(path, &info) != 0 || info.st_uid != 0 || (info.st_mode & S_IROTH) ||
        (info.st_gid != 0 && (info.st_mode & S_IRGRP)))
        return;
    SAY(problem,
        "%s: only root can read %.400s, and phalanx.service runs as another user; see \"Keep the "
        "keys in files\" in docs/secure.md",
        name, path);
}

/* Root passes every test of access, and the unit's user does not. */
static void check_rights(const struct settings *s, char *problem) {
    if (getenv("DATA_DIR") && strncmp(s->data_dir, STATE_DIRECTORY, strlen(STATE_DIRECTORY)) != 0)
        SAY(problem, "DATA_DIR: without ReadWritePaths, phalanx.service can write only "
                     "to " STATE_DIRECTORY "; see \"Use a separate volume\" in docs/install.md");
    check_key_file("JWT_KEY", s->jwt_key, problem);
    check_key_file("PEER_TLS_KEY", s->peer_tls_key, problem);
    check_key_file("TLS_KEY", s->tls_key, problem);
    check_key_file("MONITOR_URL_FILE", s->monitor_url_file, problem);
    check_key_file("BACKUP_KEY_FILE", s->backup_key_file, problem);
    check_key_file("GOSSIP_KEY_FILE", s->gossip_key_file, problem);
    check_key_file("CLUSTER_KEY_FILE", s->cluster_key_file, problem);
}

void settings__check_service(const struct settings *settings,
                             char ret_problem[SETTINGS_ERROR_BYTES_MAX]) {
    bool is_in_service = settings__is_in_service();
    if (!is_in_service && (settings->is_etcd || access(SETTINGS_FILE, R_OK) != 0))
        return;
    check_addresses(settings, ret_problem);
    if (!is_in_service)
        check_rights(settings, ret_problem);
}
