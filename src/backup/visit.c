/* What the lifecycle does in the archive: heartbeats, seals, and surveys of its clusters. */
#include "backup/internal.h"
#include "base/mix.h"

#include <inttypes.h>
#include <stdio.h>

/* A bucket charges for each page of a listing. */
#define PAGE_OBJECTS 1000
#define BUCKET_COST 6

static const char *print_heartbeat_name(char name[BACKUP_NAME_BYTES], uint64_t cluster_id) {
    (void)snprintf(name, BACKUP_NAME_BYTES, "%016" PRIx64 "/heartbeat", cluster_id);
    return name;
}

/* ---- Writing ------------------------------------------------------------------------------- */

/* A heartbeat must not create a folder at a wrong URL, or where a mount is missing. */
static enum status find_own_folder(struct backup_archive *a, const struct node_visit *visit) {
    enum status status = backup__list_bases(a, visit->cluster_id);
    a->has_own_folder = a->count > 0;
    if (status != STATUS_OK || a->has_own_folder || visit->source.seal == 0)
        return status;
    status = backup__list_seals(a, visit->source.cluster_id);
    a->has_own_folder = a->notes.count > 0;
    return status;
}

static enum status write_heartbeat(struct backup_archive *a, const struct node_visit *visit) {
    char name[BACKUP_NAME_BYTES];
    uint64_t beat = backup__new_id(0);
    a->storage->needs_folder = a->has_own_folder;
    enum status status = a->has_own_folder ? STATUS_OK : find_own_folder(a, visit);
    if (!a->has_own_folder)
        return status;
    if (!backup__seal(&a->keys, print_heartbeat_name(name, visit->cluster_id),
                      bytes_of(&beat, sizeof beat), &a->sealed))
        return FAILURE(&a->failure, STATUS_NO_MEMORY, "out of memory");
    status = a->storage->put(a->storage, name, backup__bytes(&a->sealed));
    a->has_own_folder = status == STATUS_OK;
    return status;
}

static enum status write_all(struct backup_archive *a, const struct node_visit *visit) {
    enum status status = STATUS_OK;
    a->storage->needs_folder = false;
    if (visit->withdrawn.cluster_id != 0)
        status = backup__write_seal(a, visit->withdrawn, true);
    if (status == STATUS_OK && visit->written.cluster_id != 0)
        status = backup__write_seal(a, visit->written, false);
    return status == STATUS_OK && visit->writes_heartbeat ? write_heartbeat(a, visit) : status;
}

/* ---- Reading ------------------------------------------------------------------------------- */

static struct node_archived *add_cluster(struct backup_archive *a, struct backup_survey *survey) {
    a->clusters = reallocarray(a->clusters, survey->count + 1, sizeof *a->clusters);
    CHECK(a->clusters != NULL);
    survey->clusters = a->clusters;
    return &a->clusters[survey->count++];
}

static enum status read_seals(struct backup_archive *a, const struct node_visit *visit,
                              struct backup_survey *survey) {
    enum status status = backup__list_seals(a, visit->cluster_id);
    *add_cluster(a, survey) = backup_describe(a, visit->cluster_id);
    /* A starting node must learn of its own seal before its hold ends. */
    bool is_decided = !visit->writes_heartbeat && a->clusters[0].seal != 0;
    if (status != STATUS_OK || visit->source.seal == 0 || is_decided)
        return status;
    status = backup__list_seals(a, visit->source.cluster_id);
    *add_cluster(a, survey) = backup_describe(a, visit->source.cluster_id);
    if (!backup__is_overruled(a, &visit->source))
        return status;
    status = backup__list_facts(a, visit->cluster_id);
    a->clusters[0].is_overruled = status == STATUS_OK;
    a->clusters[0].has_facts = a->notes.count > 0;
    return status;
}

/* Hashes the raw heartbeat, so that a change shows even if it is encrypted with an unknown key. */
static enum status read_heartbeat(struct backup_archive *a, struct node_archived *cluster) {
    char name[BACKUP_NAME_BYTES];
    print_heartbeat_name(name, cluster->activity.cluster_id);
    enum status status = a->storage->get(a->storage, name, &a->sealed);
    if (status != STATUS_OK)
        return backup__is_fault(status) ? STATUS_OK : status;
    cluster->activity.heartbeat = mix_fnv(MIX_FNV_BASIS, backup__bytes(&a->sealed));
    cluster->is_heartbeat_valid =
        !backup__unseal(&a->keys, name, &a->sealed, &a->content, &a->protection);
    return STATUS_OK;
}

