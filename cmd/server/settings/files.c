#include "server/settings/files.h"

#include "auth/auth.h"
#include "base/secret.h"
#include "monitor/monitor.h"
#include "os/key_file.h"
#include "pki/pem.h"
#include "rpc/rpc.h"
#include "server/credentials.h"
#include "server/settings/rules.h"
#include "server/settings/service.h"
#include "server/settings/table.h"
#include "server/settings/tls.h"

#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

/* ---- Secrets ------------------------------------------------------------------------------- */

static enum status read_keys(const char *name, const char *path,
                             char ret_keys[SETTINGS_KEYS_BYTES_MAX], char *ret_error) {
    char keys[SETTINGS_KEYS_BYTES_MAX];
    if (path[0] == '\0')
        return STATUS_OK;
    bool is_read = key_file_read(path, keys, sizeof keys);
    if (is_read && settings__is_key_ring(keys)) {
        memcpy(ret_keys, keys, sizeof keys);
        return STATUS_OK;
    }
    bool has_content = is_read ? keys[0] != '\0' : errno == EFBIG;
    snprintf(ret_error, SETTINGS_ERROR_BYTES_MAX, "%s=\"%.400s\": %s", name,
             secret_path_shown(path),
             is_read ? "must hold up to 8 keys of 32 bytes, a line each, in hexadecimal or base64"
                     : strerror(errno));
    return has_content ? STATUS_INVALID : STATUS_IO;
}

/* The errors do not quote the path, because it may be the URL itself. */
static enum status read_monitor_url(struct settings *settings, char *ret_error) {
    char url[sizeof settings->monitor_url];
    if (settings->monitor_url_file[0] == '\0')
        return STATUS_OK;
    if (settings->monitor_url[0] != '\0') {
        snprintf(ret_error, SETTINGS_ERROR_BYTES_MAX, "set either MONITOR_URL or MONITOR_URL_FILE");
        return STATUS_INVALID;
    }
    bool is_read = key_file_read(settings->monitor_url_file, url, sizeof url);
    if (is_read && monitor_is_url(url)) {
        memcpy(settings->monitor_url, url, sizeof url);
        return STATUS_OK;
    }
    bool has_content = is_read ? url[0] != '\0' : errno == EFBIG;
    snprintf(ret_error, SETTINGS_ERROR_BYTES_MAX, "MONITOR_URL_FILE: %s",
             is_read || has_content ? "must hold " SETTINGS_MONITOR_URL_ALLOWED : strerror(errno));
    return has_content ? STATUS_INVALID : STATUS_IO;
}

enum status settings__read_key_file(struct settings *settings,
                                    char ret_error[SETTINGS_ERROR_BYTES_MAX]) {
    enum status status =
        read_keys("GOSSIP_KEY_FILE", settings->gossip_key_file, settings->gossip_keys, ret_error);
    if (status == STATUS_OK)
        status = read_keys("CLUSTER_KEY_FILE", settings->cluster_key_file, settings->cluster_keys,
                           ret_error);
    if (status == STATUS_OK)
        status = read_monitor_url(settings, ret_error);
    if (status == STATUS_OK)
        settings__apply_cluster_key(settings);
    return status;
}

enum status settings__check_backup_key_file(const struct settings *settings,
                                            char ret_error[SETTINGS_ERROR_BYTES_MAX]) {
    char keys[SETTINGS_KEYS_BYTES_MAX];
    const char *path = settings->backup_key_file;
    if (path[0] == '\0' || access(path, R_OK) != 0)
        return STATUS_OK;
    return read_keys("BACKUP_KEY_FILE", path, keys, ret_error);
}

static bool takes_password(const char *flag) {
    return strstr(flag, "-initial-root-password") || strstr(flag, "-discovery-password");
}

