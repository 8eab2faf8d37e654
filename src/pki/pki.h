/* Issues certificates in memory, and derives the keys of a cluster from its one secret,
 * CLUSTER_KEY. Nothing is stored, and all functions may be called on any thread. */
#ifndef PHALANX_PKI_H
#define PHALANX_PKI_H

#include "gossip/gossip.h"

/* ---- Certificates (certificate.c) ------------------------------------------------------------ */

#define PKI_SEED_BYTES ((size_t)48)
#define PKI_HOSTS_BYTES_MAX ((size_t)4096)
#define PKI_COMMON_NAME_LEN_MAX ((size_t)64) /* RFC 5280: ub-common-name */
#define PKI_NEVER ((uint64_t)253402300799)   /* RFC 5280, 4.1.2.5: no expiration date */

/* A serial number: the byte 1, the time of issue in milliseconds since 1970 as 8 bytes, and random
 * bytes. Those before 2.4 are shorter, and all random. */
#define PKI_SERIAL_BYTES ((size_t)19)

/* A CA with a P-256 key. The same seed gives the same key and subject everywhere. Its certificates
 * differ in their serial numbers and signatures, and are interchangeable. */
struct pki_ca {
    const char *name; /* the common name is `name` followed by the key's fingerprint */
    uint8_t seed[PKI_SEED_BYTES];
};

#define PKI_FINGERPRINT_BYTES (sizeof "0123456789ab")
void pki_ca_fingerprint(const struct pki_ca *ca, char ret_text[static PKI_FINGERPRINT_BYTES]);

/* The organizational unit in the subject of a temporary certificate. */
#define PKI_TEMPORARY_UNIT "temporary"

struct pki_request {
    const char *common_name; /* UTF-8; NULL: none */
    /* DNS names and IP addresses with commas, shorter than PKI_HOSTS_BYTES_MAX. Other items and
     * repetitions are left out. NULL: the certificate is valid only for clients. */
    const char *hosts;
    uint64_t expires_at_s; /* Unix time; validity starts in 1970, as a verifier's clock may lag */
    bool is_temporary;     /* see struct node_certificate */
};

/* PEM texts. */
struct pki_identity {
    char certificate[4 * PKI_HOSTS_BYTES_MAX];
    char key[512];
    char ca[GOSSIP_KEYS_MAX * KIB];
};

/* Makes a new key and its certificate. The first of 1 to GOSSIP_KEYS_MAX CAs signs it, and `ca`
 * lists them all.
 *
 * STATUS_INVALID  the common name is empty, too long or not UTF-8. */
enum status pki_issue(const struct pki_ca *cas, size_t ca_count, const struct pki_request *request,
                      struct pki_identity *ret_identity);

/* A certificate for `hosts` from a random CA, whose key is discarded. It never expires. */
void pki_issue_untrusted(const char *hosts, struct pki_identity *ret_identity);

/* Whether `pem` begins with a certificate whose issuer is a pki_ca of this name. Verifies
 * nothing. */
bool pki_names_issuer(const char *pem, const char *ca_name);

/* ---- CLUSTER_KEY (cluster_key.c) ------------------------------------------------------------- */

/* Every node's certificate has this DNS name, and no client's has. */
#define CLUSTER_KEY_NODE_NAME "phalanx.internal"

/* The CA is named after the setting, so an error that shows the issuer also names the setting. */
#define CLUSTER_KEY_CA_NAME "CLUSTER_KEY"

/* The first key signs, and all are trusted. The position of `none` applies to TLS as to gossip. */
struct cluster_key {
    struct gossip_keys ring;
};

/* A new random key in hexadecimal. */
#define CLUSTER_KEY_TEXT_BYTES (2 * GOSSIP_KEY_BYTES + 1)
void cluster_key_generate(char ret_text[static CLUSTER_KEY_TEXT_BYTES]);

/* STATUS_INVALID: `text` is malformed or has no key. */
enum status cluster_key_parse(const char *text, struct cluster_key *ret_key);

/* The fingerprints of the keys' CAs, with commas. `none` is left out. */
#define CLUSTER_KEY_FINGERPRINTS_BYTES (GOSSIP_KEYS_MAX * PKI_FINGERPRINT_BYTES)
void cluster_key_fingerprints(const struct cluster_key *key,
                              char ret_text[static CLUSTER_KEY_FINGERPRINTS_BYTES]);

struct gossip_keys cluster_key_gossip_keys(const struct cluster_key *key);

/* Issues a node's certificate. It never expires, as a holder of the key could sign another, and has
 * no common name, which would be a user. `hosts` must include CLUSTER_KEY_NODE_NAME. */
void cluster_key_issue_node(const struct cluster_key *key, const char *hosts,
                            struct pki_identity *ret_identity);

/* STATUS_INVALID: as pki_issue(), or `user` is CLUSTER_KEY_NODE_NAME. */
enum status cluster_key_issue_client(const struct cluster_key *key, const char *user,
                                     uint64_t expires_at_s, struct pki_identity *ret_identity);

/* The same for a request, which has a common name and no hosts. */
enum status cluster_key_issue_requested(const struct cluster_key *key,
                                        const struct pki_request *request,
                                        struct pki_identity *ret_identity);

#endif
