#include "backup/format.h"

#include "base/wire.h"

#include <inttypes.h>
#include <sodium.h>
#include <stdio.h>
#include <zstd.h>

void backup__init_format(void) {
    CHECK(sodium_init() >= 0);
}

/* ---- Names --------------------------------------------------------------------------------- */

static const char *const kinds[] = {"base",  "part",  "log",    "pack",        "claim", "void",
                                    "clock", "facts", "source", "predecessor", "seal",  "failover"};

const char *backup__print_name(char name[BACKUP_NAME_BYTES], const struct backup_object *object) {
    (void)snprintf(name, BACKUP_NAME_BYTES,
                   "%016" PRIx64 "/%s-%012" PRIu64 "-%012" PRIu64 "-%" PRId64 "-%" PRIu64
                   "-%016" PRIx64,
                   object->cluster_id, kinds[object->kind], object->first, object->end.index,
                   object->end.revision, object->end.at_ms, object->id);
    return name;
}

/* The number after the next dash. */
static uint64_t take_number(const char **text, int base) {
    const char *dash = strchr(*text, '-');
    if (!dash)
        return 0;
    *text = dash + 1;
    return strtoull(*text, NULL, base);
}

/* A name is valid only if printing the parsed object gives the same name. */
bool backup__parse_name(const char *name, struct backup_object *ret_object) {
    struct backup_object object = {.cluster_id = strtoull(name, NULL, 16)};
    char printed[BACKUP_NAME_BYTES];
    const char *rest = name;
    object.first = take_number(&rest, 10) & INT64_MAX;
    object.end.index = take_number(&rest, 10) & INT64_MAX;
    object.end.revision = (int64_t)(take_number(&rest, 10) & INT64_MAX);
    object.end.at_ms = take_number(&rest, 10);
    object.id = take_number(&rest, 16);
    for (unsigned kind = 0; kind < sizeof kinds / sizeof *kinds; kind++)
        if (strstr(name, kinds[kind]))
            object.kind = kind;
    if (object.cluster_id == 0 || strcmp(backup__print_name(printed, &object), name) != 0)
        return false;
    *ret_object = object;
    return true;
}

uint64_t backup__new_id(uint32_t writer) {
    return (uint64_t)writer << 32 | randombytes_random();
}

/* ---- The envelope -------------------------------------------------------------------------- */

#define MAGIC "PHLXBACK"
#define VERSION 1
#define KEY_ID_BYTES ((size_t)16)
#define NONCE_BYTES crypto_aead_xchacha20poly1305_ietf_NPUBBYTES
#define TAG_BYTES crypto_aead_xchacha20poly1305_ietf_ABYTES
#define ENVELOPE_BYTES_MAX ((size_t)256)

/* The key ID lets a reader tell a wrong key from corruption. */
static void identify_key(const uint8_t *key, uint8_t ret_id[KEY_ID_BYTES]) {
    CHECK(crypto_generichash(ret_id, KEY_ID_BYTES, (const uint8_t *)MAGIC, strlen(MAGIC), key,
                             SHARED_KEY_BYTES) == 0);
}

uint64_t backup__key_id(const uint8_t key[SHARED_KEY_BYTES]) {
    uint8_t id[KEY_ID_BYTES];
    identify_key(key, id);
    struct wire_reader r = wire_reader_of(bytes_of(id, sizeof id));
    return wire_get_u64(&r);
}

/* Returns the length; 0: no memory. */
static size_t compress(struct bytes content, uint8_t *to, size_t capacity) {
    ZSTD_CCtx *zstd = ZSTD_createCCtx();
    if (!zstd)
        return 0;
    CHECK(!ZSTD_isError(ZSTD_CCtx_setParameter(zstd, ZSTD_c_compressionLevel, 1)));
    CHECK(!ZSTD_isError(ZSTD_CCtx_setParameter(zstd, ZSTD_c_checksumFlag, 1)));
    size_t len = ZSTD_compress2(zstd, to, capacity, content.data, content.len);
    ZSTD_freeCCtx(zstd);
    return ZSTD_isError(len) ? 0 : len;
}

