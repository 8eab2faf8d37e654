/* What the fuzz targets of text formats share. */
#ifndef PHALANX_TEST_FUZZ_INPUT_H
#define PHALANX_TEST_FUZZ_INPUT_H

#include "base/bytes.h"
#include "base/check.h"

#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

/* A copy with a final zero. The caller frees it. */
static inline char *fuzz_text(const uint8_t *data, size_t len) {
    char *text = calloc(len + 1, 1);
    CHECK(text != NULL);
    memcpy(text, data, len);
    return text;
}

/* Each line has an allocation of its own, so that ASan notices a read beyond it. */
#define FUZZ_LINES_MAX 64
struct fuzz_lines {
    size_t count;
    char *lines[FUZZ_LINES_MAX + 1]; /* ends with NULL */
};

static inline struct fuzz_lines fuzz_lines_of(const uint8_t *data, size_t len) {
    struct fuzz_lines split = {0};
    for (size_t at = 0; at < len && split.count < FUZZ_LINES_MAX;) {
        const uint8_t *end = memchr(data + at, '\n', len - at);
        size_t line_len = end ? (size_t)(end - data) - at : len - at;
        split.lines[split.count++] = fuzz_text(data + at, line_len);
        at += line_len + 1;
    }
    return split;
}

static inline void fuzz_lines_close(struct fuzz_lines *split) {
    while (split->count > 0)
        free(split->lines[--split->count]);
}

/* A file in memory with these bytes, positioned at its start. The caller closes it. */
static inline int fuzz_file(const uint8_t *data, size_t len) {
    int fd = memfd_create("input", MFD_CLOEXEC);
    CHECK(fd >= 0 && pwrite(fd, data, len, 0) == (ssize_t)len);
    return fd;
}

#endif
