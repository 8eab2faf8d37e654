/* Reads and writes .env files.
 *
 * The format has no standard. This module accepts what python-dotenv, godotenv and Compose all read
 * alike, and refuses a line on which they disagree, because the file's author may have meant any of
 * their results. docs/reference/cli.md lists the rules. */
#ifndef PHALANX_CLI_DOTENV_H
#define PHALANX_CLI_DOTENV_H

#include "base/arena.h"
#include "base/bounds.h"
#include "base/check.h"
#include "base/failure.h"

#include <stdio.h>

/* Limit on the text of a file, and on its values together, which references can multiply. */
#define CLI_DOTENV_BYTES_MAX (64 * MIB)

struct cli_dotenv_variable {
    const char *name;
    const char *value;
    size_t line; /* of its last assignment, which is the one that counts */
    struct cli_dotenv_variable *next;
};

/* The caller may set the first field, zeroes the others, and calls cli_dotenv_close(). */
struct cli_dotenv {
    /* Whether `text`, the rest of the line after the equals sign and blanks, is the value as it
     * stands. NULL: it never is. */
    bool (*is_verbatim)(const char *name, const char *text);

    struct cli_dotenv_variable *variables; /* a list, in no order; each name occurs once */
    /* Why the file was refused: "line N: ", and what to write instead. It never quotes the file,
     * where even a name may be a piece of a secret. */
    struct failure refusal;

    void *by_name; /* a tree of `variables`, for tsearch() */
    struct arena arena;
};

/* Reads `fd` to its end, as text_file_open() decodes it. False: see `refusal`. */
MUST_USE bool cli_dotenv_read(struct cli_dotenv *dotenv, int fd);

/* Likewise for decoded text, whose lines end with "\n". */
MUST_USE bool cli_dotenv_parse(struct cli_dotenv *dotenv, const char *text);

/* Returns the variable's value, or NULL. */
const char *cli_dotenv_find(const struct cli_dotenv *dotenv, const char *name);

void cli_dotenv_close(struct cli_dotenv *dotenv);

/* Whether a file can set it: letters, digits, underscores and dots, and no digit first. */
bool cli_dotenv_is_name(struct bytes name);

/* Prints the assignment so that all of the readers get exactly this value. False: there is no such
 * spelling, as for a value that is not UTF-8, and nothing was printed. */
MUST_USE bool cli_dotenv_print(FILE *out, struct bytes name, struct bytes value);

#endif
