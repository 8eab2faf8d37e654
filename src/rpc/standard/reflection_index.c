#include "rpc/standard/reflection_index.h"
#include "rpc/codec/codec_upb.h"

#include "base/check.h"
#include "phalanx_descriptor_set.h"

#include <stdlib.h>

#include "google/protobuf/descriptor.upb.h"
#include "upb/def.h"

/* A short name for upb's long one. */
typedef google_protobuf_FileDescriptorProto file_proto;

struct rpc__index {
    upb_Arena *arena;
    upb_DefPool *symbols;
    const file_proto *const *files;
    size_t file_count;
    struct bytes encoded[RPC__FILES_MAX];
    struct bytes services[RPC__SERVICES_MAX];
    size_t service_count;
};

/* ---- Made once ------------------------------------------------------------------------------ */

/* protoc orders the descriptor set so that each file comes after its imports. */
static void add_symbols(struct rpc__index *index, const file_proto *proto) {
    upb_Status problem;
    upb_Status_Clear(&problem);
    const upb_FileDef *file = upb_DefPool_AddFile(index->symbols, proto, &problem);
    CHECK(file != NULL);
    for (int i = 0; i < upb_FileDef_ServiceCount(file); i++) {
        CHECK(index->service_count < RPC__SERVICES_MAX);
        index->services[index->service_count++] =
            bytes_of_text(upb_ServiceDef_FullName(upb_FileDef_Service(file, i)));
    }
}

static struct bytes encode_file(struct rpc__index *index, const file_proto *file) {
    size_t len = 0;
    const char *data = google_protobuf_FileDescriptorProto_serialize(file, index->arena, &len);
    CHECK(data != NULL);
    return bytes_of(data, len);
}

struct rpc__index *rpc__index_new(void) {
    struct rpc__index *index = calloc(1, sizeof *index);
    CHECK(index != NULL);
    index->arena = upb_Arena_New();
    index->symbols = upb_DefPool_New();
    CHECK(index->symbols != NULL);
    const google_protobuf_FileDescriptorSet *set =
        google_protobuf_FileDescriptorSet_parse_ex((const char *)phalanx_descriptor_set,
                                                   phalanx_descriptor_set_len, NULL,
                                                   kUpb_DecodeOption_AliasString, index->arena);
    CHECK(set != NULL); /* the build made it */
    index->files = google_protobuf_FileDescriptorSet_file(set, &index->file_count);
    CHECK(index->file_count <= RPC__FILES_MAX);
    for (size_t i = 0; i < index->file_count; i++) {
        add_symbols(index, index->files[i]);
        index->encoded[i] = encode_file(index, index->files[i]);
    }
    return index;
}

void rpc__index_free(struct rpc__index *index) {
    if (index == NULL)
        return;
    upb_DefPool_Free(index->symbols);
    upb_Arena_Free(index->arena);
    free(index);
}

/* ---- Files ---------------------------------------------------------------------------------- */

static int by_name(const struct rpc__index *index, upb_StringView name) {
    for (size_t i = 0; i < index->file_count; i++) {
        if (upb_StringView_IsEqual(google_protobuf_FileDescriptorProto_name(index->files[i]), name))
            return (int)i;
    }
    return -1;
}

int rpc__index_by_name(const struct rpc__index *index, struct bytes name) {
    return by_name(index, rpc__view_of(name));
}

/* Append a file's number, unless it is there. */
static size_t add_once(int *files, size_t count, int file) {
    for (size_t i = 0; i < count; i++) {
        if (files[i] == file)
            return count;
    }
    CHECK(count < RPC__FILES_MAX);
    files[count] = file;
    return count + 1;
}

size_t rpc__index_closure(const struct rpc__index *index, int file,
                          struct bytes ret_files[RPC__FILES_MAX]) {
    int files[RPC__FILES_MAX] = {file};
    size_t count = 1;
    for (size_t i = 0; i < count; i++) {
        ret_files[i] = index->encoded[files[i]];
        size_t import_count = 0;
        const upb_StringView *imports =
            google_protobuf_FileDescriptorProto_dependency(index->files[files[i]], &import_count);
        for (size_t j = 0; j < import_count; j++) {
            int import = by_name(index, imports[j]);
            CHECK(import >= 0); /* the set is complete */
            count = add_once(files, count, import);
        }
    }
    return count;
}

size_t rpc__index_services(const struct rpc__index *index, const struct bytes **ret_names) {
    *ret_names = index->services;
    return index->service_count;
}

/* ---- Symbols -------------------------------------------------------------------------------- */

/* The names in our protos are far shorter. */
#define SYMBOL_BYTES_MAX 256

/* upb's own search omits methods, and includes oneofs. */
static const upb_FileDef *file_of(const upb_DefPool *pool, const char *symbol) {
    const char *dot = strrchr(symbol, '.');
    if (dot == NULL) /* every file has a package */
        return NULL;
    size_t len = (size_t)(dot - symbol);
    const upb_ServiceDef *service = upb_DefPool_FindServiceByNameWithSize(pool, symbol, len);
    if (service != NULL && upb_ServiceDef_FindMethodByName(service, dot + 1) != NULL)
        return upb_ServiceDef_File(service);
    const upb_MessageDef *message = upb_DefPool_FindMessageByNameWithSize(pool, symbol, len);
    if (message != NULL && upb_MessageDef_FindOneofByName(message, dot + 1) != NULL)
        return NULL;
    return upb_DefPool_FindFileContainingSymbol(pool, symbol);
}

int rpc__index_by_symbol(const struct rpc__index *index, struct bytes symbol) {
    char text[SYMBOL_BYTES_MAX];
    if (!rpc__take_text(rpc__view_of(symbol), text, sizeof text))
        return -1;
    const upb_FileDef *file = file_of(index->symbols, text);
    return file != NULL ? by_name(index, upb_StringView_FromString(upb_FileDef_Name(file))) : -1;
}
