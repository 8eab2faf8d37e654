/* The bundle: a POSIX tar archive with the result, and a folder of pages for each member. */
#include "os/clock.h"
#include "phalanx/monitoring/doctor/doctor.h"

#include <fcntl.h>
#include <inttypes.h>
#include <json-c/json.h>
#include <json-c/json_visit.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zlib.h>

#define BLOCK_BYTES ((size_t)512)

static const char *const file_names[DOCTOR_PAGE_COUNT] = {
    [DOCTOR_STATUS] = "status.json",   [DOCTOR_SETTINGS] = "settings.txt",
    [DOCTOR_METRICS] = "metrics.txt",  [DOCTOR_LOG] = "log.json",
    [DOCTOR_HISTORY] = "history.json",
};

/* The ustar format. Numbers are octal text. */
struct header {
    char name[100], mode[8], user[8], group[8], size[12], time[12], checksum[8];
    char type, link[100], magic[6], version[2], unused[247];
};
_Static_assert(sizeof(struct header) == BLOCK_BYTES, "a header is one block");

static const char zeros[2 * BLOCK_BYTES];

/* Appends a file to the archive. Write errors are detected when the archive is closed. */
static void put_file(gzFile out, const char *folder, const char *name, const char *text) {
    size_t len = strlen(text);
    struct header header = {.mode = "0000600",
                            .user = "0000000",
                            .group = "0000000",
                            .type = '0',
                            .magic = "ustar",
                            .version = {'0', '0'}};
    (void)snprintf(header.name, sizeof header.name, "phalanx-doctor/%s%s", folder, name);
    (void)snprintf(header.size, sizeof header.size, "%011o", (unsigned)len);
    (void)snprintf(header.time, sizeof header.time, "%011o", (unsigned)(clock_unix_ms() / 1000));
    memset(header.checksum, ' ', sizeof header.checksum);
    unsigned sum = 0;
    for (size_t i = 0; i < sizeof header; i++)
        sum += ((const uint8_t *)&header)[i];
    (void)snprintf(header.checksum, sizeof header.checksum, "%06o", sum & 0777777);
    (void)gzfwrite(&header, 1, sizeof header, out);
    (void)gzfwrite(text, 1, len, out);
    (void)gzfwrite(zeros, 1, -len % BLOCK_BYTES, out);
}

/* Hides the prefixes of read rules and of hot keys, because they reveal key names. */
static int hide_prefix(json_object *value, int flags, json_object *parent, const char *name,
                       size_t *index, void *context) {
    (void)flags, (void)parent, (void)index, (void)context;
    if (name && strcmp(name, "prefix") == 0 && json_object_get_string_len(value) > 0)
        CHECK(json_object_set_string(value, "(hidden)"));
    return JSON_C_VISIT_RETURN_CONTINUE;
}

static void put_json(gzFile out, const char *folder, const char *name, const char *text) {
    json_object *page = json_tokener_parse(text);
    CHECK(json_c_visit(page, 0, hide_prefix, NULL) == 0);
    put_file(out, folder, name,
             json_object_to_json_string_ext(page, JSON_C_TO_STRING_PRETTY |
                                                      JSON_C_TO_STRING_NOSLASHESCAPE));
    json_object_put(page);
}

/* The folder name has the member's truncated name and its identity, since names can collide. */
static void put_member(gzFile out, const struct doctor_member *m) {
    char folder[72];
    (void)snprintf(folder, sizeof folder, "%.*s-%016" PRIx64 "/",
                   (int)least(strcspn(m->name, "/"), 50), m->name, m->identity);
    for (enum doctor_page page = 0; page < DOCTOR_PAGE_COUNT; page++)
        if (m->pages[page])
            (strstr(file_names[page], ".json") ? put_json : put_file)(out, folder, file_names[page],
                                                                      m->pages[page]);
}

/* Follows links such as /dev/stdout, but none that another user has planted. */
static int link_flag(const char *path) {
    struct stat info;
    bool is_trusted = lstat(path, &info) == 0 && S_ISLNK(info.st_mode) &&
                      (info.st_uid == 0 || info.st_uid == geteuid());
    return is_trusted ? 0 : O_NOFOLLOW;
}

bool doctor_write_bundle(const struct doctor *d, const char *result) {
    const char *path = d->flags->bundle;
    bool is_plain = strlen(path) >= 4 && strcmp(path + strlen(path) - 4, ".tar") == 0;
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | link_flag(path), 0600);
    if (fd < 0)
        return false;
    gzFile out = gzdopen(fd, is_plain ? "wT" : "w");
    CHECK(out != NULL);
    put_json(out, "", "doctor.json", result);
    for (size_t i = 0; i < d->member_count; i++)
        put_member(out, &d->members[i]);
    bool is_written = gzfwrite(zeros, sizeof zeros, 1, out) == 1;
    return gzclose(out) == Z_OK && is_written;
}
