/* Any bytes as a command: what decodes is within the limits, and encodes to the same bytes.
 *
 * Released decoders accept two things that no encoder writes. The format in the first byte may be
 * another than the content needs, and an optional field may be present but empty. Without that
 * field the command is shorter, and must then encode to itself. */
#include "kv/command.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* The caller frees the result. */
static struct bytes encode_again(struct bytes payload) {
    struct kv_command command;
    CHECK(kv__command_decode(payload, &command) == STATUS_OK);
    CHECK(kv_request_check(&command.request) == NULL);
    size_t size = kv_command_size(&command.request);
    uint8_t *again = malloc(size);
    CHECK(again);
    kv_command_encode(&command.request, command.logged_ms, again, size);
    return bytes_of(again, size);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct kv_command command;
    if (kv__command_decode(bytes_of(data, size), &command) != STATUS_OK)
        return 0;
    struct bytes once = encode_again(bytes_of(data, size));
    struct bytes twice = encode_again(once);
    if (once.data[2] == data[2]) /* the flags say which optional fields are present */
        CHECK(bytes_equal(bytes_of(once.data + 1, once.len - 1), bytes_of(data + 1, size - 1)));
    else
        CHECK(once.len < size);
    CHECK(bytes_equal(once, twice));
    free((void *)once.data);
    free((void *)twice.data);
    return 0;
}
