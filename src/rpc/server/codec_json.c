#include "rpc/server/codec_json.h"

#include "phalanx_descriptor_set.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "google/protobuf/descriptor.upb.h"
#include "upb/decode.h"
#include "upb/encode.h"
#include "upb/json_decode.h"
#include "upb/json_encode.h"
#include "upb/reflection.h"

#define OPTIONS upb_JsonEncode_UseProtoNames

#define COMMAS_PER_OBJECT 4

/* ---- Descriptors ----------------------------------------------------------------------------- */

/* A file comes after those that it imports: protoc wrote them. */
struct rpc_json *rpc_json_new(void) {
    upb_DefPool *pool = upb_DefPool_New();
    upb_Arena *arena = upb_Arena_New();
    CHECK(pool != NULL && arena != NULL);
    const google_protobuf_FileDescriptorSet *set =
        google_protobuf_FileDescriptorSet_parse((const char *)phalanx_descriptor_set,
                                                phalanx_descriptor_set_len, arena);
    CHECK(set != NULL);
    size_t count = 0;
    const google_protobuf_FileDescriptorProto *const *files =
        google_protobuf_FileDescriptorSet_file(set, &count);
    upb_Status problem;
    upb_Status_Clear(&problem);
    for (size_t i = 0; i < count; i++)
        CHECK(upb_DefPool_AddFile(pool, files[i], &problem) != NULL);
    upb_Arena_Free(arena);
    return (struct rpc_json *)pool;
}

void rpc_json_free(struct rpc_json *json) {
    if (json != NULL)
        upb_DefPool_Free((upb_DefPool *)json);
}

static const upb_DefPool *pool_of(const struct rpc_json *json) {
    return (const upb_DefPool *)json;
}

bool rpc_json_find(const struct rpc_json *json, const char *path,
                   struct rpc_json_method *ret_method) {
    const char *slash = path[0] == '/' ? strchr(path + 1, '/') : NULL;
    if (slash == NULL)
        return false;
    const upb_ServiceDef *service =
        upb_DefPool_FindServiceByNameWithSize(pool_of(json), path + 1, (size_t)(slash - path - 1));
    const upb_MethodDef *method =
        service == NULL ? NULL : upb_ServiceDef_FindMethodByName(service, slash + 1);
    if (method == NULL)
        return false;
    *ret_method = (struct rpc_json_method){
        .request = upb_MethodDef_InputType(method),
        .response = upb_MethodDef_OutputType(method),
        .sends_many = upb_MethodDef_ClientStreaming(method),
        .answers_many = upb_MethodDef_ServerStreaming(method),
    };
    return true;
}

/* ---- JSON in --------------------------------------------------------------------------------- */

/* The end of the text whose opening quote is at `at`. */
static size_t skip_quoted(struct bytes text, size_t at) {
    for (at++; at < text.len && text.data[at] != '"'; at++)
        at += text.data[at] == '\\';
    return at + 1;
}

/* The end of the number at `at`; `at` itself: there is none. */
static size_t skip_number(struct bytes text, size_t at) {
    while (at < text.len && memchr("+-.0123456789Ee", text.data[at], 15) != NULL)
        at++;
    return at;
}

/* Whether a double may not hold this number exactly, as all whole numbers of so many digits. */
#define EXACT_DIGITS_MAX 15
static bool is_long_integer(struct bytes number) {
    size_t at = number.len > 0 && number.data[0] == '-';
    size_t digits = number.len - at;
    while (at < number.len && number.data[at] >= '0' && number.data[at] <= '9')
        at++;
    return at == number.len && digits > EXACT_DIGITS_MAX;
}

/* The text, number or other character that begins at `at`. */
static struct bytes part_at(struct bytes text, size_t at) {
    size_t end = text.data[at] == '"' ? skip_quoted(text, at) : skip_number(text, at);
    if (end == at)
        end++;
    return bytes_of(text.data + at, (end < text.len ? end : text.len) - at);
}

/* The same text, as upb reads it rightly: it takes numbers for doubles, but those in quotes it
 * reads exactly. It also looks at the byte behind a text that ends too early, so there has to be
 * one. Adds what `objects_max` counts to `*commas`. */
