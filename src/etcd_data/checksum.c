/* The SHA-256 of a snapshot. OpenSSL uses the CPU's instructions for it; base/sha256.h would take
 * longer than the rest of a conversion. */
#include "base/sha256.h"
#include "etcd_data/database.h"

#include <openssl/evp.h>

enum status etcd_database_verify(const struct etcd_database *database, kv_sink *progress,
                                 void *context, struct failure *failure) {
    struct bytes file = database->bolt.bytes;
    uint8_t digest[SHA256_BYTES];
    enum status status = STATUS_OK;
    if (!database->checksum)
        return STATUS_OK;
    EVP_MD_CTX *hash = EVP_MD_CTX_new();
    CHECK(hash && EVP_DigestInit_ex(hash, EVP_sha256(), NULL) == 1);
    for (size_t at = 0; at < file.len && status == STATUS_OK; at += MIB) {
        struct bytes piece = bytes_of(file.data + at, least(MIB, file.len - at));
        CHECK(EVP_DigestUpdate(hash, piece.data, piece.len) == 1);
        status = progress(context, piece);
    }
    CHECK(EVP_DigestFinal_ex(hash, digest, NULL) == 1);
    EVP_MD_CTX_free(hash);
    if (status == STATUS_OK && memcmp(digest, database->checksum, sizeof digest) != 0)
        return FAILURE(failure, STATUS_CORRUPT,
                       "the file is corrupt: its SHA-256 checksum does not match");
    return status;
}
