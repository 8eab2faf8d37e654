#include "backup/settings.h"

#include "base/text.h"
#include "os/home_directory.h"
#include "os/text_file.h"
#include "pki/pem.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#define PADDING " \t\r\n\"'"
#define UNRESERVED "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._"

static char *trim(char *text) {
    size_t skipped = strspn(text, PADDING);
    size_t len = strlen(text + skipped);
    memmove(text, text + skipped, len + 1);
    while (len > 0 && strchr(PADDING, text[len - 1]))
        text[--len] = '\0';
    return text;
}

/* Copies and trims `text`. Returns false if the result is empty. */
static bool set_value(char value[BACKUP_VALUE_BYTES_MAX], const char *text) {
    (void)snprintf(value, BACKUP_VALUE_BYTES_MAX, "%s", text ? text : "");
    return *trim(value) != '\0';
}

static bool read_variable(const char *name, char ret_value[BACKUP_VALUE_BYTES_MAX]) {
    return set_value(ret_value, getenv(name));
}

static bool consists_of(const char *text, const char *characters) {
    return text[strspn(text, characters)] == '\0';
}

/* Visits each line of a file. Returns false, with errno set, if the file cannot be read. */
static bool each_line(const char *path, void (*visit)(void *context, char *line), void *context) {
    char line[BACKUP_VALUE_BYTES_MAX];
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    FILE *file = text_file_open(fd);
    while (fgets(line, sizeof line, file))
        visit(context, trim(line));
    bool is_read = !ferror(file);
    (void)fclose(file); /* both were only read */
    (void)close(fd);
    return is_read;
}

/* ---- Encryption keys ----------------------------------------------------------------------- */

struct key_list {
    struct backup_keys keys;
    bool is_invalid;
};

static void add_keys(void *context, char *line) {
    struct key_list *list = context;
    struct backup_keys *keys = &list->keys;
    line[strcspn(line, "#")] = '\0';
    while (line && !list->is_invalid) {
        struct bytes text = bytes_of_text(strsep(&line, PADDING ","));
        list->is_invalid = text.len > 0 && (keys->count == BACKUP_KEYS_MAX ||
                                            !shared_key_parse(text, keys->keys[keys->count++]));
    }
}

enum status backup__read_keys(const struct backup_location *location, struct backup_keys *ret_keys,
                              struct failure *failure) {
    char given[BACKUP_VALUE_BYTES_MAX];
    struct key_list list = {0};
    bool has_keys = set_value(given, location->keys);
    bool has_file = location->key_file && *location->key_file;
    if (has_keys && has_file)
        return FAILURE(failure, STATUS_INVALID, "set either BACKUP_KEY or BACKUP_KEY_FILE");
    add_keys(&list, given);
    if (has_file && !each_line(location->key_file, add_keys, &list))
        return FAILURE(failure, STATUS_INVALID, "cannot read BACKUP_KEY_FILE: %s", strerror(errno));
    if (list.is_invalid || (list.keys.count == 0 && (has_keys || has_file)))
        return FAILURE(failure, STATUS_INVALID,
                       "%s must hold 1 to 8 keys of 32 bytes, in hexadecimal or base64",
                       has_file ? "BACKUP_KEY_FILE" : "BACKUP_KEY");
    *ret_keys = list.keys;
    return STATUS_OK;
}

/* ---- The bucket ---------------------------------------------------------------------------- */

static void drop_final_slashes(char *text) {
    for (size_t len = strlen(text); len > 0 && text[len - 1] == '/'; len--)
        text[len - 1] = '\0';
}

/* Self-hosted servers seldom have a DNS name per bucket. A dot in a bucket name breaks TLS. */
static bool is_path_style(const char *host, const char *bucket) {
    char choice[BACKUP_VALUE_BYTES_MAX];
    if (read_variable("AWS_S3_FORCE_PATH_STYLE", choice))
        return strcasecmp(choice, "false") != 0 && strcmp(choice, "0") != 0;
    return strchr(bucket, '.') || !(strstr(host, ".amazonaws.com") || strstr(host, ".tigris.dev") ||
                                    strstr(host, ".storage.dev"));
}

static const char *domain_of(const char *region) {
    return strncmp(region, "cn-", strlen("cn-")) == 0 ? "amazonaws.com.cn" : "amazonaws.com";
}

static enum status find_url(const char *name, struct backup_bucket *bucket,
                            struct failure *failure) {
    char endpoint[BACKUP_VALUE_BYTES_MAX];
    if (!read_variable("AWS_ENDPOINT_URL_S3", endpoint) &&
        !read_variable("AWS_ENDPOINT_URL", endpoint))
        (void)snprintf(endpoint, sizeof endpoint, "https://s3.%.64s.%s", bucket->region,
                       domain_of(bucket->region));
    drop_final_slashes(endpoint);
    const char *scheme = strncmp(endpoint, "http:", strlen("http:")) == 0 ? "http://" : "https://";
    if (strncmp(endpoint, scheme, strlen(scheme)) != 0 || !consists_of(endpoint, UNRESERVED ":/[]"))
        return FAILURE(failure, STATUS_INVALID,
                       "AWS_ENDPOINT_URL must be https://host[:port] or http://host[:port]");
    const char *host = endpoint + strlen(scheme);
    if (is_path_style(host, name))
        (void)snprintf(bucket->url, sizeof bucket->url, "%s/%s", endpoint, name);
    else
        (void)snprintf(bucket->url, sizeof bucket->url, "%s%s.%s", scheme, name, host);
    return STATUS_OK;
}

