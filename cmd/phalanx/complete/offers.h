/* The words that may stand at the cursor. They follow from the tables of commands and flags. */
#ifndef PHALANX_CLI_OFFERS_H
#define PHALANX_CLI_OFFERS_H

#include "base/arena.h"

struct cli_offer {
    const char *word; /* begins with `typed`, and is not empty */
    const char *description;
};

/* Starts zeroed. */
struct cli_offers {
    const char *typed; /* the word at the cursor */
    size_t flag_len;   /* of the -name= with which that word begins; 0: it has none */
    bool wants_files;  /* instead of offers */
    struct cli_offer *list;
    size_t count;
    size_t capacity;
    struct arena memory;
};

/* `words` follow the program's name, and the last one ends at the cursor. They are borrowed. */
void cli_offers_collect(struct cli_offers *offers, const char *const *words, size_t count);
void cli_offers_close(struct cli_offers *offers);

/* Copies `value`, unless it does not continue what was typed or is offered already. */
void cli_offers_add(struct cli_offers *offers, struct bytes value, const char *description);

/* The whole characters with which all offers begin, and at least what was typed. */
struct bytes cli_offers_shared(const struct cli_offers *offers);

#endif
