#include "backup/sigv4.h"

#include "base/check.h"
#include "base/date.h"
#include "base/text.h"

#include <openssl/hmac.h>
#include <openssl/sha.h>
#include <sodium.h>
#include <stdio.h>

#define ALGORITHM "AWS4-HMAC-SHA256"
#define HEX_BYTES (2 * SHA256_DIGEST_LENGTH + 1)
#define NAMES_BYTES 256
#define SCOPE_BYTES 128

static void add_header(struct backup_request *request, const char *name, const char *value) {
    CHECK(request->header_count < BACKUP_HEADERS_MAX);
    request->headers[request->header_count++] = (struct backup_header){name, value};
}

static int compare_headers(const void *a, const void *b) {
    return strcmp(((const struct backup_header *)a)->name, ((const struct backup_header *)b)->name);
}

static void hash(struct bytes bytes, char ret_hex[HEX_BYTES]) {
    uint8_t digest[SHA256_DIGEST_LENGTH];
    sodium_bin2hex(ret_hex, HEX_BYTES, SHA256(bytes.data, bytes.len, digest), sizeof digest);
}

/* Buckets with Object Lock require a checksum, and this is the one that all providers know. */
static void add_md5(struct backup_request *request, struct backup_signature *s) {
    uint8_t digest[EVP_MAX_MD_SIZE];
    unsigned len;
    if (!EVP_Digest(request->body.data, request->body.len, digest, &len, EVP_md5(), NULL))
        return; /* OpenSSL in FIPS mode */
    add_header(request, "content-md5",
               sodium_bin2base64(s->md5, sizeof s->md5, digest, len,
                                 sodium_base64_VARIANT_ORIGINAL));
}

static void hash_request(const struct backup_request *request, const char *path, const char *names,
                         const char *body_hash, char ret_hex[HEX_BYTES]) {
    char *text = NULL;
    size_t len = 0;
    FILE *out = open_memstream(&text, &len);
    CHECK(out != NULL);
    int path_len = (int)strcspn(path, "?");
    (void)fprintf(out, "%s\n%.*s\n%s\n", request->method, path_len, path,
                  path + path_len + (path[path_len] == '?'));
    for (size_t i = 0; i < request->header_count; i++)
        (void)fprintf(out, "%s:%s\n", request->headers[i].name, request->headers[i].value);
    (void)fprintf(out, "\n%s\n%s", names, body_hash);
    CHECK(fclose(out) == 0);
    hash(bytes_of(text, len), ret_hex);
    free(text);
}

/* Chains HMACs over each part of the scope and then the text. Each result is the next key. */
static void sign(const char *secret, const char *scope, const char *text, char ret_hex[HEX_BYTES]) {
    char key[BACKUP_VALUE_BYTES_MAX + sizeof "AWS4"];
    int key_len = snprintf(key, sizeof key, "AWS4%s", secret);
    for (bool is_last = false; !is_last;) {
        uint8_t mac[SHA256_DIGEST_LENGTH];
        is_last = !*scope;
        size_t len = is_last ? strlen(text) : strcspn(scope, "/");
        CHECK(HMAC(EVP_sha256(), key, key_len, (const uint8_t *)(is_last ? text : scope), len, mac,
                   NULL));
        memcpy(key, mac, sizeof mac);
        key_len = sizeof mac;
        scope += is_last ? 0 : len + (scope[len] == '/');
    }
    sodium_bin2hex(ret_hex, HEX_BYTES, (const uint8_t *)key, SHA256_DIGEST_LENGTH);
}

void backup__sign(struct backup_request *request, const struct backup_credentials *credentials,
                  const char *region, uint64_t now_ms, struct backup_signature *ret_signature) {
    struct backup_signature *s = ret_signature;
    const char *host = strstr(request->url, "://") + strlen("://");
    const char *path = host + strcspn(host, "/");
    date_print_basic(s->date, now_ms);
    (void)snprintf(s->host, sizeof s->host, "%.*s", (int)(path - host), host);
    hash(request->body, s->sha256);
    add_header(request, "host", s->host);
    add_header(request, "x-amz-content-sha256", s->sha256);
    add_header(request, "x-amz-date", s->date);
    if (request->body.len > 0)
        add_md5(request, s);
    if (*credentials->token)
        add_header(request, "x-amz-security-token", credentials->token);
    qsort(request->headers, request->header_count, sizeof *request->headers, compare_headers);

    char names[NAMES_BYTES] = "";
    struct text_writer w = text_writer_of(names, sizeof names - 1);
    for (size_t i = 0; i < request->header_count; i++) {
        text_put(&w, i > 0 ? ";" : "");
        text_put(&w, request->headers[i].name);
    }
    char scope[SCOPE_BYTES];
    char text[2 * SCOPE_BYTES];
    char hex[HEX_BYTES];
    (void)snprintf(scope, sizeof scope, "%.8s/%.64s/s3/aws4_request", s->date, region);
    hash_request(request, path, names, s->sha256, hex);
    (void)snprintf(text, sizeof text, ALGORITHM "\n%s\n%s\n%s", s->date, scope, hex);
    sign(credentials->secret, scope, text, hex);
    (void)snprintf(s->authorization, sizeof s->authorization,
                   ALGORITHM " Credential=%s/%s, SignedHeaders=%s, Signature=%s",
                   credentials->key_id, scope, names, hex);
    add_header(request, "Authorization", s->authorization);
}