enum status backup__read_bucket(const char *path, struct backup_bucket *ret_bucket,
                                struct failure *failure) {
    char name[BACKUP_URL_BYTES_MAX];
    char *prefix = name;
    (void)snprintf(name, sizeof name, "%s", path);
    drop_final_slashes(name);
    if (!*name || *name == '/' || !consists_of(name, UNRESERVED "/") || strstr(name, "//") ||
        strstr(name, "/."))
        return FAILURE(failure, STATUS_INVALID,
                       "the URL must be s3://bucket/prefix, of A-Z a-z 0-9 - . _ and /; the "
                       "endpoint and the credentials come from the AWS_* variables");
    strsep(&prefix, "/");
    (void)snprintf(ret_bucket->prefix, sizeof ret_bucket->prefix, "%s%s", prefix ? prefix : "",
                   prefix ? "/" : "");
    if (!read_variable("AWS_REGION", ret_bucket->region) &&
        !read_variable("AWS_DEFAULT_REGION", ret_bucket->region))
        set_value(ret_bucket->region, "us-east-1");
    if (!consists_of(ret_bucket->region, UNRESERVED))
        return FAILURE(failure, STATUS_INVALID, "AWS_REGION must be a name such as us-east-1");
    if (!read_variable("AWS_CA_BUNDLE", ret_bucket->ca_file))
        set_value(ret_bucket->ca_file, pem_system_bundle());
    return find_url(name, ret_bucket, failure);
}

enum status backup__read_sse(const struct backup_location *location, struct backup_bucket *bucket,
                             struct failure *failure) {
    bool has_key = set_value(bucket->kms_key_id, location->kms_key_id);
    if (!set_value(bucket->sse, location->sse) && has_key)
        set_value(bucket->sse, "aws:kms");
    bool is_kms = strcmp(bucket->sse, "aws:kms") == 0 || strcmp(bucket->sse, "aws:kms:dsse") == 0;
    if (!is_kms && *bucket->sse && (has_key || strcmp(bucket->sse, "AES256") != 0))
        return FAILURE(
            failure, STATUS_INVALID,
            "BACKUP_S3_SSE must be aws:kms or aws:kms:dsse, or AES256 without a KMS key");
    if (!consists_of(bucket->kms_key_id, UNRESERVED ":/"))
        return FAILURE(failure, STATUS_INVALID,
                       "BACKUP_S3_KMS_KEY_ID must be a key ID, an ARN or an alias");
    return STATUS_OK;
}

/* ---- Credentials --------------------------------------------------------------------------- */

struct profile {
    char name[BACKUP_VALUE_BYTES_MAX];
    bool is_current; /* the parser is in this profile's section */
    struct backup_credentials *credentials;
};

static void read_profile_line(void *context, char *line) {
    struct profile *profile = context;
    for (char *at = line; *at; at++)
        if (strchr(" \t", at[0]) && (at[1] == '#' || at[1] == ';')) /* a comment */
            at[1] = '\0';
    char *name = trim(strsep(&line, "=]"));
    if (*name == '[')
        profile->is_current = strcmp(trim(name + 1), profile->name) == 0;
    if (!profile->is_current)
        return;
    if (strcasecmp(name, "aws_access_key_id") == 0)
        set_value(profile->credentials->key_id, line);
    if (strcasecmp(name, "aws_secret_access_key") == 0)
        set_value(profile->credentials->secret, line);
    if (strcasecmp(name, "aws_session_token") == 0)
        set_value(profile->credentials->token, line);
}

static void read_profile(struct backup_credentials *credentials) {
    struct profile profile = {.credentials = credentials};
    char path[BACKUP_VALUE_BYTES_MAX], home[PATH_MAX];
    if (!read_variable("AWS_PROFILE", profile.name))
        set_value(profile.name, "default");
    if (!read_variable("AWS_SHARED_CREDENTIALS_FILE", path))
        (void)snprintf(path, sizeof path, "%s/.aws/credentials", home_directory(home));
    (void)each_line(path, read_profile_line, &profile); /* on failure, no credentials */
}

static void read_token_line(void *token, char *line) {
    if (*line)
        set_value(token, line);
}

/* Kubernetes replaces these files, so they are read for each use. */
static enum status read_token(const char *variable, const char *path, struct backup_issuer *issuer,
                              struct failure *failure) {
    *issuer->token = '\0';
    if (!each_line(path, read_token_line, issuer->token))
        return FAILURE(failure, STATUS_INVALID, "cannot read %s: %s", variable, strerror(errno));
    return *issuer->token ? STATUS_OK : FAILURE(failure, STATUS_INVALID, "%s is empty", variable);
}

