/* Reads the fields of one flat JSON object, as Doppler and Vault print a program's secrets. */
#ifndef PHALANX_CLI_DOTENV_FLAT_JSON_H
#define PHALANX_CLI_DOTENV_FLAT_JSON_H

#include "base/arena.h"

/* The caller sets the first two fields, and zeroes the others. */
struct cli_flat_json {
    const char *at;      /* the rest of the text; after a problem, it is in the line of that */
    struct arena *arena; /* for the names and values */
    size_t number;       /* of the latest field, from 1; 0 outside of the object */
    const char *name;    /* of the latest field; UTF-8 */
    const char *value;   /* likewise. A number, true or false is the text that spells it */
    const char *problem; /* never quotes the text */
};

/* Reads the next field. False: the text has ended after the object, or there is a `problem`. */
[[nodiscard]] bool cli_dotenv__json_next(struct cli_flat_json *json);

#endif
