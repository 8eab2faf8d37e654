#include "rpc/transport/message_paths.h"

#define PATHS(path) \
    { path, path "WithMessage" }

static const struct {
    const char *usual;
    const char *with_message;
} methods[] = {
    PATHS("/phalanx.v1.KVService/Put"), PATHS("/phalanx.v1.KVService/Delete"),
    PATHS("/etcdserverpb.KV/Put"),      PATHS("/etcdserverpb.KV/DeleteRange"),
    PATHS("/etcdserverpb.KV/Txn"),
};
#define METHOD_COUNT (sizeof methods / sizeof methods[0])

const char *rpc__path_for_message(const char *path, struct bytes message) {
    for (size_t i = 0; message.len > 0 && i < METHOD_COUNT; i++)
        if (strcmp(path, methods[i].usual) == 0)
            return methods[i].with_message;
    return path;
}

struct bytes rpc__path_without_message(struct bytes path) {
    for (size_t i = 0; i < METHOD_COUNT; i++)
        if (bytes_equal(path, bytes_of_text(methods[i].with_message)))
            return bytes_of_text(methods[i].usual);
    return (struct bytes){0};
}
