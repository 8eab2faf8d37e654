#include "sim/folders.h"

#include "base/bounds.h"
#include "base/check.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

void sim_folder_each(const char *folder, sim_path_visit *visit, void *context) {
    DIR *listing = opendir(folder);
    const struct dirent *entry;
    char path[SIM_PATH_BYTES];
    while (listing && (entry = readdir(listing)) != NULL) {
        if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0)
            continue;
        CHECK(snprintf(path, sizeof path, "%s/%s", folder, entry->d_name) < SIM_PATH_BYTES);
        visit(context, path);
    }
    if (listing)
        (void)closedir(listing);
}

static void remove_entry(void *context, const char *path) {
    (void)context;
    sim_path_remove(path);
}

void sim_path_remove(const char *path) {
    if (unlink(path) == 0 || errno == ENOENT) /* two may tidy up at a time */
        return;
    sim_folder_each(path, remove_entry, NULL);
    (void)rmdir(path);
}

static void copy_bytes(int from, int to) {
    static uint8_t memory[64 * KIB];
    off_t at = lseek(from, 0, SEEK_DATA);
    while (at >= 0) {
        off_t end = lseek(from, at, SEEK_HOLE);
        while (at < end) {
            size_t wanted = end - at < (off_t)sizeof memory ? (size_t)(end - at) : sizeof memory;
            CHECK(pread(from, memory, wanted, at) == (ssize_t)wanted);
            CHECK(pwrite(to, memory, wanted, at) == (ssize_t)wanted);
            at += (off_t)wanted;
        }
        at = lseek(from, end, SEEK_DATA);
    }
}

static void copy_file(const char *path, const char *copy, const struct stat *info) {
    int source = open(path, O_RDONLY | O_CLOEXEC);
    int target = open(copy, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    CHECK(source >= 0 && target >= 0 && ftruncate(target, info->st_size) == 0);
    copy_bytes(source, target);
    (void)close(source);
    (void)close(target);
}

static void copy_entry(void *context, const char *path) {
    const char *const *folder = context;
    char copy[SIM_PATH_BYTES];
    CHECK(snprintf(copy, sizeof copy, "%s%s", *folder, strrchr(path, '/')) < SIM_PATH_BYTES);
    sim_path_copy(path, copy);
}

void sim_path_copy(const char *path, const char *copy) {
    struct stat info;
    CHECK(stat(path, &info) == 0);
    if (!S_ISDIR(info.st_mode)) {
        copy_file(path, copy, &info);
        return;
    }
    CHECK(mkdir(copy, 0700) == 0);
    sim_folder_each(path, copy_entry, &copy);
}
