/* The notes in which a cluster states its lineage, and the seals of automatic restores. Their names
 * hold all of it, so neither a corrupt object nor a lost key can hide them.
 *
 *   kind         first     index      revision     time       id
 *   facts        sequence  voters     flags        interval   hash of the label
 *   source       seal      restored   its highest  heartbeat  the source
 *   predecessor  0         0          its highest  heartbeat  the predecessor
 *   seal         rank      withdrawn  0            written    0
 *   failover     0         its last   0            heartbeat  0 */
#include "backup/internal.h"
#include "base/mix.h"
#include "os/clock.h"

#include <inttypes.h>

#define FLAG_LABEL_IS_SET 1
#define FLAG_HAS_HAD_BASE 2
#define FLAG_HAS_OUTLIVED 4
#define FLAG_IS_SILENT_WHEN_IDLE 8

uint64_t backup_hash_label(const char *label) {
    return mix_fnv(MIX_FNV_BASIS, bytes_of_text(label));
}

/* ---- Reading ------------------------------------------------------------------------------- */

static bool is_withdrawn(const struct backup_archive *a, uint64_t cluster_id, uint64_t rank) {
    for (size_t i = 0; i < a->notes.count; i++) {
        const struct backup_object *note = &a->notes.list[i];
        if (note->kind == BACKUP_SEAL && note->cluster_id == cluster_id && note->first == rank &&
            note->end.index != 0)
            return true;
    }
    return false;
}

bool backup__is_overruled(const struct backup_archive *a, const struct node_source *source) {
    return is_withdrawn(a, source->cluster_id, source->seal);
}

static void describe_seals(const struct backup_archive *a, struct node_archived *cluster) {
    cluster->is_overruled = backup__is_overruled(a, &cluster->facts.source);
    for (size_t i = 0; i < a->notes.count; i++) {
        const struct backup_object *note = &a->notes.list[i];
        if (note->kind != BACKUP_SEAL || note->cluster_id != cluster->activity.cluster_id ||
            note->first <= cluster->seal || is_withdrawn(a, note->cluster_id, note->first))
            continue;
        cluster->seal = note->first;
        cluster->sealed_at_ms = note->end.at_ms;
    }
}

/* Returns the note of this kind with the highest `first`, or NULL. Readers break ties alike. */
static const struct backup_object *find(const struct backup_archive *a, uint64_t cluster_id,
                                        enum backup_kind kind) {
    const struct backup_object *found = NULL;
    for (size_t i = 0; i < a->notes.count; i++) {
        const struct backup_object *note = &a->notes.list[i];
        if (note->kind != kind || note->cluster_id != cluster_id)
            continue;
        if (!found || note->first > found->first ||
            (note->first == found->first && note->end.index + (uint64_t)note->end.revision >
                                                found->end.index + (uint64_t)found->end.revision))
            found = note;
    }
    return found;
}

static struct node_facts facts_of(const struct backup_archive *a, uint64_t cluster_id) {
    const struct backup_object *stated = find(a, cluster_id, BACKUP_FACTS);
    const struct backup_object *source = find(a, cluster_id, BACKUP_SOURCE);
    const struct backup_object *before = find(a, cluster_id, BACKUP_PREDECESSOR);
    int64_t flags = stated ? stated->end.revision : 0;
    struct node_facts facts = {.has_predecessor = before != NULL,
                               .has_outlived = flags & FLAG_HAS_OUTLIVED,
                               .has_had_base = flags & FLAG_HAS_HAD_BASE,
                               .is_silent_when_idle = flags & FLAG_IS_SILENT_WHEN_IDLE};
    if (stated) {
        facts.label_kind = flags & FLAG_LABEL_IS_SET ? NODE_LABEL_SET : NODE_LABEL_DERIVED;
        facts.label = stated->id;
        facts.voter_count = stated->end.index;
        facts.heartbeat_ms = stated->end.at_ms;
    }
    if (source)
        facts.source = (struct node_source){source->id, (int64_t)source->end.index, source->first};
    if (source && source->end.revision != 0)
        facts.source_then =
            (struct node_activity){source->id, source->end.revision, source->end.at_ms};
    if (before)
        facts.predecessor =
            (struct node_activity){before->id, before->end.revision, before->end.at_ms};
    return facts;
}

