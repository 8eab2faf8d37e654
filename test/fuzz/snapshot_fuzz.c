/* Any bytes as a snapshot stream. The checksums of its frames are corrected first, as they would
 * hide the parser. The verdict must not depend on how the stream is divided into chunks. */
#include "base/wire.h"
#include "fuzz/input.h"
#include "store/snapshot/stream.h"

static void correct_checksums(uint8_t *stream, size_t len) {
    struct wire_reader r = wire_reader_of(bytes_of(stream, len));
    (void)wire_get(&r, STORE_STREAM_PREAMBLE_BYTES);
    for (uint64_t number = 0;; number++) {
        uint8_t type = wire_get_u8(&r);
        uint32_t payload_len = wire_get_u32(&r);
        struct bytes crc = wire_get(&r, sizeof(uint32_t));
        struct bytes payload = wire_get(&r, payload_len);
        if (r.has_failed)
            return;
        struct wire_writer w = wire_writer_of(stream + (crc.data - stream), crc.len);
        wire_put_u32(&w, store__frame_crc(number, type, payload));
    }
}

static enum status check_stream(struct bytes bytes, size_t first_chunk_len) {
    struct store_stream *stream;
    CHECK(store__stream_new(NULL, NULL, &stream) == STATUS_OK);
    enum status status = store__stream_write(stream, bytes_of(bytes.data, first_chunk_len));
    if (status == STATUS_OK)
        status = store__stream_write(stream, bytes_of(bytes.data + first_chunk_len,
                                                      bytes.len - first_chunk_len));
    if (status == STATUS_OK)
        status = store__stream_finish(stream);
    store__stream_free(stream);
    return status;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    char *stream = fuzz_text(data, len);
    correct_checksums((uint8_t *)stream, len);
    CHECK(check_stream(bytes_of(stream, len), len) == check_stream(bytes_of(stream, len), len / 2));
    free(stream);
    return 0;
}
