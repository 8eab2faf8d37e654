#include "phalanx/config/mirror/source.h"

#include "phalanx/config/mirror/files.h"
#include "phalanx/output/output.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <unistd.h>

#define FILE_NAME ".source"
#define FORMAT \
    "%" PRIx64 " %" PRId64 " %" PRIx64 " %" PRIu64 " %" PRId64 " %" PRId64 " keys=%" PRId64 "\n"
#define FIELD_COUNT_MIN 6                                  /* 3.0 has stored no number of keys */
#define KEY_FORMAT "%" PRIx64 " %" PRId64 " %" PRIx64 "\n" /* a line for each of the oldest keys */
#define FILE_BYTES_MAX (160 + 64 * MIRROR_OLDEST_KEYS_MAX)
#define ACCEPT_FORMAT ".accept-%016" PRIx64

/* The revision of a cluster's first write. */
#define FIRST_REVISION 2

static struct mirror_source parse(const char *text) {
    struct mirror_source s = {0};
    if (sscanf(text, FORMAT, &s.cluster_id, &s.mod_revision, &s.oldest[0].identity, &s.first_at_ms,
               &s.first_revision, &s.last_change, &s.key_count) < FIELD_COUNT_MIN)
        return (struct mirror_source){0};
    for (size_t i = 0; i < MIRROR_OLDEST_KEYS_MAX && (text = strchr(text + 1, '\n')); i++) {
        struct mirror_key key = {0};
        if (sscanf(text, KEY_FORMAT, &key.identity, &key.mod_revision, &key.value_hash) == 3)
            s.oldest[i] = key;
    }
    return s;
}

struct mirror_source mirror_source_load(const struct mirror_tree *tree) {
    struct stat info;
    char text[FILE_BYTES_MAX] = "";
    int fd = openat(tree->state, FILE_NAME, O_RDONLY | O_CLOEXEC);
    struct mirror_source s = parse(read(fd, text, sizeof text - 1) > 0 ? text : "");
    (void)close(fd);
    if (fstatat(tree->state, MIRROR_MANIFEST_NAME, &info, 0) == 0)
        s.saved_at_ms = ((uint64_t)info.st_mtime * 1000) + (uint64_t)info.st_mtim.tv_nsec / 1000000;
    return s;
}

void mirror_source_save(const struct mirror_tree *tree, const struct mirror_source *s) {
    char text[FILE_BYTES_MAX];
    int len =
        snprintf(text, sizeof text, FORMAT, s->cluster_id, s->mod_revision, s->oldest[0].identity,
                 s->first_at_ms, s->first_revision, s->last_change, s->key_count);
    for (size_t i = 0; i < MIRROR_OLDEST_KEYS_MAX && s->oldest[i].identity != 0; i++)
        len += snprintf(text + len, sizeof text - (size_t)len, KEY_FORMAT, s->oldest[i].identity,
                        s->oldest[i].mod_revision, s->oldest[i].value_hash);
    if (!mirror_file_replace(tree->state, FILE_NAME, bytes_of_text(text)))
        cli_error("mirror: cannot record the cluster in %s: %s", tree->path, strerror(errno));
    (void)snprintf(text, sizeof text, ACCEPT_FORMAT, s->cluster_id);
    (void)unlinkat(tree->state, text, 0); /* it counts once */
}

static void keep_if_old(struct mirror_key *oldest, const struct kv_item *item, uint64_t identity) {
    for (size_t i = 0; i < MIRROR_OLDEST_KEYS_MAX; i++) {
        if (oldest[i].identity != 0 && oldest[i].create_revision <= item->create_revision)
            continue;
        memmove(&oldest[i + 1], &oldest[i], (MIRROR_OLDEST_KEYS_MAX - i - 1) * sizeof *oldest);
        oldest[i] = (struct mirror_key){identity, item->mod_revision, mirror_hash(item->value),
                                        item->create_revision};
        return;
    }
}

/* Two clusters can create the same key in the same revision, so the value is compared too. */
void mirror_source_add(struct mirror_source *now, const struct mirror_source *known,
                       const struct kv_item *item) {
    uint64_t identity =
        mirror_hash(item->key) + (uint64_t)item->create_revision + (uint64_t)item->lease;
    for (size_t i = 0; i < MIRROR_OLDEST_KEYS_MAX; i++) {
        const struct mirror_key *key = &known->oldest[i];
        if (key->identity != identity)
            continue;
        if (key->mod_revision != item->mod_revision || key->value_hash == mirror_hash(item->value))
            now->has_known_key = true;
    }
    if (item->mod_revision > now->mod_revision)
        now->mod_revision = item->mod_revision;
    now->key_count++;
    keep_if_old(now->oldest, item, identity);
}

/* Whether the cluster began after the known one, or reached a revision before the known one did. */
static bool has_other_times(const struct mirror_source *known, const struct mirror_source *now) {
    uint64_t existed_at_ms = known->first_at_ms != 0 ? known->first_at_ms : known->saved_at_ms;
    if (now->first_at_ms > existed_at_ms)
        return now->first_revision == FIRST_REVISION;
    return known->first_revision != 0 && now->first_revision >= known->first_revision &&
           now->first_at_ms != 0 && now->first_at_ms < known->first_at_ms;
}

/* Neither age nor a bumped revision is evidence: an unrelated cluster can have both. */
static bool shares_history(const struct mirror_source *known, const struct mirror_source *now) {
    if (now->revision < FIRST_REVISION || has_other_times(known, now))
        return false;
    if (now->first_at_ms != 0 && now->first_at_ms == known->first_at_ms)
        return true;
    if (known->cluster_id == 0) /* a crash came before the first record */
        return now->mod_revision != 0;
    if (now->cluster_id == known->cluster_id && now->revision >= known->mod_revision)
        return true;
    return now->has_known_key; /* a restore that has any of the mirrored keys has the oldest */
}

bool mirror_source_may_delete(const struct mirror_tree *tree, const struct mirror_source *known,
                              const struct mirror_source *now) {
    char accept[32];
    (void)snprintf(accept, sizeof accept, ACCEPT_FORMAT, now->cluster_id);
    if (shares_history(known, now) || faccessat(tree->state, accept, F_OK, 0) == 0)
        return true;
    (void)fprintf(stderr,
                  "phalanx: mirror: the cluster is %s, and has no key for %zu of the files, so all "
                  "files stay. Restore the cluster, or write the keys again. To follow it and "
                  "delete those files, run: touch",
                  now->revision <= 1 ? "new and empty" : "not the one that the files came from",
                  tree->deleted_count);
    mirror_tree_print_state_path(tree, accept);
    return false;
}
