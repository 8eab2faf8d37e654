#include "pki/pem.h"

#include "base/bounds.h"

#include <errno.h>
#include <openssl/x509.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define FILE_BYTES_MAX (64 * MIB)
#define PIPE_BYTES_MAX MIB

/* The length in base64 of the shortest private key (Ed25519). */
#define KEY_CHARACTERS_MIN 64
#define BASE64 "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/="

bool pem_is_text(const char *source) {
    return strstr(source, "-----BEGIN ") != NULL;
}

/* A key that has lost its first line, or that is still encoded as in a Kubernetes manifest. */
static bool may_be_key(const char *source) {
    return strchr(source, '\n') != NULL || strstr(source, "-----") != NULL ||
           (source[0] != '/' && strspn(source, BASE64) >= KEY_CHARACTERS_MIN);
}

const char *pem_shown(const char *source) {
    if (pem_is_text(source))
        return "(PEM text)";
    return may_be_key(source) && access(source, F_OK) != 0 ? "(hidden)" : source;
}

/* The release's own OpenSSL and libcurl do not know where a distribution keeps its bundle. */
const char *pem_system_bundle(void) {
    static const char *const paths[] = {"/etc/ssl/certs/ca-certificates.crt",
                                        "/etc/pki/tls/certs/ca-bundle.crt",
                                        "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem",
                                        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem"};
    const char *path = getenv(X509_get_default_cert_file_env());
    if (path != NULL && path[0] != '\0')
        return path;
    for (size_t i = 0; i < sizeof paths / sizeof paths[0]; i++)
        if (access(paths[i], R_OK) == 0)
            return paths[i];
    return X509_get_default_cert_file();
}

/* Environment files may also leave quotes around the text. */
static char *copy_text(const char *text, size_t *ret_len) {
    char *content = calloc(strlen(text) + 1, 1);
    size_t len = 0;
    if (content == NULL)
        return NULL;
    for (const char *c = strstr(text, "-----BEGIN "); *c != '\0'; c++) {
        if (c[0] == '\\' && c[1] == 'n') {
            content[len++] = '\n';
            c++;
        } else if (*c != '"' && *c != '\'') {
            content[len++] = *c;
        }
    }
    *ret_len = len;
    return content;
}

/* `path` may also be a pipe, whose size is not known. */
static char *read_file(const char *path, size_t *ret_len) {
    struct stat about;
    if (stat(path, &about) != 0)
        return NULL;
    size_t capacity = S_ISREG(about.st_mode) ? (size_t)about.st_size : PIPE_BYTES_MAX;
    if (S_ISDIR(about.st_mode) || capacity > FILE_BYTES_MAX) {
        errno = S_ISDIR(about.st_mode) ? EISDIR : EFBIG;
        return NULL;
    }
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return NULL;
    char *content = calloc(capacity + 1, 1);
    if (content != NULL)
        *ret_len = fread(content, 1, capacity, file);
    (void)fclose(file); /* it was only read */
    return content;
}

char *pem_read(const char *source, size_t *ret_len) {
    return pem_is_text(source) ? copy_text(source, ret_len) : read_file(source, ret_len);
}

void pem_free(char *content, size_t len) {
    if (content != NULL)
        explicit_bzero(content, len);
    free(content);
}
