#include "os/stack_trace.h"

#include "os/logger.h"

#include <execinfo.h>
#include <link.h>
#include <sodium.h>
#include <string.h>

#define FRAMES_MAX 48
#define BUILD_ID_BYTES_MAX ((size_t)32)

struct frame {
    uintptr_t address;
    const char *module; /* NULL: no module contains the address */
    uintptr_t offset;
    char build_id[2 * BUILD_ID_BYTES_MAX + 1]; /* hexadecimal; empty: the module has none */
};

static size_t padded(size_t bytes) {
    return (bytes + 3) & ~(size_t)3;
}

static void read_build_id(const uint8_t *notes, size_t len, struct frame *frame) {
    ElfW(Nhdr) note;
    for (size_t at = 0; at + sizeof note <= len; at += padded(note.n_descsz)) {
        memcpy(&note, notes + at, sizeof note);
        at += sizeof note + padded(note.n_namesz);
        if (note.n_type != NT_GNU_BUILD_ID || note.n_descsz > BUILD_ID_BYTES_MAX ||
            at + note.n_descsz > len)
            continue;
        sodium_bin2hex(frame->build_id, sizeof frame->build_id, notes + at, note.n_descsz);
    }
}

static bool contains(const struct dl_phdr_info *module, uintptr_t offset) {
    for (size_t i = 0; i < module->dlpi_phnum; i++) {
        const ElfW(Phdr) *segment = &module->dlpi_phdr[i];
        if (segment->p_type == PT_LOAD && offset - segment->p_vaddr < segment->p_memsz)
            return true;
    }
    return false;
}

static int find_module(struct dl_phdr_info *module, size_t size, void *context) {
    struct frame *frame = context;
    (void)size;
    if (!contains(module, frame->address - module->dlpi_addr))
        return 0;
    frame->module = module->dlpi_name[0] != '\0' ? module->dlpi_name : "phalanx-server";
    frame->offset = frame->address - module->dlpi_addr;
    for (size_t i = 0; i < module->dlpi_phnum; i++) {
        const ElfW(Phdr) *segment = &module->dlpi_phdr[i];
        if (segment->p_type == PT_NOTE) /* NOLINTNEXTLINE(performance-no-int-to-ptr) */
            read_build_id((const uint8_t *)(module->dlpi_addr + segment->p_vaddr), segment->p_memsz,
                          frame);
    }
    return 1;
}

void stack_trace_prepare(void) {
    void *address;
    (void)backtrace(&address, 1); /* only for its side effect */
}

void stack_trace_log(void) {
    void *addresses[FRAMES_MAX];
    int count = backtrace(addresses, FRAMES_MAX);
    for (int i = 1; i < count; i++) {
        /* A return address can belong to the next source line, and the byte before it cannot. */
        struct frame frame = {.address = (uintptr_t)addresses[i] - 1};
        (void)dl_iterate_phdr(find_module, &frame); /* `frame.module` tells the result */
        log_error("stack trace", log_u64("frame", (uint64_t)i),
                  log_text("module", frame.module ? frame.module : "unknown"),
                  log_hex("offset", frame.module ? frame.offset : frame.address),
                  log_text("build_id", frame.build_id));
    }
}
