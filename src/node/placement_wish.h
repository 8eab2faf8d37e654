/* Where operators want the leader. It is a setting of the whole cluster (KV_SETTING), in one of
 * these forms:
 *
 *     auto            where clients wait the least
 *     pin lhr,fra     in the first of these places whose voter is well: regions, or names of nodes
 *     off             wherever it is
 */
#ifndef PHALANX_PLACEMENT_WISH_H
#define PHALANX_PLACEMENT_WISH_H

#include "base/bytes.h"
#include "base/check.h"

#include <stdbool.h>
#include <stdint.h>

#define PLACEMENT_SETTING "leader"

enum placement_mode { PLACEMENT_AUTO, PLACEMENT_PINNED, PLACEMENT_OFF };

/* auto, pinned, off */
const char *placement_mode_name(enum placement_mode mode);

#define PLACES_BYTES_MAX ((size_t)256)

struct placement_wish {
    enum placement_mode mode;
    char
        places[PLACES_BYTES_MAX]; /* of a pinned leader: separated by commas, the preferred first */
};

#define PLACEMENT_WISH_BYTES_MAX (PLACES_BYTES_MAX + 4)

/* Whether this is a list of places: at least one, and none of them empty. */
bool placement_places_are_valid(struct bytes places);

/* Which of these places names the member, by its region or its name: 0 is the first one, and
 * SIZE_MAX is none. */
size_t placement_places_find(const char *places, const char *region, const char *name);

/* Returns the length. */
size_t placement_wish_write(const struct placement_wish *wish,
                            char ret_text[static PLACEMENT_WISH_BYTES_MAX]);

/* False: a later version's, or nonsense. */
MUST_USE bool placement_wish_read(struct bytes text, struct placement_wish *ret_wish);

#endif
