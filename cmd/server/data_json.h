/* /debug/data: inspections as JSON for the dashboard. */
#ifndef PHALANX_SERVER_DATA_JSON_H
#define PHALANX_SERVER_DATA_JSON_H

#include "base/text.h"
#include "kv/inspect.h"
#include "kv/kv.h"

/* False: no view has this name. */
MUST_USE bool data_json_find_view(const char *name, enum kv_inspection_kind *ret_kind);

void data_json_print(enum kv_inspection_kind kind, const struct kv_inspected *inspected,
                     struct text_writer *w);

/* Prints the keys and values that a scan has returned. */
void data_json_print_values(const struct kv_response *response, struct text_writer *w);

#endif
