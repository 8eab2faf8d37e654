#include "rpc/etcd/range_wire.h"

#include "base/wire.h"

/* The tags of proto/etcd. Each is one byte. */
#define NUMBER(field) ((field) << 3)
#define BYTES(field) ((field) << 3 | 2)
enum {
    HEADER = BYTES(1),
    HEADER_CLUSTER = NUMBER(1),
    HEADER_MEMBER = NUMBER(2),
    HEADER_REVISION = NUMBER(3),
    HEADER_TERM = NUMBER(4),
    ITEM_KEY = BYTES(1),
    ITEM_CREATE_REVISION = NUMBER(2),
    ITEM_MOD_REVISION = NUMBER(3),
    ITEM_VERSION = NUMBER(4),
    ITEM_VALUE = BYTES(5),
    ITEM_LEASE = NUMBER(6),
    RANGE_ITEM = BYTES(2),
    RANGE_MORE = NUMBER(3),
    RANGE_COUNT = NUMBER(4),
    PUT_ITEM = BYTES(2),
    DELETE_COUNT = NUMBER(2),
    DELETE_ITEM = BYTES(3),
    TXN_SUCCEEDED = NUMBER(2),
    TXN_OP = BYTES(3),
    OP_RANGE = BYTES(1),
    OP_PUT = BYTES(2),
    OP_DELETE = BYTES(3),
    OP_TXN = BYTES(4),
    STREAM_RANGE = BYTES(1),
    LEASE_KEY = BYTES(5),
    LIST_ITEM = BYTES(2), /* in lists of leases, users and roles */
    LEASE_ID = NUMBER(1),
};

static const struct {
    uint8_t op, item, count;
} tags[] = {
    [KV_OP_RANGE] = {OP_RANGE, RANGE_ITEM, RANGE_COUNT},
    [KV_OP_PUT] = {OP_PUT, PUT_ITEM, 0},
    [KV_OP_DELETE] = {OP_DELETE, DELETE_ITEM, DELETE_COUNT},
    [KV_OP_TXN] = {OP_TXN, 0, 0},
};

/* ---- Writing --------------------------------------------------------------------------------- */

/* The encoded size of a number field. Zero is omitted. */
static size_t number_bytes(int64_t number) {
    return number == 0 ? 0 : 2 + (size_t)(63 - __builtin_clzll((uint64_t)number)) / 7;
}

/* The encoded size of a length-delimited field. An empty string is omitted. */
static size_t field_bytes(size_t len) {
    return number_bytes((int64_t)len) + len;
}

static void put_tagged(struct wire_writer *w, uint8_t tag, uint64_t number) {
    wire_put_u8(w, tag);
    wire_put_varint(w, number);
}

static void put_number(struct wire_writer *w, uint8_t tag, int64_t number) {
    if (number != 0)
        put_tagged(w, tag, (uint64_t)number);
}

static void put_string(struct wire_writer *w, uint8_t tag, struct bytes bytes) {
    put_number(w, tag, (int64_t)bytes.len);
    wire_put(w, bytes.data, bytes.len);
}

static size_t item_len(const struct kv_item *item) {
    return field_bytes(item->key.len) + number_bytes(item->create_revision) +
           number_bytes(item->mod_revision) + number_bytes(item->version) +
           field_bytes(item->value.len) + number_bytes(item->lease);
}

static size_t item_bytes(const struct kv_item *item) {
    return field_bytes(item_len(item));
}

static void put_tagged_item(struct wire_writer *w, uint8_t tag, const struct kv_item *item) {
    put_tagged(w, tag, item_len(item));
    put_string(w, ITEM_KEY, item->key);
    put_number(w, ITEM_CREATE_REVISION, item->create_revision);
    put_number(w, ITEM_MOD_REVISION, item->mod_revision);
    put_number(w, ITEM_VERSION, item->version);
    put_string(w, ITEM_VALUE, item->value);
    put_number(w, ITEM_LEASE, item->lease);
}

static void put_item(struct wire_writer *w, const struct kv_item *item) {
    put_tagged_item(w, RANGE_ITEM, item);
}

/* The header of a nested transaction is empty. */
static int64_t header_revision(const struct kv_result *result) {
    return result->kind == KV_OP_TXN ? 0 : result->revision;
}

/* The fields that a result of its kind does not have are zero. */
static size_t result_len(const struct kv_result *result) {
    size_t len = 2 + number_bytes(header_revision(result)) + number_bytes(result->has_more) +
                 number_bytes(result->count) + number_bytes(result->is_success);
    for (size_t i = 0; i < result->item_count; i++)
        len += item_bytes(&result->items[i]);
    for (size_t i = 0; i < result->result_count; i++)
        len += field_bytes(field_bytes(result_len(&result->results[i])));
    return len;
}

static void put_fields(struct wire_writer *w, const struct kv_result *result) {
    for (size_t i = 0; i < result->item_count; i++)
        put_tagged_item(w, tags[result->kind].item, &result->items[i]);
    put_number(w, RANGE_MORE, result->has_more);
    put_number(w, tags[result->kind].count, result->count);
    put_number(w, TXN_SUCCEEDED, result->is_success);
}

void rpc__etcd_put_only_result(struct wire_writer *w, const struct kv_result *txn) {
    CHECK(txn->result_count == 1);
    put_fields(w, &txn->results[0]);
}

