#include "server/keyring.h"

#include "auth/auth.h"
#include "os/key_file.h"
#include "os/logger.h"
#include "store/protections.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

_Static_assert(sizeof((struct node_keys){0}).fingerprints == CLUSTER_KEY_FINGERPRINTS_BYTES,
               "all keys are shown");

/* ---- Derived keys and certificates ----------------------------------------------------------- */

static void forget(struct pki_identity *issued) {
    if (issued != NULL)
        explicit_bzero(issued, sizeof *issued);
    free(issued);
}

/* The caller frees the certificate that was issued before. */
static void derive(struct keyring *k) {
    struct node_keys shown = k->shown;
    struct gossip_keys gossip;
    struct cluster_key key = {0};
    CHECK(gossip_keys_parse_with_none(k->gossip_file.in_use, &gossip) == STATUS_OK);
    if (settings_has_cluster_key(k->settings)) {
        CHECK(cluster_key_parse(k->cluster_file.in_use, &key) == STATUS_OK);
        k->issued = malloc(sizeof *k->issued);
        CHECK(k->issued != NULL);
        cluster_key_issue_node(&key, k->hosts, k->issued);
        cluster_key_fingerprints(&key, shown.fingerprints);
    }
    shown.count = key.ring.count > gossip.count ? key.ring.count : gossip.count;
    CHECK(pthread_mutex_lock(&k->gossip.mutex) == 0);
    k->gossip.keys = gossip.count > 0 ? gossip : cluster_key_gossip_keys(&key);
    k->shown = shown;
    CHECK(pthread_mutex_unlock(&k->gossip.mutex) == 0);
}

struct keyring *keyring_new(const struct settings *settings, const char *hosts) {
    struct keyring *k = calloc(1, sizeof *k);
    CHECK(k != NULL && pthread_mutex_init(&k->gossip.mutex, NULL) == 0);
    k->settings = settings;
    snprintf(k->hosts, sizeof k->hosts, "%s", hosts);
    memcpy(k->cluster_file.in_use, settings->cluster_keys, SETTINGS_KEYS_BYTES_MAX);
    memcpy(k->gossip_file.in_use, settings->gossip_keys, SETTINGS_KEYS_BYTES_MAX);
    derive(k);
    return k;
}

void keyring_free(struct keyring *k) {
    CHECK(pthread_mutex_destroy(&k->gossip.mutex) == 0);
    forget(k->issued);
    explicit_bzero(k, sizeof *k);
    free(k);
}

struct node_keys keyring_read(struct keyring *k) {
    CHECK(pthread_mutex_lock(&k->gossip.mutex) == 0);
    const struct node_keys shown = k->shown;
    CHECK(pthread_mutex_unlock(&k->gossip.mutex) == 0);
    return shown;
}

/* ---- Reloading ------------------------------------------------------------------------------- */

/* Why `text` cannot replace the keys, or NULL. Plaintext can be switched only by a restart. */
static const char *problem_of(const char *text, const char *in_use) {
    struct gossip_keys next, now;
    if (gossip_keys_parse_with_none(text, &next) != STATUS_OK || next.count == 0)
        return "must hold up to 8 keys of 32 bytes, a line each, in hexadecimal or base64";
    CHECK(gossip_keys_parse_with_none(in_use, &now) == STATUS_OK);
    bool keeps_none = next.accepts_plaintext == now.accepts_plaintext &&
                      next.sends_plaintext == now.sends_plaintext;
    return keeps_none ? NULL : "adds, moves or removes none, which needs a restart";
}

/* Returns true if the keys have changed. A file counts once two reads agree, because a partly
 * written one may lack a key. Pipes are read only at startup. */
static bool reload_file(const char *name, const char *path, struct keyring_file *file,
                        char *ret_problem) {
    char text[SETTINGS_KEYS_BYTES_MAX] = "";
    struct stat about;
    if (path[0] == '\0' ||
        (stat(path, &about) == 0 && !S_ISREG(about.st_mode) && !S_ISDIR(about.st_mode)))
        return false;
    const char *problem =
        key_file_read(path, text, sizeof text) ? problem_of(text, file->in_use) : strerror(errno);
    bool is_stable = strcmp(text, file->last_read) == 0;
    memcpy(file->last_read, text, sizeof text);
    if (problem != NULL && is_stable)
        snprintf(ret_problem, RPC_PROBLEM_BYTES_MAX, "%s: %s", name, problem);
    if (problem != NULL || !is_stable || strcmp(text, file->in_use) == 0)
        return false;
    memcpy(file->in_use, text, sizeof text);
    return true;
}

/* Steps 1 and 2 of a rotation list the same keys in opposite order. To tell the steps apart,
 * the data directory records the fingerprint of the key that was once listed alone. */
static void settle(struct keyring *k) {
    const char *fingerprints = k->shown.fingerprints, *data_dir = k->settings->data_dir;
    char settled[PKI_FINGERPRINT_BYTES] = "", name[sizeof "key_" + sizeof settled];
    size_t count = 0;
    for (size_t at = 0; at < strlen(fingerprints); at += sizeof settled) {
        snprintf(name, sizeof name, "key_%.12s", fingerprints + at);
        if (strchr(fingerprints, ',') ? store_protection_was_on(data_dir, name)
                                      : store_protection_set(data_dir, name, true))
            snprintf(settled, sizeof settled, "%.12s", count++ == 0 ? fingerprints + at : "");
    }
    CHECK(pthread_mutex_lock(&k->gossip.mutex) == 0);
    memcpy(k->shown.settled, settled, sizeof settled);
    CHECK(pthread_mutex_unlock(&k->gossip.mutex) == 0);
}

void keyring_reload(struct keyring *k, struct rpc_credentials *const *credentials, size_t count,
                    char ret_problem[static RPC_PROBLEM_BYTES_MAX]) {
    const struct settings *s = k->settings;
    bool is_new = reload_file("GOSSIP_KEY_FILE", s->gossip_key_file, &k->gossip_file, ret_problem);
    is_new |= reload_file("CLUSTER_KEY_FILE", s->cluster_key_file, &k->cluster_file, ret_problem);
    if (is_new) {
        struct pki_identity *old = k->issued;
        derive(k);
        for (size_t i = 0; i < count && k->issued != NULL; i++)
            if (credentials[i] != NULL)
                rpc_credentials_replace(credentials[i], k->issued->certificate, k->issued->key,
                                        k->issued->ca);
        forget(old);
        log_info("key files reloaded", log_text("cluster_keys", k->shown.fingerprints));
        auth_audit(&(struct auth_audit){.action = "ReloadKeys",
                                        .from = "",
                                        .via = "file",
                                        .subjects = {{"cluster_keys",
                                                      bytes_of_text(k->shown.fingerprints)}}});
    }
    if (is_new || k->shown.settled[0] == '\0')
        settle(k);
}
