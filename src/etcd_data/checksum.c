/* The SHA-256 of a snapshot. OpenSSL uses the CPU's instructions for it; base/sha256.h would take
 * longer than the rest of a snapshot or a conversion. */
#include "etcd_data/checksum.h"

#include "etcd_data/database.h"

#include <openssl/evp.h>

void etcd_checksum_init(struct etcd_checksum *checksum) {
    checksum->hash = EVP_MD_CTX_new();
    CHECK(checksum->hash && EVP_DigestInit_ex(checksum->hash, EVP_sha256(), NULL) == 1);
}

void etcd_checksum_add(struct etcd_checksum *checksum, struct bytes bytes) {
    CHECK(EVP_DigestUpdate(checksum->hash, bytes.data, bytes.len) == 1);
}

void etcd_checksum_finish(struct etcd_checksum *checksum, uint8_t ret_digest[static SHA256_BYTES]) {
    CHECK(EVP_DigestFinal_ex(checksum->hash, ret_digest, NULL) == 1);
    EVP_MD_CTX_free(checksum->hash);
}

enum status etcd_database_verify(const struct etcd_database *database, kv_sink *progress,
                                 void *context, struct failure *failure) {
    struct bytes file = database->bolt.bytes;
    uint8_t digest[SHA256_BYTES];
    enum status status = STATUS_OK;
    if (!database->checksum)
        return STATUS_OK;
    struct etcd_checksum checksum;
    etcd_checksum_init(&checksum);
    for (size_t at = 0; at < file.len && status == STATUS_OK; at += MIB) {
        struct bytes piece = bytes_of(file.data + at, least(MIB, file.len - at));
        etcd_checksum_add(&checksum, piece);
        status = progress(context, piece);
    }
    etcd_checksum_finish(&checksum, digest);
    if (status == STATUS_OK && memcmp(digest, database->checksum, sizeof digest) != 0)
        return FAILURE(failure, STATUS_CORRUPT,
                       "the file is corrupt: its SHA-256 checksum does not match");
    return status;
}
