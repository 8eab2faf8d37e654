/* The durable notes. Each has one write in flight at most, and a failed one is repeated. */
#include "lifecycle/internal.h"

const char *lifecycle_note_key(enum lifecycle_note note) {
    static const char *const keys[LIFECYCLE_NOTE_COUNT] = {
        [LIFECYCLE_NOTE_BOOTSTRAP] = "bootstrap", [LIFECYCLE_NOTE_MEMBER] = "member",
        [LIFECYCLE_NOTE_RESTORED] = "restored",   [LIFECYCLE_NOTE_RELATED] = "related",
        [LIFECYCLE_NOTE_EMPTY] = "began-empty",   [LIFECYCLE_NOTE_SOURCE] = "source",
        [LIFECYCLE_NOTE_SEALING] = "sealing",     [LIFECYCLE_NOTE_SEALED] = "sealed",
        [LIFECYCLE_NOTE_SERVED] = "served",       [LIFECYCLE_NOTE_STANDBY] = "standby",
        [LIFECYCLE_NOTE_ALONE] = "began-alone",
    };
    return keys[note];
}

struct bytes lifecycle__note(const struct lifecycle *l, enum lifecycle_note note) {
    return bytes_of(l->notes[note].value.data, l->notes[note].value.len);
}

void lifecycle__load_note(struct lifecycle *l, enum lifecycle_note note, struct bytes value) {
    struct lifecycle_value *to = &l->notes[note].value;
    CHECK(value.len <= sizeof to->data);
    to->len = value.len;
    if (value.len > 0)
        memcpy(to->data, value.data, value.len);
}

static void begin_write(struct lifecycle *l, enum lifecycle_note note) {
    struct lifecycle_stored *stored = &l->notes[note];
    stored->writing = stored->value;
    stored->write = LIFECYCLE_WRITE_IN_FLIGHT;
    stored->is_outdated = false;
    lifecycle__do(l, (struct lifecycle_action){.kind = LIFECYCLE_ACTION_WRITE_NOTE,
                                               .write = {note, bytes_of(stored->writing.data,
                                                                        stored->writing.len)}});
}

void lifecycle__write_note(struct lifecycle *l, enum lifecycle_note note, struct bytes value) {
    lifecycle__load_note(l, note, value);
    if (l->notes[note].write == LIFECYCLE_WRITE_IN_FLIGHT)
        l->notes[note].is_outdated = true;
    else
        begin_write(l, note);
}

void lifecycle__clear_note(struct lifecycle *l, enum lifecycle_note note) {
    if (l->notes[note].value.len > 0)
        lifecycle__write_note(l, note, (struct bytes){0});
}

void lifecycle__note_written(struct lifecycle *l, enum lifecycle_note note, bool is_done) {
    struct lifecycle_stored *stored = &l->notes[note];
    const struct bootstrap_event durable = {.kind = BOOTSTRAP_EVENT_DURABLE,
                                            .durable = l->record_number};
    CHECK(stored->write == LIFECYCLE_WRITE_IN_FLIGHT);
    stored->write = is_done ? LIFECYCLE_WRITE_NONE : LIFECYCLE_WRITE_FAILED;
    if (stored->is_outdated)
        begin_write(l, note);
    else if (is_done && note == LIFECYCLE_NOTE_BOOTSTRAP)
        CHECK(lifecycle__tell_bootstrap(l, durable) == STATUS_OK);
}

void lifecycle__retry_notes(struct lifecycle *l) {
    for (enum lifecycle_note note = 0; note < LIFECYCLE_NOTE_COUNT; note++)
        if (l->notes[note].write == LIFECYCLE_WRITE_FAILED)
            begin_write(l, note);
}
