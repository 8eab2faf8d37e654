/* keygen and cert, which need no server. */
#include "base/date.h"
#include "os/file_attributes.h"
#include "phalanx/client/tls.h"
#include "phalanx/commands.h"
#include "phalanx/output/output.h"
#include "phalanx/security/issuing.h"
#include "phalanx/shared/context.h"
#include "phalanx/shared/host.h"
#include "phalanx/shared/new_file.h"
#include "pki/pem.h"
#include "pki/pki.h"
#include "rpc/client/client.h"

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

/* ---- cert: the files ------------------------------------------------------------------------- */

#define SET_THE_KEY "set PHALANX_CLUSTER_KEY or PHALANX_CLUSTER_KEY_FILE to the nodes' CLUSTER_KEY"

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

/* A copy of the caller's certificate may be from another CA than that of a cluster key. */
static bool is_replaceable(const struct file *certificate) {
    size_t len = 0;
    char *pem = pem_read(certificate->path, &len);
    bool is_so = pem != NULL && (pki_names_issuer(pem, CLUSTER_KEY_CA_NAME) ||
                                 strcmp(pem, certificate->text) == 0);
    pem_free(pem, len);
    return is_so;
}

static bool is_same_file(const char *path, const char *other_path) {
    struct stat one, other;
    return stat(path, &one) == 0 && stat(other_path, &other) == 0 && one.st_dev == other.st_dev &&
           one.st_ino == other.st_ino;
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
            !is_replaceable(&files[i == FILE_KEY ? FILE_CERTIFICATE : i])) {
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

/* What the three files hold. */
struct credentials {
    const char *texts[FILE_COUNT];
    const char *server_name; /* empty: clients verify the host that they dial */
    uint64_t expires_at_s;
    bool is_copy; /* of the caller's own; otherwise they are new */
};

static void print_files(const struct file *files, const struct credentials *written, bool is_json) {
    char expires[DATE_TEXT_BYTES];
    struct json json = {.w = cli_stdout()};
    bool has_server_name = written->server_name[0] != '\0';
    date_print(expires, 1000 * written->expires_at_s);
    if (!is_json) {
        printf("wrote %s, %s and %s; the certificate expires at %s\n", files[0].path, files[1].path,
               files[2].path, expires);
        if (written->is_copy)
            printf("this is a copy of your certificate, not a new one%s%s\n",
                   has_server_name ? "; clients must verify the server name " : "",
                   written->server_name);
        return;
    }
    json_open(&json, NULL, '{');
    for (size_t i = 0; i < FILE_COUNT; i++)
        json_text(&json, files[i].field, files[i].path);
    json_text(&json, "expires_at", expires);
    if (has_server_name)
        json_text(&json, "server_name", written->server_name);
    cli_json_end(&json);
}

static enum cli_exit save(const struct cli_flags *flags, const char *name,
                          const struct credentials *credentials) {
    const char *const *texts = credentials->texts;
    struct file files[FILE_COUNT] = {
        {.field = "ca", .name = "ca", .suffix = ".pem", .text = texts[FILE_CA], .mode = 0644},
        {.field = "cert",
         .name = name,
         .suffix = ".pem",
         .text = texts[FILE_CERTIFICATE],
         .mode = 0644},
        {.field = "key", .name = name, .suffix = ".key", .text = texts[FILE_KEY], .mode = 0600},
    };
    if (!find_paths(files, flags->directory))
        return CLI_EXIT_ERROR;
    /* A renewal that lacks the cluster key must not look like a success. */
    if (credentials->is_copy && is_same_file(flags->tls_cert, files[FILE_CERTIFICATE].path))
        return CLI_USAGE("cert: you already use %s; to renew it, " SET_THE_KEY,
                         files[FILE_CERTIFICATE].path);
    if (!write_files(files, flags->directory))
        return CLI_EXIT_ERROR;
    print_files(files, credentials, flags->is_json);
    return CLI_EXIT_OK;
}

/* The name is used in NAME.pem and NAME.key, so it must not collide with ca.pem. */
static bool is_file_name(const char *name) {
    return strchr(name, '/') == NULL && strcasecmp(name, "ca") != 0;
}

static enum cli_exit refuse_name(void) {
    return CLI_USAGE(
        "NAME must be 1 to %zu characters of UTF-8 without a slash, and neither ca nor %s",
        PKI_COMMON_NAME_LEN_MAX, CLUSTER_KEY_NODE_NAME);
}

/* ---- cert: a new certificate ----------------------------------------------------------------- */

static enum cli_exit issue(const struct cli_flags *flags, const char *name, const char *keys) {
    uint64_t expires_at_s = cli_certificate_expiry_s(flags);
    struct cluster_key key;
    struct pki_identity issued;
    CHECK(cluster_key_parse(keys, &key) == STATUS_OK);
    if (cluster_key_issue_client(&key, name, expires_at_s, &issued) != STATUS_OK)
        return refuse_name();
    const struct credentials credentials = {.texts = {issued.ca, issued.certificate, issued.key},
                                            .server_name = CLUSTER_KEY_NODE_NAME,
                                            .expires_at_s = expires_at_s};
    return save(flags, name, &credentials);
}

/* ---- cert: the caller's own certificate ------------------------------------------------------ */

/* Loads the credentials as a connection would, which refuses an expired certificate and a key that
 * does not match. Only a server knows of a revocation. */
static bool describe_own(const struct cli_flags *flags, struct node_certificate *ret_certificate) {
    struct rpc_credentials *credentials = nullptr;
    if (!cli_tls_open(flags, false, &credentials))
        return false;
    *ret_certificate = rpc_client_certificate(credentials);
    cli_tls_close(credentials);
    return true;
}

static enum cli_exit copy_texts(const struct cli_flags *flags, const char *name,
                                char *const texts[static FILE_COUNT]) {
    struct node_certificate own;
    if (!describe_own(flags, &own))
        return CLI_EXIT_USAGE;
    if (strcmp(own.user, name) != 0)
        return CLI_USAGE("cert: your certificate is that of %s; to issue one for %s, " SET_THE_KEY,
                         own.user, name);
    if (flags->given & CLI_FLAG_BIT(CLI_FLAG_TTL))
        return CLI_USAGE("cert: -ttl cannot change when your certificate expires; leave it out, or "
                         "ask for a new invitation");
    if (strstr(texts[FILE_CA], "PRIVATE KEY") || strstr(texts[FILE_CERTIFICATE], "PRIVATE KEY"))
        return CLI_USAGE("cert: PHALANX_TLS_CERT or PHALANX_TLS_CA also holds a private key, which "
                         "every user could read in the copy; keep it only in PHALANX_TLS_KEY");
    const struct credentials credentials = {.texts = {texts[FILE_CA], texts[FILE_CERTIFICATE],
                                                      texts[FILE_KEY]},
                                            .server_name = flags->tls_name,
                                            .expires_at_s = own.expires_at_s,
                                            .is_copy = true};
    return save(flags, name, &credentials);
}

static enum cli_exit copy_own(const struct cli_flags *flags, const char *name) {
    static const char *const variables[FILE_COUNT] = {"PHALANX_TLS_CA", "PHALANX_TLS_CERT",
                                                      "PHALANX_TLS_KEY"};
    const char *const sources[FILE_COUNT] = {flags->tls_ca, flags->tls_cert, flags->tls_key};
    char *texts[FILE_COUNT] = {};
    size_t lens[FILE_COUNT] = {};
    enum cli_exit end = CLI_EXIT_OK;
    for (size_t i = 0; i < FILE_COUNT && end == CLI_EXIT_OK; i++) {
        if (sources[i][0] == '\0')
            end = CLI_USAGE("cert: %s is not set", variables[i]);
        else if ((texts[i] = pem_read(sources[i], &lens[i])) == nullptr)
            end = CLI_USAGE("cert: %s: %s", variables[i], strerror(errno));
    }
    if (end == CLI_EXIT_OK)
        end = copy_texts(flags, name, texts);
    for (size_t i = 0; i < FILE_COUNT; i++)
        pem_free(texts[i], lens[i]);
    return end;
}

/* ---- cert: the command ----------------------------------------------------------------------- */

/* A cluster key in the environment or on this host comes before every context but that of -context,
 * so that the holder of both can renew a certificate. The keys are empty if there is none. */
static bool find_credentials(struct cli_flags *flags, char ret_keys[static CLI_KEYS_BYTES_MAX]) {
    if (!(flags->given & CLI_FLAG_BIT(CLI_FLAG_CONTEXT))) {
        cli_host_use_cluster_key();
        if (!cli_cluster_key_read(ret_keys))
            return false;
        if (ret_keys[0] != '\0')
            return true;
    }
    return cli_context_apply(flags) && cli_cluster_key_read(ret_keys);
}

enum cli_exit cli_run_cert(const struct cli_invocation *invocation) {
    struct cli_flags flags = *invocation->flags;
    const char *name = invocation->arguments[0];
    char keys[CLI_KEYS_BYTES_MAX];
    bool has_directory = flags.given & CLI_FLAG_BIT(CLI_FLAG_DIR);
    if (!has_directory && (strcmp(name, "list") == 0 || strcmp(name, "ls") == 0))
        return CLI_USAGE("cert: `phalanx revocations` lists the revoked certificates, and `phalanx "
                         "clients` those in use; to issue one for a user named %s, add -dir DIR",
                         name);
    if (!is_file_name(name))
        return refuse_name();
    if (!find_credentials(&flags, keys))
        return CLI_EXIT_USAGE;
    if (keys[0] != '\0')
        return issue(&flags, name, keys);
    if (flags.tls_cert[0] != '\0')
        return copy_own(&flags, name);
    return CLI_USAGE("cert: to issue a certificate, " SET_THE_KEY "; to write the files of your "
                     "invitation, save it as a context and add -context NAME");
}
