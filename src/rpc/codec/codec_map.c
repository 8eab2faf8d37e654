#include "rpc/codec/codec_map.h"

void *rpc__allocated(void *memory) {
    CHECK(memory != NULL);
    return memory;
}

void *rpc__array_new(upb_Arena *arena, size_t count, size_t size) {
    return memset(rpc__allocated(upb_Arena_Malloc(arena, (count + 1) * size)), 0, count * size);
}

upb_Arena *rpc__map_start(struct rpc__map *m, bool is_decoding) {
    *m = (struct rpc__map){.is_decoding = is_decoding, .arena = rpc__allocated(upb_Arena_New())};
    return m->arena;
}

void *rpc__map_set_root(struct rpc__map *m, const upb_MiniTable *layout, void *root) {
    m->layout = layout;
    m->root = rpc__allocated(root);
    return root;
}

grpc_slice rpc__map_encode(struct rpc__map *m) {
    char *data = NULL;
    size_t size = 0;
    CHECK(upb_Encode(m->root, m->layout, 0, m->arena, &data, &size) == kUpb_EncodeStatus_Ok);
    return rpc__slice_copied(m->arena, data, size);
}

grpc_slice rpc__map_encode_in_place(struct rpc__map *m) {
    char *data = NULL;
    size_t size = 0;
    CHECK(upb_Encode(m->root, m->layout, 0, m->arena, &data, &size) == kUpb_EncodeStatus_Ok);
    return rpc__slice_of_arena(m->arena, data, size);
}

bool rpc__map_parsed(struct rpc__map *m, void *root, const char *problem) {
    m->root = root;
    rpc__map_require(m, root != NULL, problem);
    return root != NULL;
}

const char *rpc__map_finish(struct rpc__map *m) {
    upb_Arena_Free(m->arena);
    return m->problem;
}

void rpc__map_require(struct rpc__map *m, bool is_valid, const char *problem) {
    if (!is_valid && m->problem == NULL)
        m->problem = problem;
}

bool rpc__map_take_text(struct rpc__map *m, upb_StringView view, char *ret_text, size_t size) {
    size_t len = view.size > 0 ? strnlen(view.data, least(view.size, size - 1)) : 0;
    if (len > 0)
        memcpy(ret_text, view.data, len);
    ret_text[len] = '\0';
    rpc__map_require(m, len == view.size, "a text is too long, or contains a zero byte");
    return len == view.size;
}

unsigned rpc__map_find(const int32_t *numbers, size_t count, int32_t number) {
    for (unsigned i = 0; i < count; i++)
        if (numbers[i] == number)
            return i;
    return 0;
}

void rpc__map_limit(struct rpc__map *m, size_t *count, size_t count_max) {
    rpc__map_require(m, *count <= count_max, "a list is too long");
    if (*count > count_max)
        *count = 0;
}
