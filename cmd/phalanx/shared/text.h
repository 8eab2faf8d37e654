/* What text editors do to a value, and how the value is recovered from the file that they save. */
#ifndef PHALANX_CLI_TEXT_H
#define PHALANX_CLI_TEXT_H

#include "base/bytes.h"

/* Whether the value has control characters that no text has. An editor may change such a value
 * merely by saving it. The encoding does not matter, so Latin-1 is text. */
bool cli_text_is_binary(struct bytes value);

/* Whether it has nothing but white space, after any byte order mark. */
bool cli_text_is_blank(struct bytes text);

struct bytes cli_text_without_mark(struct bytes text);

/* A value of one line, without the line ending and the byte order mark that `echo` or an editor has
 * added. A value of several lines is a file, such as a PEM key, and stays as it is. */
struct bytes cli_text_bare_line(struct bytes value);

/* The part of `saved` that is the new value. Editors add a final newline, and some a byte order
 * mark. Unless `old` had them, a value of one line loses both, and JSON loses the mark. A value of
 * several lines is a file, which may need them. */
struct bytes cli_text_value(struct bytes old, struct bytes saved, bool is_json);

#endif
