/* Checks text against JSON's grammar (RFC 8259). json-c cannot, even in its strict mode: it accepts
 * common typing mistakes, such as a name in single quotes or a line break within a string. */
#ifndef PHALANX_CLI_JSON_SYNTAX_H
#define PHALANX_CLI_JSON_SYNTAX_H

#include "base/bytes.h"

/* Whether the text is one JSON value. If not, `ret_line` is the line of the first error, from 1. */
bool cli_json_is_valid(struct bytes text, size_t *ret_line);

/* Whether the text is a valid object, array or string. A value such as 8080 or true is valid JSON
 * too, but was probably not meant as such. */
bool cli_json_is_document(struct bytes text);

#endif
