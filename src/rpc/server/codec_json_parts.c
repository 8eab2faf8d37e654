/* Prints a large response piece by piece, so that neither its parsed form nor its whole text is
 * in memory. It walks the encoded message, and has rpc_json_write() print runs of one field. */
#include "rpc/server/codec_json.h"

#include "base/bounds.h"
#include "rpc/codec/fields.h"

#include <stdlib.h>

#include "upb/reflection.h"

/* The elements of a list are printed in runs of about this size. A larger message is entered. */
#define RUN_BYTES (16 * KIB)

/* Deeper messages are printed whole. */
#define DEPTH_MAX 32

/* A message that has been entered. */
struct frame {
    const upb_MessageDef *type;
    struct bytes message;
    int field_index;
    struct bytes rest; /* not searched for that field yet */
    bool has_fields;   /* printed so far */
    bool is_in_list;   /* the field's bracket is open */
};

struct rpc_json_printer {
    const struct rpc_json *json;
    struct rpc_json_sink sink;
    size_t depth;
    struct frame frames[DEPTH_MAX];
};

/* One occurrence of a field. */
struct element {
    struct bytes encoded; /* with its tag */
    struct bytes content;
};

static void put(const struct rpc_json_printer *printer, const char *text) {
    printer->sink.put(printer->sink.context, bytes_of_text(text));
}

static void enter(struct rpc_json_printer *printer, const upb_MessageDef *type,
                  struct bytes message) {
    printer->frames[printer->depth++] =
        (struct frame){.type = type, .message = message, .rest = message};
    put(printer, "{");
}

/* ---- Finding --------------------------------------------------------------------------------- */

/* Advances `rest` past the next occurrence. False: there is none. */
static bool find(struct bytes *rest, const upb_FieldDef *field, struct element *ret_element) {
    struct wire_reader reader = wire_reader_of(*rest);
    uint64_t number = upb_FieldDef_Number(field);
    struct rpc__field found;
    for (size_t left = reader.len; rpc__field_next(&reader, &found); left = reader.len) {
        if (found.number != number)
            continue;
        const uint8_t *end = rest->data + rest->len;
        *ret_element = (struct element){bytes_of(end - left, left - reader.len), found.content};
        *rest = bytes_of(end - reader.len, reader.len);
        return true;
    }
    return false;
}

static bool is_list(const upb_FieldDef *field) {
    return upb_FieldDef_IsRepeated(field) && !upb_FieldDef_IsMap(field);
}

/* Extends `run` by the small elements that directly follow it. */
static struct bytes extend(struct frame *frame, const upb_FieldDef *field, struct bytes run) {
    struct bytes rest = frame->rest;
    struct element next;
    while (run.len < RUN_BYTES && find(&rest, field, &next) &&
           next.encoded.data == run.data + run.len && next.encoded.len <= RUN_BYTES) {
        run.len += next.encoded.len;
        frame->rest = rest;
    }
    return run;
}

/* ---- Printing -------------------------------------------------------------------------------- */

static void begin_value(struct rpc_json_printer *printer, struct frame *frame,
                        const upb_FieldDef *field) {
    put(printer, frame->has_fields ? "," : "");
    frame->has_fields = true;
    if (frame->is_in_list)
        return;
    frame->is_in_list = is_list(field);
    put(printer, "\"");
    put(printer, upb_FieldDef_Name(field));
    put(printer, frame->is_in_list ? "\":[" : "\":");
}

/* A message of nothing but the run prints as {"name":value} or {"name":[values]}, or as {}. */
static bool print_run(struct rpc_json_printer *printer, struct frame *frame,
                      const upb_FieldDef *field, struct bytes run) {
    const struct rpc_json_method method = {.response = frame->type};
    size_t len = 0;
    char *text = rpc_json_write(printer->json, &method, run, "", "", &len);
    if (text == NULL)
        return false;
    size_t before = strlen("{\"\":") + strlen(upb_FieldDef_Name(field)) + is_list(field);
    size_t after = strlen("}") + is_list(field);
    if (len > before + after) {
        begin_value(printer, frame, field);
        printer->sink.put(printer->sink.context, bytes_of(text + before, len - before - after));
    }
    free(text);
    return true;
}

/* Several occurrences of a field that is no list are one value. */
static bool print_merged(struct rpc_json_printer *printer, struct frame *frame,
                         const upb_FieldDef *field) {
    struct element element;
    size_t len = 0;
    for (struct bytes rest = frame->message; find(&rest, field, &element);)
        len += element.encoded.len;
    struct wire_writer all = wire_writer_of(malloc(len + 1), len);
    CHECK(all.data != NULL);
    for (frame->rest = frame->message; find(&frame->rest, field, &element);)
        wire_put(&all, element.encoded.data, element.encoded.len);
    bool is_printed = print_run(printer, frame, field, bytes_of(all.data, len));
    free(all.data);
    return is_printed;
}

static bool print_element(struct rpc_json_printer *printer, struct frame *frame,
                          const upb_FieldDef *field, struct element element) {
    struct bytes rest = frame->rest;
    struct element other;
    if (!is_list(field) && find(&rest, field, &other))
        return print_merged(printer, frame, field);
    if (element.content.len > RUN_BYTES && upb_FieldDef_IsSubMessage(field) &&
        !upb_FieldDef_IsMap(field) && printer->depth < DEPTH_MAX) {
        begin_value(printer, frame, field);
        enter(printer, upb_FieldDef_MessageSubDef(field), element.content);
        return true;
    }
    return print_run(printer, frame, field, extend(frame, field, element.encoded));
}

enum status rpc_json_printer_step(struct rpc_json_printer *printer) {
    CHECK(printer->depth > 0);
    struct frame *frame = &printer->frames[printer->depth - 1];
    if (frame->field_index == upb_MessageDef_FieldCount(frame->type)) {
        put(printer, "}");
        return --printer->depth == 0 ? STATUS_OK : STATUS_BUSY;
    }
    const upb_FieldDef *field = upb_MessageDef_Field(frame->type, frame->field_index);
    struct element element;
    if (find(&frame->rest, field, &element))
        return print_element(printer, frame, field, element) ? STATUS_BUSY : STATUS_INVALID;
    put(printer, frame->is_in_list ? "]" : "");
    frame->is_in_list = false;
    frame->field_index++;
    frame->rest = frame->message;
    return STATUS_BUSY;
}

struct rpc_json_printer *rpc_json_printer_new(const struct rpc_json *json,
                                              const struct rpc_json_method *method,
                                              struct bytes message, struct rpc_json_sink sink) {
    struct rpc_json_printer *printer = malloc(sizeof *printer);
    CHECK(printer != NULL);
    *printer = (struct rpc_json_printer){.json = json, .sink = sink};
    enter(printer, method->response, message);
    return printer;
}

void rpc_json_printer_free(struct rpc_json_printer *printer) {
    free(printer);
}
