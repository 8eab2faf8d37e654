#include "phalanx/shared/host.h"

#include "base/address.h"
#include "base/variable.h"
#include "os/text_file.h"
#include "phalanx/client/tls.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#define PORT_DEFAULT 9000

/* They live as long as the process, because the environment borrows them. */
static struct {
    bool is_read;
    char **entries; /* NAME=value, in the order of the file */
    size_t count;
    char address[ADDRESS_BYTES_MAX + sizeof "[]:65535"]; /* empty: the user gave an address */
} host;

/* ---- The file -------------------------------------------------------------------------------- */

static bool starts_with(const char *text, const char *prefix) {
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

/* Like systemd, this skips a line that is no assignment. */
static void take_line(char *line) {
    char *value = NULL;
    const char *name = variable_split_line(line, &value);
    if (name == NULL || name[0] == '\0')
        return;
    char **entries = (char **)reallocarray((void *)host.entries, host.count + 1, sizeof *entries);
    CHECK(entries != NULL);
    host.entries = entries;
    CHECK(asprintf(&entries[host.count++], "%s=%s", name, variable_unquote(value)) > 0);
}

static void read_once(void) {
    int fd = host.is_read ? -1 : open(CLI_HOST_SETTINGS, O_RDONLY | O_CLOEXEC);
    host.is_read = true;
    if (fd < 0)
        return;
    FILE *file = text_file_open(fd);
    char *line = NULL;
    size_t capacity = 0;
    while (getline(&line, &capacity, file) >= 0)
        take_line(line);
    free(line);
    (void)fclose(file); /* both were only read */
    (void)close(fd);
}

const char *cli_host_setting(const char *name) {
    read_once();
    for (size_t i = host.count; i-- > 0;) /* the last assignment wins */
        if (starts_with(host.entries[i], name) && host.entries[i][strlen(name)] == '=')
            return host.entries[i] + strlen(name) + 1;
    return "";
}

/* ---- Credentials ----------------------------------------------------------------------------- */

static bool is_any_set(const char *prefix) {
    for (char **entry = environ; *entry != NULL; entry++)
        if (starts_with(*entry, prefix))
            return true;
    return false;
}

static bool is_assigned(const char *assignment) {
    for (char **entry = environ; *entry != NULL; entry++)
        if (strncmp(*entry, assignment, strcspn(assignment, "=") + 1) == 0)
            return true;
    return false;
}

static void export_missing(const char *prefix) {
    read_once();
    for (size_t i = host.count; i-- > 0;) /* the last assignment wins */
        if (starts_with(host.entries[i], prefix) && !is_assigned(host.entries[i]))
            CHECK(putenv(host.entries[i]) == 0);
}

/* The user's credentials and endpoint are never mixed with the service's. Other variables, such as
 * AWS_CA_BUNDLE or AWS_PAGER, are often set for the whole host. */
static bool has_own_store(void) {
    static const char *const prefixes[] = {"AWS_ACCESS_", "AWS_SECRET_",    "AWS_SESSION_",
                                           "AWS_PROFILE", "AWS_SHARED_",    "AWS_ROLE_ARN",
                                           "AWS_WEB_",    "AWS_CONTAINER_", "AWS_ENDPOINT_"};
    for (size_t i = 0; i < sizeof prefixes / sizeof prefixes[0]; i++)
        if (is_any_set(prefixes[i]))
            return true;
    return false;
}

bool cli_host_owns(const char *entry) {
    for (size_t i = 0; i < host.count; i++)
        if (host.entries[i] == entry)
            return true;
    return false;
}

void cli_host_use_cluster_key(void) {
    if (!is_any_set("PHALANX_CLUSTER_KEY") && !is_any_set("CLUSTER_KEY"))
        export_missing("CLUSTER_KEY");
}

static struct bytes without_final_slash(const char *url) {
    size_t len = strlen(url);
    return bytes_of(url, len - (len > 0 && url[len - 1] == '/'));
}

void cli_host_use_backup(const char *url) {
    if (!bytes_equal(without_final_slash(url), without_final_slash(cli_host_setting("BACKUP_URL"))))
        return;
    if (!is_any_set("BACKUP_KEY"))
        export_missing("BACKUP_KEY");
    if (!has_own_store())
        export_missing("AWS_");
}

/* ---- Addresses ------------------------------------------------------------------------------- */

/* Takes the next item of a list: host:port, name=host:port, or a host, which gets port 0. */
static bool take_address(const char **list, struct address *ret_address) {
    char item[ADDRESS_BYTES_MAX];
    *list += strspn(*list, ", ");
    size_t len = strcspn(*list, ", ");
    (void)snprintf(item, sizeof item, "%.*s", (int)len, *list);
    *list += len;
    const char *equals = strchr(item, '=');
    if (!address_split(equals ? equals + 1 : item, ret_address)) {
        *ret_address = (struct address){0};
        memcpy(ret_address->host, item, strlen(item) + 1);
    }
    return len > 0;
}

static struct address local_address(void) {
    const char *list = cli_host_setting("GRPC_ADDR");
    struct address address;
    if (!take_address(&list, &address) || address.port == 0)
        address = (struct address){.port = PORT_DEFAULT};
    if (address_is_wildcard(&address))
        return (struct address){.host = "127.0.0.1", .port = address.port};
    return address;
}

static bool lists_host(const char *list, const char *name) {
    for (struct address address; take_address(&list, &address);)
        if (strcmp(address.host, name) == 0)
            return true;
    return false;
}

static bool are_members(const char *list, const struct address *local) {
    for (struct address address; take_address(&list, &address);) {
        bool is_known = strcmp(address.host, local->host) == 0 ||
                        strcmp(address.host, "localhost") == 0 ||
                        lists_host(cli_host_setting("SEEDS"), address.host) ||
                        lists_host(cli_host_setting("PEERS"), address.host);
        if (!is_known || address.port != local->port)
            return false;
    }
    return true;
}

void cli_host_apply(struct cli_flags *flags, bool has_address) {
    const struct address local = local_address();
    if (host.count == 0 || cli_tls_has_flags(flags) || *flags->user || *flags->token)
        return;
    if (!has_address) {
        (void)snprintf(host.address, sizeof host.address, local.has_brackets ? "[%s]:%d" : "%s:%d",
                       local.host, local.port);
        flags->addresses = host.address;
    }
    if (!are_members(flags->addresses, &local))
        return;
    const char *url = flags->backup_url ? flags->backup_url : getenv("BACKUP_URL");
    cli_host_use_cluster_key();
    cli_host_use_backup(url ? url : cli_host_setting("BACKUP_URL"));
}

bool cli_host_is_local(const char *address) {
    return host.address[0] != '\0' && strcmp(address, host.address) == 0;
}
