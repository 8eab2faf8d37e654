#include "os/key_file.h"

#include "base/text.h"
#include "os/text_file.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#define LINE_BYTES_MAX 1024

/* Whitespace inside a key is kept, so that the key is rejected later. */
static void put_keys(struct text_writer *w, char *line) {
    static const char around[] = " \t\n\"'";
    line[strcspn(line, "#")] = '\0';
    for (char *key; (key = strsep(&line, ","));) {
        key += strspn(key, around);
        size_t len = strlen(key);
        while (len > 0 && strchr(around, key[len - 1]))
            len--;
        text_put(w, w->len > 0 && len > 0 ? "," : "");
        text_put_bytes(w, bytes_of(key, len));
    }
}

bool key_file_read(const char *path, char *ret_keys, size_t capacity) {
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    FILE *file = text_file_open(fd);
    struct text_writer w = text_writer_of(ret_keys, capacity - 1);
    char line[LINE_BYTES_MAX];
    while (!w.is_cut && fgets(line, sizeof line, file)) {
        w.is_cut = !strchr(line, '\n') && !feof(file);
        put_keys(&w, line);
    }
    ret_keys[w.len] = '\0';
    bool is_read = !w.is_cut && !ferror(file);
    int error = w.is_cut ? EFBIG : errno;
    (void)fclose(file); /* both were only read */
    (void)close(fd);
    errno = error;
    return is_read;
}

bool key_file_is_exposed(const char *path) {
    struct stat info;
    return stat(path, &info) == 0 && S_ISREG(info.st_mode) && (info.st_mode & S_IROTH);
}
