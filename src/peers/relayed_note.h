/* The bytes of a note that takes a detour (detour/detour.h), after its first byte: the stamp as
 * four u64, and then the note as it would be sent on a link. */
#ifndef PHALANX_PEERS_RELAYED_NOTE_H
#define PHALANX_PEERS_RELAYED_NOTE_H

#include "base/wire.h"
#include "detour/detour.h"

#define RELAYED_NOTE_STAMP_BYTES (4 * sizeof(uint64_t))

struct relayed_note {
    struct detour_stamp stamp;
    struct bytes note; /* borrowed; not empty */
};

void relayed_note_put(struct wire_writer *w, const struct relayed_note *relayed);
/* False: the bytes are too few. */
MUST_USE bool relayed_note_get(struct bytes bytes, struct relayed_note *ret_relayed);

#endif
