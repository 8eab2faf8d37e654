#include "phalanx/config/push/env_file.h"

#include "phalanx/output/output.h"
#include "phalanx/shared/dotenv/dotenv.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

static bool is_stdin(const char *path) {
    return strcmp(path, "-") == 0;
}

bool push_is_env_file(const char *path) {
    struct stat info;
    return is_stdin(path) || (stat(path, &info) == 0 && !S_ISDIR(info.st_mode));
}

static bool read_path(struct cli_dotenv *file, const char *path) {
    int fd = is_stdin(path) ? dup(STDIN_FILENO) : open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return FAILURE(&file->refusal, false, "cannot read it: %s", strerror(errno));
    bool is_read = cli_dotenv_read(file, fd);
    (void)close(fd); /* it was only read */
    return is_read;
}

/* An empty input is what a failed command leaves in a pipe. */
static bool add_items(struct cli_dotenv *file, size_t name_bytes_max, struct cli_folder *folder) {
    if (file->variables == NULL)
        return FAILURE(&file->refusal, false, "it sets no variable");
    for (const struct cli_dotenv_variable *v = file->variables; v != NULL; v = v->next) {
        const struct bytes name = bytes_of_text(v->name), value = bytes_of_text(v->value);
        if (name.len > name_bytes_max)
            return FAILURE(&file->refusal, false, "line %zu: the key would exceed %zu bytes",
                           v->line, KEY_BYTES_MAX);
        struct cli_folder_item *item = cli_folder_add(folder, name);
        item->value = arena_copy(&folder->arena, value);
        CHECK(item->value.len == value.len && (item->value.data != NULL || value.len == 0));
    }
    return true;
}

bool push_env_file_read(const char *path, const struct cli_place *target,
                        struct cli_folder *folder) {
    struct cli_dotenv file = {0};
    bool is_read = read_path(&file, path) && add_items(&file, KEY_BYTES_MAX - target->len, folder);
    if (!is_read)
        cli_error("push: nothing was changed: %s: %s", is_stdin(path) ? "stdin" : path,
                  file.refusal.text);
    cli_dotenv_close(&file);
    return is_read;
}