struct node_archived backup_describe(const struct backup_archive *archive, uint64_t cluster_id) {
    struct node_archived cluster = {.activity.cluster_id = cluster_id,
                                    .last_index = backup_last_index(archive, cluster_id),
                                    .is_complete = backup__newest_base(archive, cluster_id) != NULL,
                                    .has_facts = find(archive, cluster_id, BACKUP_FACTS) != NULL,
                                    .facts = facts_of(archive, cluster_id)};
    for (size_t i = 0; i < archive->count; i++) {
        const struct backup_object *object = &archive->objects[i];
        if (object->cluster_id != cluster_id)
            continue;
        cluster.has_data = true;
        cluster.facts.has_had_base |= object->kind == BACKUP_BASE;
        if (object->end.revision > cluster.activity.revision)
            cluster.activity.revision = object->end.revision;
    }
    describe_seals(archive, &cluster);
    return cluster;
}

/* ---- Writing ------------------------------------------------------------------------------- */

enum status backup__write_seal(struct backup_archive *a, struct node_seal seal, bool is_withdrawn) {
    const struct backup_object note = {.cluster_id = seal.cluster_id,
                                       .kind = BACKUP_SEAL,
                                       .first = seal.rank,
                                       .end = {.index = is_withdrawn,
                                               .at_ms = is_withdrawn ? 0 : clock_unix_ms()}};
    return backup__write_note(a, &note);
}

enum status backup_unseal(struct backup_archive *archive, uint64_t rank) {
    struct node_seal seal = {.rank = rank};
    for (size_t i = 0; i < archive->notes.count; i++) {
        const struct backup_object *note = &archive->notes.list[i];
        if (note->kind == BACKUP_SEAL && note->first == rank)
            seal.cluster_id = note->cluster_id;
        if (note->kind == BACKUP_SOURCE && note->first == rank &&
            backup_describe(archive, note->cluster_id).facts.has_had_base)
            return FAILURE(&archive->failure, STATUS_PRECONDITION,
                           "cluster %016" PRIx64 " was restored with this seal, and may have newer "
                           "writes. To discard them, stop it and move its folder out of the backup",
                           note->cluster_id);
    }
    if (seal.cluster_id == 0)
        return FAILURE(&archive->failure, STATUS_NOT_FOUND,
                       "the backup has no such seal: see `phalanx backup list`");
    return backup__write_seal(archive, seal, true);
}

/* Writes the source and predecessor notes, once each. They are written before the facts note, so a
 * cluster that has a facts note has them too. */
static enum status state_descent(struct backup_archive *a, uint64_t cluster_id,
                                 const struct node_facts *facts) {
    const struct backup_object source = {.cluster_id = cluster_id,
                                         .kind = BACKUP_SOURCE,
                                         .first = facts->source.seal,
                                         .end = {(raft_index)facts->source.revision,
                                                 facts->source_then.revision,
                                                 facts->source_then.heartbeat},
                                         .id = facts->source.cluster_id};
    const struct backup_object before = {.cluster_id = cluster_id,
                                         .kind = BACKUP_PREDECESSOR,
                                         .end = {.revision = facts->predecessor.revision,
                                                 .at_ms = facts->predecessor.heartbeat},
                                         .id = facts->predecessor.cluster_id};
    enum status status = STATUS_OK;
    if (facts->source.seal == 0 && !facts->has_predecessor)
        return STATUS_OK; /* the cluster was not restored, or has yet to survey the archive */
    if (source.id != 0 && !find(a, cluster_id, BACKUP_SOURCE))
        status = backup__write_note(a, &source);
    if (status == STATUS_OK && facts->has_predecessor && !find(a, cluster_id, BACKUP_PREDECESSOR))
        status = backup__write_note(a, &before);
    return status;
}

enum status backup__state_facts(struct backup_archive *a, uint64_t cluster_id,
                                const struct node_facts *facts) {
    const struct backup_object *stated = find(a, cluster_id, BACKUP_FACTS);
    struct backup_object note = {.cluster_id = cluster_id,
                                 .kind = BACKUP_FACTS,
                                 .first = stated ? stated->first + 1 : 1,
                                 .end = {.index = facts->voter_count, .at_ms = facts->heartbeat_ms},
                                 .id = facts->label};
    note.end.revision =
        (stated ? stated->end.revision & (FLAG_HAS_HAD_BASE | FLAG_HAS_OUTLIVED) : 0) |
        (facts->is_silent_when_idle ? FLAG_IS_SILENT_WHEN_IDLE : 0) |
        (facts->label_kind == NODE_LABEL_SET ? FLAG_LABEL_IS_SET : 0) |
        (backup__newest_base(a, cluster_id) ? FLAG_HAS_HAD_BASE : 0) |
        (facts->has_outlived ? FLAG_HAS_OUTLIVED : 0);
    bool is_stated = stated && stated->id == note.id && stated->end.index == note.end.index &&
                     stated->end.revision == note.end.revision &&
                     stated->end.at_ms == note.end.at_ms;
    enum status status = state_descent(a, cluster_id, facts);
    return status == STATUS_OK && !is_stated ? backup__write_note(a, &note) : status;
}
