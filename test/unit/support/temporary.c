#include "support/temporary.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <cmocka.h>

/* The folder of this program, with one folder for each case. cmocka does not tell a teardown
 * whether its case has failed, so all of them stay until the exit status is known. */
static char root[TEMPORARY_PATH_BYTES / 2];
static pid_t owner; /* a fork that exits must not remove the folder */

static int remove_one(const char *path, const struct stat *info, int kind, struct FTW *walk) {
    (void)info, (void)kind, (void)walk;
    return remove(path);
}

static void remove_unless_failed(int status, void *context) {
    (void)context;
    if (getpid() == owner && (status == 0 || status == 77))
        (void)nftw(root, remove_one, 16, FTW_DEPTH | FTW_PHYS);
    else if (getpid() == owner)
        (void)fprintf(stderr, "kept the data of all cases in %s\n", root);
}

static void create_root(void) {
    const char *base = getenv("TMPDIR");
    (void)snprintf(root, sizeof root, "%s/phalanx-test-XXXXXX", base ? base : "/tmp");
    assert_non_null(mkdtemp(root));
    owner = getpid();
    assert_int_equal(on_exit(remove_unless_failed, NULL), 0);
}

int temporary_setup(void **state) {
    static unsigned count;
    struct temporary *t = calloc(1, sizeof *t);
    assert_non_null(t);
    if (count == 0)
        create_root();
    (void)snprintf(t->path, sizeof t->path, "%s/%u", root, ++count);
    assert_int_equal(mkdir(t->path, 0700), 0);
    print_message("[   DATA   ] %s\n", t->path);
    *state = t;
    return 0;
}

int temporary_teardown(void **state) {
    struct temporary *t = *state;
    if (t->is_mounted)
        (void)umount2(t->path, MNT_DETACH);
    free(t);
    return 0;
}

const char *temporary_path(const struct temporary *t, const char *name) {
    static char paths[4][2 * TEMPORARY_PATH_BYTES];
    static size_t next;
    char *path = paths[next++ % 4];
    (void)snprintf(path, sizeof paths[0], "%s/%s", t->path, name);
    return path;
}

void temporary_write(const struct temporary *t, const char *name, const char *text) {
    char path[512];
    (void)snprintf(path, sizeof path, "%s", temporary_path(t, name));
    size_t skipped = strlen(path) - strlen(name);
    for (char *at = strchr(path + skipped, '/'); at; at = strchr(at + 1, '/')) {
        *at = '\0';
        (void)mkdir(path, 0700);
        *at = '/';
    }
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    assert_true(fputs(text, file) >= 0);
    assert_int_equal(fclose(file), 0);
}

bool temporary_mount(struct temporary *t, size_t bytes) {
    char options[64];
    (void)snprintf(options, sizeof options, "size=%zu,mode=0755", bytes);
    t->is_mounted = mount("tmpfs", t->path, "tmpfs", MS_NOSUID | MS_NODEV, options) == 0;
    return t->is_mounted;
}

void temporary_fill(const struct temporary *t, size_t spare) {
    struct statvfs info;
    assert_int_equal(statvfs(t->path, &info), 0);
    size_t bytes = (size_t)info.f_bavail * info.f_frsize;
    int fd = open(temporary_path(t, "filler"), O_WRONLY | O_CREAT, 0600);
    assert_true(fd >= 0);
    if (bytes > spare)
        assert_int_equal(posix_fallocate(fd, 0, (off_t)(bytes - spare)), 0);
    (void)close(fd);
}

void temporary_unfill(const struct temporary *t) {
    assert_int_equal(unlink(temporary_path(t, "filler")), 0);
}

static char *read_file(const char *path, size_t *ret_len) {
    struct stat info;
    FILE *file = fopen(path, "rb");
    assert_non_null(file);
    assert_int_equal(fstat(fileno(file), &info), 0);
    char *data = malloc((size_t)info.st_size);
    assert_non_null(data);
    *ret_len = fread(data, 1, (size_t)info.st_size, file);
    (void)fclose(file);
    return data;
}

void temporary_flip(const char *path, const void *text, size_t len, long offset) {
    size_t size;
    char *data = read_file(path, &size);
    char *end = data + size;
    char *place = memmem(data, size, text, len);
    int fd = open(path, O_WRONLY);
    assert_non_null(place);
    assert_true(fd >= 0);
    for (; place; place = memmem(place + 1, (size_t)(end - place - 1), text, len)) {
        char changed = (char)(place[offset] ^ 0x10);
        assert_int_equal(pwrite(fd, &changed, 1, place - data + offset), 1);
    }
    (void)close(fd);
    free(data);
}

void temporary_truncate(const char *path, size_t bytes) {
    assert_int_equal(truncate(path, (off_t)bytes), 0);
}
