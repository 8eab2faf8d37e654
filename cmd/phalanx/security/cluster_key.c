/* keygen and cert, which need no server. */
#include "base/date.h"
#include "os/file_attributes.h"
#include "phalanx/commands.h"
#include "phalanx/output/output.h"
#include "phalanx/security/issuing.h"
#include "phalanx/shared/new_file.h"
#include "pki/pem.h"
#include "pki/pki.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum cli_exit cli_run_keygen(const struct cli_invocation *invocation) {
    char key[CLUSTER_KEY_TEXT_BYTES];
    (void)invocation;
    if (!cli_protect_output())
        return CLI_EXIT_ERROR;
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
    struct cli_new_file draft;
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
static bool write_draft(struct file *file) {
    if (!cli_new_file_open(&file->draft, file->path, 0600))
        return false;
    int fd = fileno(file->draft.stream);
    return fchmod(fd, file->mode) == 0 && file_attributes_keep(fd, AT_FDCWD, file->path) &&
           keeps_readers(file->path, fd) && fputs(file->text, file->draft.stream) >= 0 &&
           cli_new_file_sync(&file->draft);
}

/* Programs may be reloading these files, so all are complete before the first is replaced. */
static bool write_files(struct file *files, const char *directory) {
    const struct file *failed = NULL;
    (void)mkdir(directory, 0777); /* usually exists; other errors surface at the first write */
    for (size_t i = 0; i < FILE_COUNT && failed == NULL; i++)
        failed = write_draft(&files[i]) ? NULL : &files[i];
    for (size_t i = 0; i < FILE_COUNT && failed == NULL; i++)
        failed = cli_new_file_publish(&files[i].draft, files[i].path) ? NULL : &files[i];
    if (failed != NULL)
        cli_error("cannot write %s: %s", failed->path, strerror(errno));
    for (size_t i = 0; i < FILE_COUNT; i++)
        cli_new_file_close(&files[i].draft);
    return failed == NULL;
}

static void print_files(const struct file *files, uint64_t expires_at_s, bool is_json) {
    char expires[DATE_TEXT_BYTES];
    struct json json = {.w = cli_stdout()};
    date_print(expires, 1000 * expires_at_s);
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

/* The name is used in NAME.pem and NAME.key, so it must not collide with ca.pem. */
static bool is_file_name(const char *name) {
    return strchr(name, '/') == NULL && strcasecmp(name, "ca") != 0;
}

enum cli_exit cli_run_cert(const struct cli_invocation *invocation) {
    const struct cli_flags *flags = invocation->flags;
    const char *name = invocation->arguments[0];
    uint64_t expires_at_s = cli_certificate_expiry_s(flags);
    struct cluster_key key;
    struct pki_identity issued;
    bool has_directory = flags->given & CLI_FLAG_BIT(CLI_FLAG_DIR);
    if (!has_directory && (strcmp(name, "list") == 0 || strcmp(name, "ls") == 0))
        return CLI_USAGE("cert: `phalanx revocations` lists the revoked certificates, and `phalanx "
                         "clients` those in use; to issue one for a user named %s, add -dir DIR",
                         name);
    if (!cli_signing_key_read(&key))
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