static struct bytes copy_for_upb(struct bytes text, upb_Arena *arena, size_t *commas) {
    char *copy = upb_Arena_Malloc(arena, text.len + 2 * (text.len / EXACT_DIGITS_MAX) + 1);
    CHECK(copy != NULL);
    size_t len = 0;
    for (size_t at = 0; at < text.len;) {
        struct bytes part = part_at(text, at);
        *commas += part.data[0] == '{' ? COMMAS_PER_OBJECT : part.data[0] == ',';
        bool needs_quotes = is_long_integer(part);
        if (needs_quotes)
            copy[len++] = '"';
        memcpy(copy + len, part.data, part.len);
        len += part.len;
        if (needs_quotes)
            copy[len++] = '"';
        at += part.len;
    }
    copy[len] = '\0';
    return bytes_of(copy, len);
}

uint8_t *rpc_json_read(const struct rpc_json *json, const struct rpc_json_method *method,
                       struct bytes text, size_t *ret_len,
                       char ret_problem[static RPC_JSON_PROBLEM_BYTES_MAX]) {
    upb_Status problem;
    upb_Status_Clear(&problem);
    upb_Arena *arena = upb_Arena_New();
    CHECK(arena != NULL);
    const upb_MiniTable *table = upb_MessageDef_MiniTable(method->request);
    upb_Message *message = upb_Message_New(method->request, arena);
    char *data = NULL;
    size_t len = 0;
    size_t commas = 0;
    struct bytes copy = copy_for_upb(text, arena, &commas);
    bool is_read = method->objects_max == 0 || commas / COMMAS_PER_OBJECT <= method->objects_max;
    if (!is_read)
        upb_Status_SetErrorMessage(&problem, "the request has too many elements: split it");
    else if (text.len > 0)
        is_read = upb_JsonDecode((const char *)copy.data, copy.len, message, method->request,
                                 pool_of(json), upb_JsonDecode_IgnoreUnknown, arena, &problem);
    uint8_t *result = NULL;
    if (is_read && upb_Encode(message, table, 0, arena, &data, &len) == kUpb_EncodeStatus_Ok) {
        result = malloc(len + 1);
        CHECK(result != NULL);
        memcpy(result, data, len);
        *ret_len = len;
    } else {
        snprintf(ret_problem, RPC_JSON_PROBLEM_BYTES_MAX, "%s",
                 is_read ? "the message is nested too deeply" : upb_Status_ErrorMessage(&problem));
    }
    upb_Arena_Free(arena);
    return result;
}

/* ---- JSON out -------------------------------------------------------------------------------- */

/* Room for a guess first: what does not fit is printed once more. */
static char *print(const struct rpc_json *json, const upb_Message *message,
                   const upb_MessageDef *type, size_t guess, const char *before, const char *after,
                   size_t *ret_len) {
    size_t before_len = strlen(before);
    size_t after_len = strlen(after);
    char *text = NULL;
    size_t len = guess;
    for (size_t capacity = 0; len + 1 > capacity;) { /* a final zero is written, too */
        capacity = len + 1;
        free(text);
        text = malloc(before_len + capacity + after_len);
        CHECK(text != NULL);
        len = upb_JsonEncode(message, type, pool_of(json), OPTIONS, text + before_len, capacity,
                             NULL);
        CHECK(len != SIZE_MAX); /* only well-known types can fail, and there are none */
    }
    memcpy(text, before, before_len);
    memcpy(text + before_len + len, after, after_len);
    *ret_len = before_len + len + after_len;
    return text;
}

char *rpc_json_write(const struct rpc_json *json, const struct rpc_json_method *method,
                     struct bytes message, const char *before, const char *after, size_t *ret_len) {
    upb_Arena *arena = upb_Arena_New();
    CHECK(arena != NULL);
    upb_Message *decoded = upb_Message_New(method->response, arena);
    bool is_decoded = upb_Decode((const char *)message.data, message.len, decoded,
                                 upb_MessageDef_MiniTable(method->response), NULL,
                                 kUpb_DecodeOption_AliasString, arena) == kUpb_DecodeStatus_Ok;
    char *text = is_decoded ? print(json, decoded, method->response,
                                    message.len + message.len / 2 + 256, before, after, ret_len)
                            : NULL;
    upb_Arena_Free(arena);
    return text;
}
