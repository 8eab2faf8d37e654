/* keygen and cert, which need no server. */
#include "os/clock.h"
#include "os/file_attributes.h"
#include "phalanx/client/tls.h"
#include "phalanx/commands.h"
#include "phalanx/output/output.h"
#include "phalanx/shared/host.h"
#include "pki/pem.h"
#include "pki/pki.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

/* Ten years. Nothing renews a client's certificate, and a leaked one can be revoked. */
#define TTL_S_DEFAULT ((uint64_t)3650 * 86400)

/* `keygen > FILE` gets the umask. Restrict the file only if it is empty, and so not yet in use. */
static void protect_output(void) {
    struct stat info;
    if (fstat(STDOUT_FILENO, &info) != 0 || !S_ISREG(info.st_mode) || !(info.st_mode & S_IROTH))
        return;
    if (info.st_size > 0 || fchmod(STDOUT_FILENO, 0600) != 0)
        cli_error("warning: every user can read the output file: restrict it with chmod 600");
}

enum cli_exit cli_run_keygen(const struct cli_invocation *invocation) {
    char key[CLUSTER_KEY_TEXT_BYTES];
    (void)invocation;
    protect_output();
    cluster_key_generate(key);
    puts(key);
    return CLI_EXIT_OK;
}

/* ---- cert ------------------------------------------------------------------------------------ */

struct file {
    const char *field; /* field name in the JSON output */
    const char *name;
    const char *suffix;
    const char *text;
    mode_t mode;
    char path[PATH_MAX];
    char temporary[PATH_MAX + 8]; /* path of the temporary file, or empty */
};

enum { FILE_CA, FILE_CERTIFICATE, FILE_KEY, FILE_COUNT };

static bool is_of_cluster_key(const char *path) {
    size_t len = 0;
    char *pem = pem_read(path, &len);
    bool is_so = pem != NULL && pki_names_issuer(pem, CLUSTER_KEY_CA_NAME);
    pem_free(pem, len);
    return is_so;
}

/* Builds the paths, and refuses to replace files that this command did not write. */
static bool find_paths(struct file *files, const char *directory) {
    for (size_t i = 0; i < FILE_COUNT; i++) {
        struct file *file = &files[i];
        if (snprintf(file->path, sizeof file->path, "%s/%s%s", directory, file->name,
                     file->suffix) >= PATH_MAX) {
            cli_error("-dir: %s", strerror(ENAMETOOLONG));
            return false;
        }
        if (access(file->path, F_OK) == 0 &&
            !is_of_cluster_key(files[i == FILE_KEY ? FILE_CERTIFICATE : i].path)) {
            cli_error("%s exists and was not written by phalanx cert: choose another -dir",
                      file->path);
            return false;
        }
    }
    return true;
}

/* The application that reads the old file must be able to read its replacement. */
static bool keeps_readers(const char *path, int fd) {
    struct stat old, now;
    if (stat(path, &old) != 0 || fstat(fd, &now) != 0 || (now.st_mode & S_IROTH) ||
        (now.st_uid == old.st_uid && (now.st_gid == old.st_gid || !(now.st_mode & S_IRGRP))))
        return true;
    cli_error("%s would lose its owner %u:%u, who could then not read it: run this as that user or "
              "as root, or choose another -dir",
              path, old.st_uid, old.st_gid);
    errno = EPERM;
    return false;
}

/* False: errno says why. */
static bool write_temporary(struct file *file) {
    snprintf(file->temporary, sizeof file->temporary, "%s.XXXXXX", file->path);
    int fd = mkstemp(file->temporary);
    if (fd < 0) {
        file->temporary[0] = '\0';
        return false;
    }
    bool is_written =
        fchmod(fd, file->mode) == 0 && file_attributes_keep(fd, AT_FDCWD, file->path) &&
        keeps_readers(file->path, fd) && dprintf(fd, "%s", file->text) > 0 && fsync(fd) == 0;
    return close(fd) == 0 && is_written;
}

