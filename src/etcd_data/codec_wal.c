/* A file of the WAL is a sequence of frames, followed by preallocated zeros:
 *
 *     frame   u64 little-endian: 56 bits length of the record, and in the top byte 0x80 plus the
 *             bytes of padding, if there are any; the record; padding to a multiple of 8
 *     record  protobuf fields 1: type, 2: CRC32C over the data of all records so far, 3: data */
#include "etcd_data/codec.h"
#include "etcd_data/wal.h"
#include "kv/record.h"

#include <stdlib.h>

#define SECTOR_BYTES ((size_t)512)
#define LENGTH_BYTES sizeof(uint64_t)

enum record_type { METADATA = 1, ENTRY, HARD_STATE, CRC, SNAPSHOT };

/* ---- Records ------------------------------------------------------------------------------- */

bool etcd__is_v2(struct bytes data, upb_Arena *arena, bool *ret_is_client_key) {
    const etcd_storage_RequestV2 *v2 = ETCD__PARSE(etcd_storage_RequestV2, data, arena);
    if (!v2 || etcd_storage_RequestV2_method(v2).size == 0)
        return false;
    upb_StringView path = etcd_storage_RequestV2_path(v2);
    *ret_is_client_key = path.size > 3 && memcmp(path.data, "/1/", 3) == 0;
    return true;
}

static void drop_from(struct etcd_wal *wal, raft_index index) {
    while (wal->count > 0 && wal->entries[wal->count - 1].index >= index)
        wal->count--;
}

static enum status keep(struct etcd_wal *wal, const struct etcd_entry *entry) {
    if (wal->count == wal->capacity) {
        size_t capacity = 2 * wal->capacity + 64;
        struct etcd_entry *grown = reallocarray(wal->entries, capacity, sizeof *grown);
        if (!grown)
            return STATUS_NO_MEMORY;
        wal->entries = grown;
        wal->capacity = capacity;
    }
    wal->entries[wal->count++] = *entry;
    return STATUS_OK;
}

/* An entry replaces all earlier ones from its index on. */
static enum status take_entry(struct etcd_wal *wal, struct bytes data, upb_Arena *arena) {
    const etcd_storage_Entry *from = ETCD__PARSE(etcd_storage_Entry, data, arena);
    bool is_v2_key = false;
    if (!from)
        return STATUS_CORRUPT;
    /* upb may have copied the end of the input, and the data is the last field. */
    struct bytes parsed = etcd__bytes_of(etcd_storage_Entry_data(from));
    const struct etcd_entry entry = {.index = etcd_storage_Entry_index(from),
                                     .term = etcd_storage_Entry_term(from),
                                     .is_member_change = etcd_storage_Entry_type(from) != 0,
                                     .data =
                                         bytes_of(data.data + data.len - parsed.len, parsed.len)};
    if (entry.index == 0 || !bytes_equal(parsed, entry.data))
        return STATUS_CORRUPT;
    wal->last_index = entry.index;
    wal->last_term = entry.term;
    wal->has_requests |= !entry.is_member_change;
    wal->has_v2_keys |= etcd__is_v2(entry.data, arena, &is_v2_key) && is_v2_key;
    drop_from(wal, entry.index);
    return entry.index >= wal->first_wanted || entry.is_member_change ? keep(wal, &entry)
                                                                      : STATUS_OK;
}

/* A snapshot from the leader replaces a log that is shorter or contradicts it. */
static void commit_snapshot(struct etcd_wal *wal) {
    if (wal->next_snapshot.index > wal->commit_index ||
        wal->next_snapshot.index <= wal->snapshot.index)
        return;
    wal->snapshot = wal->next_snapshot;
    wal->snapshot_members = wal->next_members;
    if (wal->last_index > wal->snapshot.index)
        return;
    wal->last_index = wal->snapshot.index;
    wal->last_term = wal->snapshot.term;
}

static enum status take_snapshot(struct etcd_wal *wal, struct bytes data, upb_Arena *arena) {
    const etcd_storage_Snapshot *from = ETCD__PARSE(etcd_storage_Snapshot, data, arena);
    struct etcd_entry *snapshot = &wal->next_snapshot;
    if (!from)
        return STATUS_CORRUPT;
    snapshot->index = etcd_storage_Snapshot_index(from);
    snapshot->term = etcd_storage_Snapshot_term(from);
    wal->next_members = etcd__members_of(etcd_storage_Snapshot_members(from));
    for (size_t i = 0; i < wal->count; i++)
        if (wal->entries[i].index == snapshot->index && wal->entries[i].term != snapshot->term) {
            wal->last_index = snapshot->index - 1;
            wal->last_term = wal->entries[i > 0 ? i - 1 : 0].term;
            wal->count = i;
        }
    commit_snapshot(wal);
    return STATUS_OK;
}

/* The checksum does not cover the type, so an entry must not pass for a hard state. */
static enum status take_hard_state(struct etcd_wal *wal, struct bytes data, upb_Arena *arena) {
    size_t unknown_len;
    const etcd_storage_HardState *from = ETCD__PARSE(etcd_storage_HardState, data, arena);
    if (!from || upb_Message_GetUnknown(from, &unknown_len) != NULL)
        return STATUS_CORRUPT;
    wal->commit_index = etcd_storage_HardState_commit(from);
    commit_snapshot(wal);
    return STATUS_OK;
}

