#include "peers/relayed_note.h"

void relayed_note_put(struct wire_writer *w, const struct relayed_note *relayed) {
    wire_put_u64(w, relayed->stamp.from);
    wire_put_u64(w, relayed->stamp.to);
    wire_put_u64(w, relayed->stamp.from_nonce);
    wire_put_u64(w, relayed->stamp.to_nonce);
    wire_put(w, relayed->note.data, relayed->note.len);
}

bool relayed_note_get(struct bytes bytes, struct relayed_note *ret_relayed) {
    struct wire_reader r = wire_reader_of(bytes);
    if (bytes.len <= RELAYED_NOTE_STAMP_BYTES)
        return false;
    ret_relayed->stamp.from = wire_get_u64(&r);
    ret_relayed->stamp.to = wire_get_u64(&r);
    ret_relayed->stamp.from_nonce = wire_get_u64(&r);
    ret_relayed->stamp.to_nonce = wire_get_u64(&r);
    ret_relayed->note = bytes_of(r.data, r.len);
    return true;
}
