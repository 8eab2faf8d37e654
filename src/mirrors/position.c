#include "mirrors/mirrors.h"

#include "base/check.h"

#include <json-c/json.h>
#include <stdlib.h>
#include <string.h>

static const char *text_of(struct json_object *object, const char *name) {
    const char *text = json_object_get_string(json_object_object_get(object, name));
    return text ? text : "";
}

bool mirror_position_decode(struct bytes report, struct mirror_position *ret_position) {
    char *text = strndup(report.len > 0 ? (const char *)report.data : "", report.len);
    CHECK(text != NULL);
    struct json_object *object = json_tokener_parse(text);
    const struct mirror_position position = {
        .is_pending = strcmp(text_of(object, "state"), "pending") == 0,
        .cluster_id = strtoull(text_of(object, "cluster_id"), NULL, 16),
        .target_revision = json_object_get_int64(json_object_object_get(object, "target_revision")),
        .key_count = json_object_get_int64(json_object_object_get(object, "keys")),
        .verdict_at_ms = json_object_get_uint64(json_object_object_get(object, "verdict_at_ms")),
    };
    bool has_position = position.is_pending || strcmp(text_of(object, "state"), "loaded") == 0;
    if (has_position)
        *ret_position = position;
    json_object_put(object);
    free(text);
    return has_position;
}
