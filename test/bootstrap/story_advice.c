/* The operator reads why production waits, and runs the command that the message names. Nothing
 * else ends a stall, and a message that asks for an operator without need fails the run. */
#include "bootstrap/story.h"

#include <stdlib.h>

/* The hexadecimal number after `words`; 0: the text lacks them. */
static uint64_t number_after(const char *text, const char *words) {
    const char *found = strstr(text, words);
    return found ? strtoull(found + strlen(words), NULL, 16) : 0;
}

static void move_folder(struct world *w, uint64_t cluster_id) {
    LOG(w, "the operator moves the folder of %016llx away", (unsigned long long)cluster_id);
    archive_folder(w, cluster_id)->cluster_id = 0;
}

/* Whether automatic restores, none of them withdrawn, lead from `ancestor_id` to `cluster_id`. */
static bool is_sealed_ancestor(struct world *w, uint64_t ancestor_id, uint64_t cluster_id) {
    const struct folder *f = archive_folder(w, cluster_id);
    while (f && f->now.facts.source.seal != 0 &&
           !archive_is_overruled(w, &f->now.facts.source, false)) {
        if (f->now.facts.source.cluster_id == ancestor_id)
            return true;
        f = archive_folder(w, f->now.facts.source.cluster_id);
    }
    return false;
}

/* A cluster's ancestors go with it, or they would become candidates in its place. No message names
 * the sealed ancestors of the kept cluster, whose folders hold the seals for their old volumes. */
static void move_other_folders(struct world *w, uint64_t kept_id) {
    for (const struct folder *f = w->folders; f < w->folders + w->folder_count; f++)
        if (f->cluster_id != 0 && f->cluster_id != kept_id && !f->is_copy &&
            !is_sealed_ancestor(w, f->cluster_id, kept_id))
            move_folder(w, f->cluster_id);
}

/* No successor runs when production waits, so the message leaves `phalanx recover`. */
static void choose_data(struct world *w, const struct machine *m, uint64_t successor_id) {
    if (!archive_folder(w, successor_id)) {
        verdict_fail(&w->verdict, "%s advises --rejoin, and has no successor", m->name);
        return;
    }
    move_other_folders(w, m->disk.cluster_id);
    story_recover(w, check_cluster(w, m->disk.cluster_id));
}

static void keep_cluster(struct world *w, const struct machine *m) {
    w->story->current = check_cluster(w, m->disk.cluster_id);
    w->story->current->is_replaced = false;
}

/* The operator has confirmed that no restored cluster runs. */
static void unseal(struct world *w, const struct machine *m, uint64_t rank) {
    for (const struct folder *f = w->folders; f < w->folders + w->folder_count; f++)
        if (f->cluster_id != 0 && f->now.facts.source.seal == rank && f->now.is_complete)
            verdict_fail(&w->verdict, "%s advises to lift the seal of a successor", m->name);
    archive_unseal(w, rank);
    keep_cluster(w, m);
}

static uint64_t newest_archived(struct world *w) {
    const struct cluster *current = w->story->current;
    const struct folder *own = archive_folder(w, current->id);
    return own && own->now.is_complete ? current->id : current->base.source.cluster_id;
}

static bool follow_message(struct world *w, const struct machine *m, const char *text) {
    struct story *story = w->story;
    uint64_t silent_id = number_after(text, "phalanx backup failover $BACKUP_URL -cluster ");
    uint64_t rank = number_after(text, "phalanx backup unseal $BACKUP_URL ");
    if (silent_id != 0 && story->has_shown_life) {
        story->forbids_seal = false;
        archive_allow_failover(w, silent_id);
        return true;
    }
    if (!story->needs_operator)
        return false;
    if (rank != 0) {
        unseal(w, m, rank);
    } else if (strstr(text, NODE_SEALED_TEXT) && strstr(text, "--rejoin")) {
        choose_data(w, m, number_after(text, "successor "));
    } else if (strstr(text, "on new data directories")) {
        FOR_PRODUCTION(w, other)
        story_wipe(w, other);
    } else if (strstr(text, "move the folder of the obsolete one")) {
        move_other_folders(w, newest_archived(w));
    } else {
        return false;
    }
    return true;
}

bool story_follow_advice(struct world *w) {
    char text[LIFECYCLE_TEXT_BYTES_MAX];
    FOR_PRODUCTION(w, m) {
        if (!m->l)
            continue;
        const struct lifecycle_status *status = lifecycle_status(m->l);
        lifecycle_waiting(m->l, text);
        if (follow_message(w, m, text))
            return true;
        if (*text == '\0' && status->lineage.candidate_id != 0) { /* PhalanxRestoreAtRisk */
            move_other_folders(w, status->cluster_id);
            keep_cluster(w, m);
            return true;
        }
    }
    return false;
}
