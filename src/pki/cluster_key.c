/* The derivation is a protocol: nodes of all versions, and issued certificates, depend on it. */
#include "pki/pki.h"

#include <sodium.h>
#include <strings.h>

#define KDF_CONTEXT "phalanx1"

enum subkey { SUBKEY_GOSSIP = 1, SUBKEY_CA = 2 };

_Static_assert(crypto_kdf_KEYBYTES == GOSSIP_KEY_BYTES, "a cluster key is a master key");

static void derive(const uint8_t *key, enum subkey subkey, size_t len, uint8_t *ret_bytes) {
    CHECK(crypto_kdf_derive_from_key(ret_bytes, len, subkey, KDF_CONTEXT, key) == 0);
}

void cluster_key_generate(char ret_text[static CLUSTER_KEY_TEXT_BYTES]) {
    uint8_t key[GOSSIP_KEY_BYTES];
    CHECK(sodium_init() >= 0);
    crypto_kdf_keygen(key);
    sodium_bin2hex(ret_text, CLUSTER_KEY_TEXT_BYTES, key, sizeof key);
}

enum status cluster_key_parse(const char *text, struct cluster_key *ret_key) {
    return text[0] != '\0' ? gossip_keys_parse_with_none(text, &ret_key->ring) : STATUS_INVALID;
}

void cluster_key_fingerprints(const struct cluster_key *key,
                              char ret_text[static CLUSTER_KEY_FINGERPRINTS_BYTES]) {
    struct pki_ca ca = {.name = CLUSTER_KEY_CA_NAME};
    for (size_t i = 0; i < key->ring.count; i++, ret_text += PKI_FINGERPRINT_BYTES) {
        derive(key->ring.keys[i], SUBKEY_CA, PKI_SEED_BYTES, ca.seed);
        pki_ca_fingerprint(&ca, ret_text);
        ret_text[PKI_FINGERPRINT_BYTES - 1] = i + 1 < key->ring.count ? ',' : '\0';
    }
    sodium_memzero(&ca, sizeof ca);
}

struct gossip_keys cluster_key_gossip_keys(const struct cluster_key *key) {
    struct gossip_keys keys = key->ring;
    for (size_t i = 0; i < keys.count; i++)
        derive(key->ring.keys[i], SUBKEY_GOSSIP, GOSSIP_KEY_BYTES, keys.keys[i]);
    return keys;
}

static enum status issue(const struct cluster_key *key, const struct pki_request *request,
                         struct pki_identity *ret_identity) {
    struct pki_ca cas[GOSSIP_KEYS_MAX];
    for (size_t i = 0; i < key->ring.count; i++) {
        cas[i].name = CLUSTER_KEY_CA_NAME;
        derive(key->ring.keys[i], SUBKEY_CA, PKI_SEED_BYTES, cas[i].seed);
    }
    enum status status = pki_issue(cas, key->ring.count, request, ret_identity);
    sodium_memzero(cas, sizeof cas);
    return status;
}

void cluster_key_issue_node(const struct cluster_key *key, const char *hosts,
                            struct pki_identity *ret_identity) {
    const struct pki_request request = {.hosts = hosts, .expires_at_s = PKI_NEVER};
    CHECK(issue(key, &request, ret_identity) == STATUS_OK);
}

enum status cluster_key_issue_requested(const struct cluster_key *key,
                                        const struct pki_request *request,
                                        struct pki_identity *ret_identity) {
    const char *user = request->common_name;
    CHECK(user != NULL && request->hosts == NULL);
    /* Clients may match a server's name with a common name, also with a final dot or a wildcard. */
    if (strcasecmp(user, CLUSTER_KEY_NODE_NAME) == 0 ||
        strcasecmp(user, CLUSTER_KEY_NODE_NAME ".") == 0 || strncmp(user, "*.", 2) == 0)
        return STATUS_INVALID;
    return issue(key, request, ret_identity);
}

enum status cluster_key_issue_client(const struct cluster_key *key, const char *user,
                                     uint64_t expires_at_s, struct pki_identity *ret_identity) {
    const struct pki_request request = {.common_name = user, .expires_at_s = expires_at_s};
    return cluster_key_issue_requested(key, &request, ret_identity);
}