static enum status take_metadata(struct etcd_wal *wal, struct bytes data, upb_Arena *arena) {
    const etcd_storage_Metadata *from = ETCD__PARSE(etcd_storage_Metadata, data, arena);
    if (!from || (wal->member_id != 0 && wal->member_id != etcd_storage_Metadata_member(from)))
        return STATUS_CORRUPT;
    wal->member_id = etcd_storage_Metadata_member(from);
    wal->cluster_id = etcd_storage_Metadata_cluster(from);
    return STATUS_OK;
}

static enum status take_record(struct etcd_wal *wal, uint64_t type, struct bytes data) {
    struct etcd__block block;
    upb_Arena *arena = etcd__arena_in(&block);
    enum status status = STATUS_CORRUPT;
    switch (type) {
    case METADATA: status = take_metadata(wal, data, arena); break;
    case ENTRY: status = take_entry(wal, data, arena); break;
    case HARD_STATE: status = take_hard_state(wal, data, arena); break;
    case SNAPSHOT: status = take_snapshot(wal, data, arena); break;
    case CRC: status = data.len == 0 ? STATUS_OK : STATUS_CORRUPT; break;
    default: break; /* the type comes from the file, so it can be any number */
    }
    upb_Arena_Free(arena);
    return status;
}

/* ---- Frames -------------------------------------------------------------------------------- */

struct frame {
    size_t head_end; /* offset of the record's data */
    size_t end;      /* may be beyond the file */
    bool is_valid;   /* frame and record agree on the length */
    uint64_t type;
    uint64_t crc;
    struct bytes data; /* empty if it is beyond the file */
};

/* Parses the record header without upb, because incomplete records must be examined too. */
static struct frame frame_at(struct bytes file, size_t offset) {
    enum { TYPE_TAG = 0x08, CRC_TAG = 0x10, DATA_TAG = 0x1a };
    struct wire_reader r = wire_reader_of(bytes_of(file.data + offset, file.len - offset));
    uint64_t length = wire_get_u64(&r);
    size_t record_end = offset + LENGTH_BYTES + (length << 8 >> 8);
    struct frame frame = {.end = record_end + (length >> 56 & 7)};
    bool has_tags = wire_get_u8(&r) == TYPE_TAG;
    frame.type = wire_get_varint(&r);
    has_tags &= wire_get_u8(&r) == CRC_TAG;
    frame.crc = wire_get_varint(&r);
    uint64_t data_len = 0;
    if (file.len - r.len < record_end) {
        has_tags &= wire_get_u8(&r) == DATA_TAG;
        data_len = wire_get_varint(&r);
    }
    frame.head_end = r.has_failed && r.len < LENGTH_BYTES ? file.len + 1 : file.len - r.len;
    frame.is_valid = has_tags && !r.has_failed && frame.head_end <= record_end &&
                     data_len == record_end - frame.head_end && frame.end % LENGTH_BYTES == 0;
    if (frame.is_valid && frame.end <= file.len)
        frame.data = bytes_of(r.data, data_len);
    return frame;
}

/* The first file continues the checksum of files that etcd has deleted. */
static bool is_intact(const struct etcd_wal *wal, struct bytes file, const struct frame *frame) {
    if (!frame->is_valid || frame->end > file.len)
        return false;
    return (frame->type == CRC && wal->member_id == 0) ||
           frame->crc == kv__crc32c(wal->crc, frame->data);
}

/* The offset after the last byte that is not zero. */
static size_t written_end(struct bytes file) {
    static const uint8_t zeros[SECTOR_BYTES];
    size_t end = file.len;
    while (end >= sizeof zeros && memcmp(file.data + end - sizeof zeros, zeros, sizeof zeros) == 0)
        end -= sizeof zeros;
    while (end > 0 && file.data[end - 1] == 0)
        end--;
    return end;
}

/* An interrupted write stops within its frame, at the end of a sector or of the file. A bad frame
 * with data after it is not a torn write: the frame may have been acknowledged. */
static bool is_torn(struct bytes file, size_t written, const struct frame *frame) {
    size_t stop = least((written + SECTOR_BYTES - 1) / SECTOR_BYTES * SECTOR_BYTES, file.len);
    return stop < (frame->is_valid ? frame->end : frame->head_end);
}

enum status etcd_wal_read(struct etcd_wal *wal, struct bytes file, bool is_last,
                          struct failure *failure) {
    size_t written = written_end(file);
    if (written == 0)
        return FAILURE(failure, STATUS_CORRUPT, "the WAL is corrupt: the file is empty");
    for (size_t offset = 0; offset < written;) {
        struct frame frame = frame_at(file, offset);
        bool is_whole = is_intact(wal, file, &frame);
        wal->is_torn =
            !is_whole && is_last && wal->member_id != 0 && is_torn(file, written, &frame);
        if (wal->is_torn)
            return STATUS_OK;
        enum status status = is_whole ? take_record(wal, frame.type, frame.data) : STATUS_CORRUPT;
        if (status == STATUS_CORRUPT)
            failure_print(failure, "the WAL is corrupt: %s at offset %zu",
                          frame.is_valid && !is_whole ? "checksum mismatch" : "invalid record",
                          offset);
        if (status != STATUS_OK)
            return status;
        wal->crc = (uint32_t)frame.crc;
        offset = frame.end;
    }
    return STATUS_OK;
}

void etcd_wal_close(struct etcd_wal *wal) {
    free(wal->entries);
    *wal = (struct etcd_wal){0};
}
