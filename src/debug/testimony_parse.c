/* The history file has findings as JSON. json-c's names clash with those of base/json.h. */
#include "debug/testimony.h"

#include "base/check.h"

#include <json-c/json.h>
#include <stdio.h>
#include <stdlib.h>

static const char *text_of(struct json_object *object, const char *name) {
    const char *text = json_object_get_string(json_object_object_get(object, name));
    return text ? text : "";
}

bool testimony_parse_fact(struct bytes json, struct incidents_fact *ret_fact) {
    char *text = strndup((const char *)json.data, json.len);
    CHECK(text != NULL);
    struct json_object *object = json_tokener_parse(text);
    free(text);
    if (!object)
        return false;
    bool is_critical = strcmp(text_of(object, "severity"), node_severity_name(NODE_CRITICAL)) == 0;
    struct incidents_fact fact = {
        .severity = is_critical ? NODE_CRITICAL : NODE_WARNING,
        .is_effect = json_object_get_boolean(json_object_object_get(object, "effect")),
        .from_ms = json_object_get_uint64(json_object_object_get(object, "from_ms")),
        .until_ms = json_object_get_uint64(json_object_object_get(object, "until_ms")),
    };
    snprintf(fact.name, sizeof fact.name, "%s", text_of(object, "name"));
    snprintf(fact.about, sizeof fact.about, "%s", text_of(object, "about"));
    snprintf(fact.section, sizeof fact.section, "%s", text_of(object, "section"));
    snprintf(fact.text, sizeof fact.text, "%s", text_of(object, "text"));
    json_object_put(object);
    *ret_fact = fact;
    return true;
}
