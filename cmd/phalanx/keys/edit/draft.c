#include "phalanx/keys/edit/draft.h"

#include "base/bounds.h"
#include "phalanx/output/output.h"
#include "phalanx/shared/spool.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define NAME_LEN_MAX ((size_t)64)

/* The largest request, in hexadecimal digits with spaces between them. */
#define TEXT_BYTES_MAX (3 * LARGE_REQUEST_BYTES_MAX)

/* With less free space than this plus the file's size, the disk counts as full. */
#define SPARE_BYTES ((off_t)(32 * KIB))

/* The name needs no quotes in a shell. A long one keeps its end, which has the extension. */
static void name_after(struct bytes key, char ret_name[static NAME_LEN_MAX + 1]) {
    size_t len = 0;
    while (len < least(key.len, NAME_LEN_MAX) && key.data[key.len - len - 1] != '/')
        len++;
    for (size_t i = 0; i < len; i++) {
        uint8_t c = key.data[key.len - len + i];
        ret_name[i] = (char)(isalnum(c) || c == '.' || c == '-' ? c : '_');
    }
    ret_name[len] = '\0';
    if (strspn(ret_name, ".") == len)
        (void)snprintf(ret_name, NAME_LEN_MAX + 1, "value");
}

static bool write_file(const char *path, struct bytes text) {
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    FILE *file = fd >= 0 ? fdopen(fd, "w") : NULL;
    if (file == NULL)
        return false;
    bool is_written = fwrite(text.data, 1, text.len, file) == text.len;
    return fclose(file) == 0 && is_written;
}

bool cli_draft_create(struct cli_draft *draft, struct bytes key, const char *extension,
                      struct bytes text) {
    char name[NAME_LEN_MAX + 1];
    name_after(key, name);
    (void)snprintf(draft->directory, sizeof draft->directory, "%s/phalanx-edit-XXXXXX",
                   cli_spool_directory());
    bool has_directory = mkdtemp(draft->directory) != NULL;
    (void)snprintf(draft->path, sizeof draft->path, "%s/%s%s", draft->directory, name,
                   strchr(name, '.') != NULL ? "" : extension);
    if (has_directory && write_file(draft->path, text))
        return true;
    cli_error("edit: cannot create a file in %s: %s; set TMPDIR to another directory",
              cli_spool_directory(), strerror(errno));
    if (has_directory)
        cli_draft_delete(draft);
    return false;
}

static char *read_all(FILE *file, size_t *ret_len) {
    struct stat info;
    if (fstat(fileno(file), &info) != 0)
        return NULL;
    if ((uint64_t)info.st_size > TEXT_BYTES_MAX) {
        errno = EFBIG;
        return NULL;
    }
    char *text = calloc((size_t)info.st_size + 1, 1);
    CHECK(text != NULL);
    *ret_len = fread(text, 1, (size_t)info.st_size, file);
    if (!ferror(file))
        return text;
    free(text);
    return NULL;
}

/* The file is opened anew, because many editors replace it when they save. */
char *cli_draft_read(const struct cli_draft *draft, size_t *ret_len) {
    FILE *file = fopen(draft->path, "re");
    if (file == NULL)
        return NULL;
    char *text = read_all(file, ret_len);
    int error = errno;
    (void)fclose(file); /* it was only read */
    errno = error;
    return text;
}

/* Unlike statvfs(), an allocation also notices a quota. */
static bool has_space(const struct cli_draft *draft, off_t bytes) {
    char path[sizeof draft->path];
    (void)snprintf(path, sizeof path, "%s/space-XXXXXX", draft->directory);
    int fd = mkostemp(path, O_CLOEXEC);
    if (fd < 0)
        return false;
    (void)unlink(path); /* or else it is deleted with the directory */
    int error = posix_fallocate(fd, 0, bytes);
    (void)close(fd); /* it has no data */
    return error == 0;
}

void cli_draft_observe(struct cli_draft *draft) {
    struct stat now;
    if (stat(draft->path, &now) != 0 || (uint64_t)now.st_size > TEXT_BYTES_MAX)
        return; /* reading it fails too */
    if (now.st_size != draft->seen.st_size || now.st_mtim.tv_sec != draft->seen.st_mtim.tv_sec ||
        now.st_mtim.tv_nsec != draft->seen.st_mtim.tv_nsec)
        draft->may_be_cut = !has_space(draft, now.st_size + SPARE_BYTES);
    draft->seen = now;
}

static const char *next_file(DIR *directory) {
    for (const struct dirent *entry; (entry = readdir(directory)) != NULL;)
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
            return entry->d_name;
    return NULL;
}

bool cli_draft_has_other_files(const struct cli_draft *draft) {
    DIR *directory = opendir(draft->directory);
    if (directory == NULL)
        return false;
    const char *name = next_file(directory);
    if (name != NULL && strcmp(name, strrchr(draft->path, '/') + 1) == 0)
        name = next_file(directory);
    bool has_other = name != NULL;
    (void)closedir(directory); /* it was only read */
    return has_other;
}

/* Errors are ignored: what remains is still private. */
void cli_draft_delete(const struct cli_draft *draft) {
    DIR *directory = opendir(draft->directory);
    if (directory == NULL)
        return;
    for (const char *name; (name = next_file(directory)) != NULL;)
        (void)unlinkat(dirfd(directory), name, 0);
    (void)closedir(directory);
    (void)rmdir(draft->directory);
}