/* Programs may be reloading these files, so all are complete before the first is replaced. */
static bool write_files(struct file *files, const char *directory) {
    const struct file *failed = NULL;
    (void)mkdir(directory, 0777); /* usually exists; other errors surface at the first write */
    for (size_t i = 0; i < FILE_COUNT && failed == NULL; i++)
        failed = write_temporary(&files[i]) ? NULL : &files[i];
    for (size_t i = 0; i < FILE_COUNT && failed == NULL; i++)
        failed = rename(files[i].temporary, files[i].path) == 0 ? NULL : &files[i];
    if (failed == NULL)
        return true;
    cli_error("cannot write %s: %s", failed->path, strerror(errno));
    for (size_t i = 0; i < FILE_COUNT; i++)
        (void)unlink(files[i].temporary); /* some do not exist */
    return false;
}

static void print_files(const struct file *files, uint64_t expires_at_s, bool is_json) {
    char expires[32];
    struct tm parts;
    struct json json = {.w = cli_stdout()};
    CHECK(gmtime_r(&(time_t){(time_t)expires_at_s}, &parts) != NULL);
    CHECK(strftime(expires, sizeof expires, "%FT%TZ", &parts) > 0);
    if (!is_json) {
        printf("wrote %s, %s and %s; the certificate expires at %s\n", files[0].path, files[1].path,
               files[2].path, expires);
        return;
    }
    json_open(&json, NULL, '{');
    for (size_t i = 0; i < FILE_COUNT; i++)
        json_text(&json, files[i].field, files[i].path);
    json_text(&json, "expires_at", expires);
    cli_json_end(&json);
}

static bool read_key(struct cluster_key *ret_key) {
    char text[CLI_KEYS_BYTES_MAX];
    cli_host_use_cluster_key();
    if (!cli_cluster_key_read(text))
        return false;
    if (cluster_key_parse(text, ret_key) == STATUS_OK)
        return true;
    cli_error("PHALANX_CLUSTER_KEY or PHALANX_CLUSTER_KEY_FILE must hold the nodes' CLUSTER_KEY");
    return false;
}

/* The name is used in NAME.pem and NAME.key, so it must not collide with ca.pem. */
static bool is_file_name(const char *name) {
    return strchr(name, '/') == NULL && strcasecmp(name, "ca") != 0;
}

enum cli_exit cli_run_cert(const struct cli_invocation *invocation) {
    const struct cli_flags *flags = invocation->flags;
    const char *name = invocation->arguments[0];
    bool has_ttl = flags->given & CLI_FLAG_BIT(CLI_FLAG_TTL);
    uint64_t expires_at_s =
        clock_unix_ms() / 1000 + (has_ttl ? (uint64_t)flags->ttl_s : TTL_S_DEFAULT);
    struct cluster_key key;
    struct pki_identity issued;
    if (strcmp(name, "list") == 0 || strcmp(name, "ls") == 0)
        cli_error("cert: \"%s\" is taken as the user of a new certificate. `phalanx revocations` "
                  "lists the revoked certificates, and `phalanx clients` those in use",
                  name);
    if (!read_key(&key))
        return CLI_EXIT_USAGE;
    if (!is_file_name(name) ||
        cluster_key_issue_client(&key, name, expires_at_s, &issued) != STATUS_OK)
        return CLI_USAGE(
            "NAME must be 1 to %zu characters of UTF-8 without a slash, and neither ca nor %s",
            PKI_COMMON_NAME_LEN_MAX, CLUSTER_KEY_NODE_NAME);
    struct file files[FILE_COUNT] = {
        {.field = "ca", .name = "ca", .suffix = ".pem", .text = issued.ca, .mode = 0644},
        {.field = "cert", .name = name, .suffix = ".pem", .text = issued.certificate, .mode = 0644},
        {.field = "key", .name = name, .suffix = ".key", .text = issued.key, .mode = 0600},
    };
    if (!find_paths(files, flags->directory) || !write_files(files, flags->directory))
        return CLI_EXIT_ERROR;
    print_files(files, expires_at_s, flags->is_json);
    return CLI_EXIT_OK;
}
