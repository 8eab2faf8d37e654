/* What the program prints: results on stdout, as text or JSON; errors on stderr, one line each. */
#ifndef PHALANX_CLI_OUTPUT_H
#define PHALANX_CLI_OUTPUT_H

#include "base/bytes.h"
#include "base/json.h"
#include "kv/kv.h"
#include "phalanx/line/exit.h"
#include "phalanx/output/encoding.h"

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

/* ---- JSON ---------------------------------------------------------------------------------- */

/* For json.h: what is written goes to stdout. */
struct text_writer *cli_stdout(void);

/* Open and close the object that is a command's result, on one line of stdout. */
struct json cli_json_begin(void);
void cli_json_end(struct json *json);

/* Any bytes, to a writer of a FILE. As a string called `name` when they are UTF-8, else in base64
 * called `name`_base64. CLI_HEX and CLI_BASE64 always give `name`_hex and `name`_base64. */
void cli_json_bytes(struct json *json, const char *name, struct bytes bytes,
                    enum cli_encoding encoding);

/* A key, its value, its revisions and its lease: in an open object, or as an element. */
void cli_json_item_fields(struct json *json, const struct kv_item *item, enum cli_encoding encoding,
                          bool has_value);
void cli_json_item(struct json *json, const struct kv_item *item, enum cli_encoding encoding,
                   bool has_value);

/* ---- Text ---------------------------------------------------------------------------------- */

/* In the encoding; raw bytes go out as they are. */
void cli_print_bytes(FILE *out, struct bytes bytes, enum cli_encoding encoding);

/* The length of the first character of `bytes`, which is not empty. 0: it is invalid UTF-8, or a
 * terminal would not show it. */
size_t cli_printable_length(struct bytes bytes);
/* Whether a terminal shows all of its characters. */
bool cli_is_printable(struct bytes bytes);

/* Raw bytes on one line: what is not printable, and the backslash, as \n, \t, \\ or \xHH. */
void cli_print_escaped(FILE *out, struct bytes bytes);
/* The same for several lines: newlines, tabs and backslashes are printed as they are. */
void cli_print_text(FILE *out, struct bytes text);
/* Prints a space and a word, quoted for a shell if needed. */
void cli_print_shell_word(FILE *out, struct bytes word);

/* On one line: raw bytes escaped, others in their encoding. */
void cli_print_line_bytes(FILE *out, struct bytes bytes, enum cli_encoding encoding);

/* A line: the key, and after a tab its value. */
void cli_print_item(FILE *out, const struct kv_item *item, enum cli_encoding encoding,
                    bool has_value);

/* `phalanx: ` and the text, on stderr, as one line. What is not printable is escaped, so the text
 * may quote any file name. Backslashes stay, because it may also quote a key that is escaped. */
void cli_error(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* The same for a wrong command line. Evaluates to the exit status, like FAILURE(). */
#define CLI_USAGE(...) (cli_error(__VA_ARGS__), CLI_EXIT_USAGE)
/* The same for a text that quotes a flag or a variable, which may hold a secret by mistake. */
void cli_error_hiding_secrets(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* Sends out what was printed so far. False: it could not be, so there is no use in going on. */
bool cli_output_flush(void);

/* Everything printed has left this process. False: it could not, and a line says why (but not when
 * the reader has gone away, as `head` does). */
bool cli_output_finish(void);

#endif