bool backup__seal(const struct backup_keys *keys, const char *name, struct bytes content,
                  struct backup_buffer *ret_sealed) {
    uint8_t key_id[KEY_ID_BYTES];
    uint8_t nonce[NONCE_BYTES];
    bool is_encrypted = keys->count > 0;
    size_t bound = ZSTD_compressBound(content.len);
    ret_sealed->len = 0;
    if (!backup__reserve(ret_sealed, ENVELOPE_BYTES_MAX + bound))
        return false;
    struct wire_writer w = wire_writer_of(ret_sealed->data, ENVELOPE_BYTES_MAX - TAG_BYTES);
    wire_put(&w, MAGIC, strlen(MAGIC));
    wire_put_u32(&w, VERSION);
    wire_put_text(&w, name);
    wire_put_u8(&w, is_encrypted);
    if (is_encrypted) {
        identify_key(keys->keys[0], key_id);
        randombytes_buf(nonce, sizeof nonce);
        wire_put(&w, key_id, sizeof key_id);
        wire_put(&w, nonce, sizeof nonce);
    }
    uint8_t *body = w.data + w.len + sizeof(uint32_t);
    size_t len = compress(content, body, bound);
    wire_put_u32(&w, (uint32_t)len);
    CHECK(!w.has_failed);
    if (is_encrypted)
        CHECK(crypto_aead_xchacha20poly1305_ietf_encrypt(body, NULL, body, len, w.data, w.len, NULL,
                                                         nonce, keys->keys[0]) == 0);
    ret_sealed->len = w.len + len + (is_encrypted ? TAG_BYTES : 0);
    return len > 0;
}

struct envelope {
    struct bytes key_id; /* empty: not encrypted */
    struct bytes nonce;
    size_t head_bytes;
    struct bytes body;
};

static const char *parse_envelope(struct bytes sealed, const char *name, struct envelope *e) {
    struct wire_reader r = wire_reader_of(sealed);
    if (!bytes_equal(wire_get(&r, strlen(MAGIC)), bytes_of_text(MAGIC)) && !r.has_failed)
        return "is corrupt: it is not a backup object";
    if (wire_get_u32(&r) != VERSION && !r.has_failed)
        return "has an unknown format version: use a newer release";
    struct bytes own_name = wire_get(&r, wire_get_u8(&r));
    uint8_t cipher = wire_get_u8(&r);
    e->key_id = wire_get(&r, cipher ? KEY_ID_BYTES : 0);
    e->nonce = wire_get(&r, cipher ? NONCE_BYTES : 0);
    size_t len = wire_get_u32(&r);
    e->head_bytes = sealed.len - r.len;
    e->body = wire_get(&r, len);
    wire_get(&r, cipher ? TAG_BYTES : 0);
    if (r.has_failed)
        return "is truncated";
    if (!bytes_equal(own_name, bytes_of_text(name)))
        return "was swapped or renamed: it holds another object";
    return r.len > 0 || cipher > 1 ? "is corrupt: its header is invalid" : NULL;
}

static const char *decrypt(const struct backup_keys *keys, const struct envelope *e,
                           uint8_t *sealed, enum backup_protection *ret_protection) {
    uint8_t *body = sealed + e->head_bytes;
    for (size_t i = 0; i < keys->count; i++) {
        uint8_t id[KEY_ID_BYTES];
        identify_key(keys->keys[i], id);
        if (!bytes_equal(e->key_id, bytes_of(id, sizeof id)))
            continue;
        *ret_protection = i == 0 ? BACKUP_FIRST_KEY : BACKUP_OLDER_KEY;
        int result =
            crypto_aead_xchacha20poly1305_ietf_decrypt(body, NULL, NULL, body,
                                                       e->body.len + TAG_BYTES, sealed,
                                                       e->head_bytes, e->nonce.data, keys->keys[i]);
        return result == 0 ? NULL : "is corrupt: authentication failed";
    }
    *ret_protection = BACKUP_UNKNOWN_KEY;
    return keys->count > 0 ? "cannot be decrypted: wrong key in BACKUP_KEY or BACKUP_KEY_FILE"
                           : "is encrypted: set BACKUP_KEY or BACKUP_KEY_FILE";
}

