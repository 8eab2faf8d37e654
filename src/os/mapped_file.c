#include "os/mapped_file.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

static bool map(struct mapped_file *file) {
    struct stat info;
    if (fstat(file->fd, &info) != 0)
        return false;
    if (!S_ISREG(info.st_mode)) {
        errno = S_ISDIR(info.st_mode) ? EISDIR : ESPIPE;
        return false;
    }
    size_t len = (size_t)info.st_size;
    void *data = len > 0 ? mmap(NULL, len, PROT_READ, MAP_SHARED, file->fd, 0) : NULL;
    if (data == MAP_FAILED)
        return false;
    file->bytes = bytes_of(data, len);
    return true;
}

enum status mapped_file_open(const char *path, struct mapped_file *ret_file) {
    struct mapped_file file = {.fd = open(path, O_RDONLY | O_CLOEXEC), .is_open = true};
    if (file.fd < 0)
        return errno == ENOENT ? STATUS_NOT_FOUND : STATUS_IO;
    if (!map(&file)) {
        mapped_file_close(&file);
        return STATUS_IO;
    }
    *ret_file = file;
    return STATUS_OK;
}

bool mapped_file_load(const struct mapped_file *file) {
    enum { POPULATE_READ = 22 }; /* MADV_POPULATE_READ, which glibc before 2.35 lacks */
    return madvise((void *)file->bytes.data, file->bytes.len, POPULATE_READ) == 0 ||
           errno != EFAULT;
}

bool mapped_file_make_private(const struct mapped_file *file) {
    return mmap((void *)file->bytes.data, file->bytes.len, PROT_READ | PROT_WRITE,
                MAP_PRIVATE | MAP_FIXED | MAP_NORESERVE, file->fd, 0) != MAP_FAILED;
}

/* The first write to a page of a private mapping copies that page. */
void mapped_file_pin(struct bytes part) {
    volatile uint8_t *data = (volatile uint8_t *)part.data;
    size_t page_bytes = (size_t)sysconf(_SC_PAGESIZE);
    for (size_t at = 0; at < part.len; at += page_bytes - (uintptr_t)(data + at) % page_bytes)
        data[at] = data[at];
}

void mapped_file_close(struct mapped_file *file) {
    int error = errno;
    if (file->bytes.len > 0)
        (void)munmap((void *)file->bytes.data, file->bytes.len); /* the mapping is valid */
    if (file->is_open)
        (void)close(file->fd); /* only read from */
    *file = (struct mapped_file){0};
    errno = error;
}
