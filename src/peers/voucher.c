/* What members say of the members, kept to be passed on.
 *
 * Say b is away while c is replaced by d, and then a is lost. b and d are a majority, but b has
 * never heard of d, and nobody is left to introduce it. So d kept what a had signed, and shows
 * it. */
#include "base/container.h"
#include "peers/internal.h"

#include <stdlib.h>
#include <string.h>

/* One note: u8 version, then each of them. */
#define NOTE_KEY "vouchers"
#define NOTE_VERSION 1
#define NOTE_BYTES_MAX (1 + MEMBERS_MAX * VOUCHER_BYTES_MAX)

struct vouchers_note {
    struct log_job job;
    struct callback written;
    struct peers *peers;
    size_t len;
    uint8_t value[NOTE_BYTES_MAX];
};

/* ---- As bytes -------------------------------------------------------------------------------- */

void peers__voucher_put(struct wire_writer *w, const struct voucher *voucher) {
    wire_put_u64(w, voucher->from);
    wire_put_u64(w, voucher->index);
    wire_put(w, voucher->key, sizeof voucher->key);
    wire_put(w, voucher->signature, sizeof voucher->signature);
    wire_put_u8(w, (uint8_t)voucher->count);
    for (size_t i = 0; i < voucher->count; i++)
        wire_put_u64(w, voucher->ids[i]);
}

static void get_bytes(struct wire_reader *r, uint8_t *memory, size_t len) {
    struct bytes bytes = wire_get(r, len);
    if (!r->has_failed)
        memcpy(memory, bytes.data, len);
}

bool peers__voucher_get(struct wire_reader *r, struct voucher *ret_voucher) {
    struct voucher voucher = {.from = wire_get_u64(r)};
    voucher.index = wire_get_u64(r);
    get_bytes(r, voucher.key, sizeof voucher.key);
    get_bytes(r, voucher.signature, sizeof voucher.signature);
    voucher.count = wire_get_u8(r);
    if (r->has_failed || voucher.count > MEMBERS_MAX)
        return false;
    for (size_t i = 0; i < voucher.count; i++)
        voucher.ids[i] = wire_get_u64(r);
    *ret_voucher = voucher;
    return !r->has_failed;
}

/* ---- Kept ------------------------------------------------------------------------------------ */

const struct voucher *peers__voucher_find(const struct vouchers *kept, raft_id signer) {
    for (size_t i = 0; i < kept->count; i++)
        if (kept->list[i].from == signer)
            return &kept->list[i];
    return NULL;
}

bool peers__voucher_is_newer(const struct vouchers *kept, const struct voucher *voucher) {
    const struct voucher *previous = peers__voucher_find(kept, voucher->from);
    if (previous)
        return voucher->index > previous->index;
    return kept->count < MEMBERS_MAX || voucher->index > kept->list[0].index;
}

static void drop(struct vouchers *kept, size_t at) {
    kept->count--;
    memmove(&kept->list[at], &kept->list[at + 1], (kept->count - at) * sizeof kept->list[0]);
}

/* Sorted, since who takes them in believes one because of those before it. */
void peers__voucher_keep(struct vouchers *kept, const struct voucher *voucher) {
    const struct voucher *previous = peers__voucher_find(kept, voucher->from);
    if (previous || kept->count == MEMBERS_MAX)
        drop(kept, previous ? (size_t)(previous - kept->list) : 0);
    size_t at = kept->count;
    while (at > 0 && kept->list[at - 1].index > voucher->index)
        at--;
    memmove(&kept->list[at + 1], &kept->list[at], (kept->count - at) * sizeof kept->list[0]);
    kept->list[at] = *voucher;
    kept->count++;
    kept->is_dirty = true;
}

/* ---- On the disk ----------------------------------------------------------------------------- */

enum status peers__vouchers_load(struct peers *peers) {
    uint8_t memory[NOTE_BYTES_MAX];
    struct vouchers *kept = &peers->vouchers;
    size_t len = 0;
    enum status status = store_log_note_read(peers->config.log, bytes_of_text(NOTE_KEY), memory,
                                             sizeof memory, &len);
    if (status == STATUS_NOT_FOUND)
        return STATUS_OK;
    if (status != STATUS_OK)
        return status;
    struct wire_reader r = wire_reader_of(bytes_of(memory, len));
    if (wire_get_u8(&r) != NOTE_VERSION)
        return STATUS_CORRUPT;
    while (r.len > 0 && kept->count < MEMBERS_MAX)
        if (!peers__voucher_get(&r, &kept->list[kept->count++]))
            return STATUS_CORRUPT;
    return wire_reader_is_done(&r) ? STATUS_OK : STATUS_CORRUPT;
}

static enum status write_note(struct log_job *job, struct store_log *log) {
    struct vouchers_note *note = CONTAINER_OF(job, struct vouchers_note, job);
    return store_log_note_write(log, bytes_of_text(NOTE_KEY), bytes_of(note->value, note->len));
}

/* On a full disk it is tried again. */
static void written(struct callback *event) {
    struct vouchers_note *note = CONTAINER_OF(event, struct vouchers_note, written);
    struct vouchers *kept = &note->peers->vouchers;
    kept->is_being_written = false;
    kept->is_dirty = kept->is_dirty || note->job.status != STATUS_OK;
    free(note);
}

void peers__vouchers_write(struct peers *peers) {
    struct vouchers *kept = &peers->vouchers;
    if (!kept->is_dirty || kept->is_being_written)
        return;
    struct vouchers_note *note = calloc(1, sizeof *note);
    CHECK(note);
    struct wire_writer w = wire_writer_of(note->value, sizeof note->value);
    wire_put_u8(&w, NOTE_VERSION);
    for (size_t i = 0; i < kept->count; i++)
        peers__voucher_put(&w, &kept->list[i]);
    note->peers = peers;
    note->len = w.len;
    note->job.write = write_note;
    note->job.done = callback_of(&note->written, written);
    kept->is_dirty = false;
    kept->is_being_written = true;
    log_writer_do(peers->config.writer, &note->job);
}