/* Whatever looks like one: a flag given twice has a value that does not count. */
bool settings__hide_secrets(const struct settings *settings, int argc, char *const *argv) {
    bool has_any = false;
    bool has_keys = settings->gossip_keys[0] != '\0' || settings->backup_keys[0] != '\0' ||
                    settings->cluster_keys[0] != '\0';
    for (int i = 1; i < argc; i++) {
        char *equals =
            argv[i][0] == '-' && strncmp(argv[i], "---", 3) != 0 ? strchr(argv[i], '=') : NULL;
        char *value = equals ? equals + 1 : argv[i];
        const char *flag = argv[equals ? i : i - 1];
        bool is_password = *value && (equals || !strchr(flag, '=')) && takes_password(flag);
        bool is_monitor = monitor_is_url(value) && strstr(flag, "-monitor-url");
        if (!is_password && !is_monitor && !(has_keys && settings__is_key_ring(value)) &&
            !strstr(value, "PRIVATE KEY-----"))
            continue;
        memset(value, 'x', strlen(value));
        has_any = true;
    }
    return has_any;
}

/* ---- What a start needs -------------------------------------------------------------------- */

static enum status check_tls(const struct settings *settings, char *ret_error) {
    char problem[RPC_PROBLEM_BYTES_MAX];
    /* The URLs in etcd's --initial flags may be outdated. */
    if (credentials_check(settings, !settings->is_etcd, problem) == STATUS_OK)
        return STATUS_OK;
    snprintf(ret_error, SETTINGS_ERROR_BYTES_MAX, "TLS: %s", problem);
    return STATUS_INVALID;
}

static enum status check_jwt(const struct settings *settings, char *ret_error) {
    const char *problem, *key = settings->jwt_key;
    if (key[0] == '\0' || auth_check_jwt(key, &problem) == STATUS_OK)
        return STATUS_OK;
    snprintf(ret_error, SETTINGS_ERROR_BYTES_MAX, "JWT_KEY=\"%.400s\": %s",
             pem_is_text(key) ? pem_shown(key) : secret_path_shown(pem_shown(key)), problem);
    return STATUS_INVALID;
}

/* The directory, or the nearest one above it that exists: there the others would be made. A link
 * that leads nowhere is there, and in the way. */
static void find_existing(char *path) {
    struct stat info;
    while (lstat(path, &info) != 0 && errno == ENOENT) {
        char *slash = strrchr(path, '/');
        if (!slash) {
            memcpy(path, ".", 2);
            return;
        }
        slash[slash == path] = '\0'; /* "/" stays */
    }
}

/* What the data directory holds may be another user's, of a first start by hand. `errno` says why
 * not. */
static bool is_usable(const char *existing, const char *data_dir) {
    static const char *const held[] = {"lock", "log", "state"};
    if (access(existing, W_OK | X_OK) != 0)
        return false;
    for (size_t i = 0; i < sizeof held / sizeof held[0]; i++) {
        char path[SETTINGS_PATH_BYTES_MAX + 8];
        snprintf(path, sizeof path, "%s/%s", data_dir, held[i]);
        if (access(path, R_OK | W_OK) != 0 && errno != ENOENT)
            return false;
    }
    return true;
}

static enum status check_directory(const struct settings *settings, char *ret_error) {
    char path[SETTINGS_PATH_BYTES_MAX];
    struct stat info;
    memcpy(path, settings->data_dir, sizeof path);
    find_existing(path);
    errno = 0;
    bool is_directory = stat(path, &info) == 0 && S_ISDIR(info.st_mode);
    if (is_directory && is_usable(path, settings->data_dir))
        return STATUS_OK;
    bool is_about_user = errno == EACCES && geteuid() != 0 && !settings__is_in_service();
    snprintf(ret_error, SETTINGS_ERROR_BYTES_MAX, "DATA_DIR=\"%.400s\": %s%s", settings->data_dir,
             errno ? strerror(errno) : strerror(ENOTDIR),
             is_about_user ? " for the user who checks" : "");
    return is_about_user ? STATUS_OK : STATUS_INVALID;
}

enum status settings__check_files(const struct settings *settings,
                                  char ret_error[SETTINGS_ERROR_BYTES_MAX]) {
    ret_error[0] = '\0';
    enum status status = check_tls(settings, ret_error);
    if (status == STATUS_OK)
        status = check_jwt(settings, ret_error);
    if (status == STATUS_OK)
        status = check_directory(settings, ret_error);
    if (status != STATUS_OK)
        return status;
    settings__check_service(settings, ret_error);
    return ret_error[0] != '\0' && settings__is_in_service() ? STATUS_INVALID : STATUS_OK;
}