/* The note names the cluster's last signs of life, so any later one voids it. */
enum status backup_allow_failover(struct backup_archive *archive, uint64_t cluster_id) {
    struct node_archived cluster = backup_describe(archive, cluster_id);
    enum status status = read_heartbeat(archive, &cluster);
    const struct backup_object note = {.cluster_id = cluster_id,
                                       .kind = BACKUP_FAILOVER,
                                       .end = {.index = cluster.last_index,
                                               .at_ms = cluster.activity.heartbeat}};
    return status == STATUS_OK ? backup__write_note(archive, &note) : status;
}

static bool may_fail_over(const struct backup_archive *a, const struct node_archived *cluster) {
    for (size_t i = 0; i < a->notes.count; i++) {
        const struct backup_object *note = &a->notes.list[i];
        if (note->kind == BACKUP_FAILOVER && note->cluster_id == cluster->activity.cluster_id &&
            note->end.index == cluster->last_index &&
            note->end.at_ms == cluster->activity.heartbeat)
            return true;
    }
    return false;
}

/* 2.3 stored a label without saying where it came from. A derived one is empty, a hash, a DNS name,
 * or the default for seeds. */
static enum status read_older_label(struct backup_archive *a, struct node_archived *cluster) {
    char label[NAME_BYTES_MAX];
    enum status status = backup_label(a, cluster->activity.cluster_id, label);
    if (status != STATUS_OK)
        return status == STATUS_NOT_FOUND ? STATUS_OK : status;
    bool is_hash = strlen(label) == 16 && strspn(label, "0123456789abcdef") == 16;
    bool may_be_derived = !*label || is_hash || strchr(label, '.') || strcmp(label, "phalanx") == 0;
    cluster->facts.label = backup_hash_label(label);
    cluster->facts.label_kind = may_be_derived ? NODE_LABEL_DERIVED : NODE_LABEL_SET;
    return STATUS_OK;
}

/* 0: the listing has no cluster with a higher ID. */
static uint64_t next_cluster(const struct backup_archive *a, uint64_t after_id) {
    uint64_t next_id = 0;
    for (size_t i = 0; i < a->count + a->notes.count; i++) {
        uint64_t id = (i < a->count ? a->objects[i] : a->notes.list[i - a->count]).cluster_id;
        if (id > after_id && (next_id == 0 || id < next_id))
            next_id = id;
    }
    return next_id;
}

static enum status read_all(struct backup_archive *a, const struct node_visit *visit,
                            struct backup_survey *survey) {
    enum status status = backup_list(a, 0);
    survey->cost = (1 + a->count / PAGE_OBJECTS) * (a->storage->is_directory ? 1 : BUCKET_COST);
    survey->is_missing = a->storage->is_missing;
    for (uint64_t id = next_cluster(a, 0); id != 0 && status == STATUS_OK;
         id = next_cluster(a, id)) {
        struct node_archived *cluster = add_cluster(a, survey);
        *cluster = backup_describe(a, id);
        if (id == visit->cluster_id) { /* it may not have stated its source yet */
            cluster->is_overruled = backup__is_overruled(a, &visit->source);
            continue;
        }
        status = read_heartbeat(a, cluster);
        cluster->may_fail_over = may_fail_over(a, cluster);
        if (status == STATUS_OK && !cluster->has_facts)
            status = read_older_label(a, cluster);
    }
    return status;
}

enum status backup_visit(struct backup_archive *archive, const struct node_visit *visit,
                         struct backup_survey *ret_survey) {
    archive->storage->is_impatient = true; /* the next visit follows soon */
    enum status written = write_all(archive, visit);
    const struct failure failure = archive->failure;
    enum status status = STATUS_OK;
    *ret_survey = (struct backup_survey){.has_write_failed = written != STATUS_OK};
    if (visit->scope == NODE_SCOPE_ALL)
        status = read_all(archive, visit, ret_survey);
    if (visit->scope == NODE_SCOPE_SEALS)
        status = read_seals(archive, visit, ret_survey);
    ret_survey->lacks_own_folder = visit->writes_heartbeat && !archive->has_own_folder;
    backup__release(archive);
    if (written != STATUS_OK)
        archive->failure = failure;
    return written != STATUS_OK ? written : status;
}