static const char *decompress(struct bytes body, struct backup_buffer *ret_content) {
    unsigned long long len = ZSTD_getFrameContentSize(body.data, body.len);
    ret_content->len = 0;
    if (len > BACKUP_OBJECT_BYTES_MAX)
        return "is corrupt: its size is invalid";
    if (!backup__reserve(ret_content, len))
        return "does not fit in memory";
    if (ZSTD_decompress(ret_content->data, len, body.data, body.len) != len)
        return "is corrupt: checksum mismatch";
    ret_content->len = len;
    return NULL;
}

const char *backup__unseal(const struct backup_keys *keys, const char *name,
                           struct backup_buffer *sealed, struct backup_buffer *ret_content,
                           enum backup_protection *ret_protection) {
    struct envelope e = {0};
    const char *problem = parse_envelope(backup__bytes(sealed), name, &e);
    *ret_protection = BACKUP_PLAINTEXT;
    if (!problem && e.key_id.len > 0)
        problem = decrypt(keys, &e, sealed->data, ret_protection);
    return problem ? problem : decompress(e.body, ret_content);
}

/* ---- Segments ------------------------------------------------------------------------------ */

#define MARK 0 /* in place of an entry's type */
#define LATE_MARK 255
#define RECORD_HEAD_BYTES_MAX (1 + 5 * WIRE_VARINT_BYTES_MAX)

bool backup__put_mark(struct backup_buffer *segment, const struct backup_mark *mark) {
    uint8_t head[RECORD_HEAD_BYTES_MAX];
    struct wire_writer w = wire_writer_of(head, sizeof head);
    wire_put_u8(&w, mark->late_ms > 0 ? LATE_MARK : MARK);
    wire_put_varint(&w, mark->point.index);
    wire_put_varint(&w, (uint64_t)mark->point.revision);
    wire_put_varint(&w, mark->point.at_ms);
    wire_put_u64(&w, mark->hash);
    if (mark->late_ms > 0)
        wire_put_varint(&w, mark->late_ms);
    return backup__append(segment, bytes_of(head, w.len));
}

bool backup__put_entry(struct backup_buffer *segment, const struct raft_entry *entry) {
    uint8_t head[RECORD_HEAD_BYTES_MAX];
    struct wire_writer w = wire_writer_of(head, sizeof head);
    wire_put_u8(&w, (uint8_t)entry->type);
    wire_put_varint(&w, entry->index);
    wire_put_varint(&w, entry->term);
    wire_put_varint(&w, entry->payload.len);
    return backup__append(segment, bytes_of(head, w.len)) &&
           backup__append(segment, entry->payload);
}

bool backup__next_entry(struct backup_cursor *cursor) {
    struct wire_reader r = wire_reader_of(cursor->rest);
    struct backup_cursor next = *cursor;
    uint8_t type = wire_get_u8(&r);
    if (type == MARK || type == LATE_MARK) {
        next.mark.point.index = wire_get_varint(&r);
        next.mark.point.revision = (int64_t)wire_get_varint(&r);
        next.mark.point.at_ms = wire_get_varint(&r);
        next.mark.hash = wire_get_u64(&r);
        next.mark.late_ms = type == LATE_MARK ? wire_get_varint(&r) : 0;
        type = wire_get_u8(&r);
    }
    next.entry.index = wire_get_varint(&r);
    next.entry.term = wire_get_varint(&r);
    next.entry.payload = wire_get_bytes(&r);
    if (r.has_failed || type == MARK || type > RAFT_ENTRY_CONFIGURATION ||
        next.entry.index > next.mark.point.index || next.entry.payload.len > ENTRY_BYTES_MAX)
        return false;
    next.entry.type = type;
    next.rest = bytes_of(r.data, r.len);
    *cursor = next;
    return true;
}