static void put_results(struct wire_writer *w, const struct kv_result *txn) {
    for (size_t i = 0; i < txn->result_count; i++) {
        const struct kv_result *result = &txn->results[i];
        size_t len = result_len(result);
        put_tagged(w, TXN_OP, field_bytes(len));
        put_tagged(w, tags[result->kind].op, len);
        put_tagged(w, HEADER, number_bytes(header_revision(result)));
        put_number(w, HEADER_REVISION, header_revision(result));
        rpc__etcd_put_result(w, result);
    }
}

void rpc__etcd_put_result(struct wire_writer *w, const struct kv_result *result) {
    put_fields(w, result);
    put_results(w, result);
}

static void put_header(struct wire_writer *w, const struct rpc__etcd_member *member,
                       const struct kv_response *response) {
    put_number(w, HEADER_CLUSTER, (int64_t)member->cluster_id);
    put_number(w, HEADER_MEMBER, (int64_t)member->id);
    put_number(w, HEADER_REVISION, response->revision);
    put_number(w, HEADER_TERM, (int64_t)response->term);
}

grpc_slice rpc__etcd_result_encode(rpc__etcd_result_writer *put_result,
                                   const struct rpc__etcd_member *member,
                                   const struct kv_response *response) {
    uint8_t memory[4 * (1 + WIRE_VARINT_BYTES_MAX)];
    struct wire_writer header = wire_writer_of(memory, sizeof memory);
    put_header(&header, member, response);
    struct wire_writer w = wire_counter();
    put_result(&w, &response->result);

    grpc_slice slice = grpc_slice_malloc(2 + header.len + w.len);
    w = wire_writer_of(GRPC_SLICE_START_PTR(slice), GRPC_SLICE_LENGTH(slice));
    put_tagged(&w, HEADER, header.len);
    wire_put(&w, memory, header.len);
    put_result(&w, &response->result);
    CHECK(!header.has_failed && !w.has_failed && w.len == w.capacity);
    return slice;
}

const struct rpc__appender rpc__etcd_appender = {item_bytes, put_item, put_results, 0};
const struct rpc__appender rpc__etcd_delete_appender = {item_bytes, put_item,
                                                        rpc__etcd_put_only_result, 1};

static size_t name_bytes(const struct kv_item *item) {
    return field_bytes(item->key.len + number_bytes(item->lease));
}

static void put_lease_key(struct wire_writer *w, const struct kv_item *item) {
    put_string(w, LEASE_KEY, item->key);
}

/* `item` has either a name or a lease ID. */
static void put_listed(struct wire_writer *w, const struct kv_item *item) {
    put_number(w, LIST_ITEM, (int64_t)(item->key.len + number_bytes(item->lease)));
    wire_put(w, item->key.data, item->key.len);
    put_number(w, LEASE_ID, item->lease);
}

const struct rpc__appender rpc__etcd_lease_key_appender = {name_bytes, put_lease_key, put_results,
                                                           0};
const struct rpc__appender rpc__etcd_list_appender = {name_bytes, put_listed, put_results, 0};

grpc_slice rpc__etcd_page_prefix(size_t bytes) {
    char prefix[1 + WIRE_VARINT_BYTES_MAX];
    struct wire_writer w = wire_writer_of(prefix, sizeof prefix);
    put_tagged(&w, STREAM_RANGE, bytes);
    return grpc_slice_from_copied_buffer(prefix, w.len);
}

/* ---- Reading --------------------------------------------------------------------------------- */

struct field {
    uint64_t tag;
    uint64_t number;
    struct bytes bytes;
};

static bool next_field(struct wire_reader *r, struct field *ret_field) {
    if (r->len == 0)
        return false;
    struct field field = {.tag = wire_get_varint(r)};
    if (field.tag % 8 == NUMBER(0))
        field.number = wire_get_varint(r);
    else if (field.tag % 8 == BYTES(0))
        field.bytes = wire_get_bytes(r);
    else
        r->has_failed = true;
    *ret_field = field;
    return !r->has_failed;
}

static struct field find_field(struct bytes message, uint64_t tag) {
    struct wire_reader r = wire_reader_of(message);
    struct field field;
    while (next_field(&r, &field))
        if (field.tag == tag)
            return field;
    return (struct field){0};
}

bool rpc__etcd_page_parse(struct bytes message, struct rpc__etcd_page *ret_page) {
    struct rpc__etcd_page page = {0};
    struct kv_result *result = &page.response.result;
    struct wire_reader r = wire_reader_of(message);
    struct bytes last = {0};
    struct field field;
    for (const uint8_t *at = r.data; next_field(&r, &field); at = r.data) {
        if (field.tag == HEADER) {
            page.response.revision = (int64_t)find_field(field.bytes, HEADER_REVISION).number;
            page.response.term = find_field(field.bytes, HEADER_TERM).number;
        } else if (field.tag == RANGE_MORE) {
            result->has_more = field.number != 0;
        } else if (field.tag == RANGE_COUNT) {
            result->count = (int64_t)field.number;
        } else if (field.tag == RANGE_ITEM) {
            if (result->item_count++ == 0)
                page.items.data = at;
            r.has_failed = page.items.data + page.items.len != at;
            page.items.len += (size_t)(r.data - at);
            last = field.bytes;
        }
    }
    page.last_key = find_field(last, ITEM_KEY).bytes;
    *ret_page = page;
    return !r.has_failed && (!result->has_more || page.last_key.len > 0);
}