static enum status read_web_identity(const char *path, const char *region,
                                     struct backup_issuer *issuer, struct failure *failure) {
    issuer->name = "STS (AWS_WEB_IDENTITY_TOKEN_FILE)";
    if (!read_variable("AWS_ROLE_ARN", issuer->role))
        return FAILURE(failure, STATUS_INVALID, "AWS_WEB_IDENTITY_TOKEN_FILE needs AWS_ROLE_ARN");
    if (!read_variable("AWS_ROLE_SESSION_NAME", issuer->session_name))
        set_value(issuer->session_name, "phalanx");
    if (!read_variable("AWS_ENDPOINT_URL_STS", issuer->url) &&
        !read_variable("AWS_ENDPOINT_URL", issuer->url))
        (void)snprintf(issuer->url, sizeof issuer->url, "https://sts.%.64s.%s", region,
                       domain_of(region));
    if (strncmp(issuer->url, "http://", strlen("http://")) != 0 &&
        strncmp(issuer->url, "https://", strlen("https://")) != 0)
        return FAILURE(failure, STATUS_INVALID, "AWS_ENDPOINT_URL_STS must be https://host[:port]");
    return read_token("AWS_WEB_IDENTITY_TOKEN_FILE", path, issuer, failure);
}

/* As in the AWS SDKs, plain HTTP may go only to this machine, or to the agents of ECS and EKS. */
static bool is_container_url(const char *url) {
    static const char *const hosts[] = {"localhost", "[::1]", "169.254.170.2", "169.254.170.23",
                                        "[fd00:ec2::23]"};
    char host[NAME_BYTES_MAX];
    struct in_addr address;
    if (strncmp(url, "http://", strlen("http://")) != 0)
        return strncmp(url, "https://", strlen("https://")) == 0;
    url += strlen("http://");
    size_t len = *url == '[' ? strcspn(url, "]") + 1 : strcspn(url, ":/");
    (void)snprintf(host, sizeof host, "%.*s", (int)len, url);
    bool is_local = inet_pton(AF_INET, host, &address) == 1 && ntohl(address.s_addr) >> 24 == 127;
    for (size_t i = 0; i < sizeof hosts / sizeof *hosts; i++)
        is_local |= strcmp(host, hosts[i]) == 0;
    return is_local && strspn(url + len, ":0123456789") == strcspn(url + len, "/");
}

static enum status read_container(struct backup_issuer *issuer, struct failure *failure) {
    char path[BACKUP_VALUE_BYTES_MAX];
    if (read_variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", path))
        (void)snprintf(issuer->url, sizeof issuer->url, "http://169.254.170.2/%s",
                       path + (*path == '/'));
    else if (!read_variable("AWS_CONTAINER_CREDENTIALS_FULL_URI", issuer->url))
        return FAILURE(failure, STATUS_INVALID,
                       "no S3 credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or a "
                       "readable AWS_SHARED_CREDENTIALS_FILE that has AWS_PROFILE");
    issuer->name = "the container's endpoint (AWS_CONTAINER_CREDENTIALS_*_URI)";
    if (!is_container_url(issuer->url))
        return FAILURE(failure, STATUS_INVALID,
                       "AWS_CONTAINER_CREDENTIALS_FULL_URI must use HTTPS, loopback, or the "
                       "address of the ECS or EKS agent");
    if (read_variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", path))
        return read_token("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", path, issuer, failure);
    read_variable("AWS_CONTAINER_AUTHORIZATION_TOKEN", issuer->token);
    issuer->token[strcspn(issuer->token, "\r\n")] = '\0';
    return STATUS_OK;
}

enum status backup__read_credentials(const char *region, struct backup_credentials *ret_credentials,
                                     struct backup_issuer *ret_issuer, struct failure *failure) {
    char path[BACKUP_VALUE_BYTES_MAX];
    *ret_credentials = (struct backup_credentials){0};
    *ret_issuer = (struct backup_issuer){0};
    if (read_variable("AWS_ACCESS_KEY_ID", ret_credentials->key_id)) {
        read_variable("AWS_SESSION_TOKEN", ret_credentials->token);
        return read_variable("AWS_SECRET_ACCESS_KEY", ret_credentials->secret)
                   ? STATUS_OK
                   : FAILURE(failure, STATUS_INVALID,
                             "no S3 credentials: AWS_ACCESS_KEY_ID needs AWS_SECRET_ACCESS_KEY");
    }
    /* Unlike in the AWS SDKs, the credentials file takes precedence over a web identity. An
     * operator has chosen the file, but EKS injects a token by itself. */
    read_profile(ret_credentials);
    if (*ret_credentials->key_id && *ret_credentials->secret)
        return STATUS_OK;
    return read_variable("AWS_WEB_IDENTITY_TOKEN_FILE", path)
               ? read_web_identity(path, region, ret_issuer, failure)
               : read_container(ret_issuer, failure);
}
