/* The backup archive: a folder for each cluster, in a store that can be unreachable, and whose
 * readers may see any state of the last `lag_ms`. */
#include "base/mix.h"
#include "bootstrap/story.h"

#define HEARTBEAT_RETRIES 25
#define SET_LABEL 1
#define REVISION_JUMP 1000000

struct folder *archive_folder(struct world *w, uint64_t cluster_id) {
    for (size_t i = 0; i < w->folder_count && cluster_id != 0; i++)
        if (w->folders[i].cluster_id == cluster_id)
            return &w->folders[i];
    return NULL;
}

static struct folder *make_folder(struct world *w, uint64_t cluster_id) {
    if (archive_folder(w, cluster_id))
        return archive_folder(w, cluster_id);
    CHECK(w->folder_count < CLUSTERS_MAX);
    struct folder *folder = &w->folders[w->folder_count++];
    folder->cluster_id = folder->now.activity.cluster_id = cluster_id;
    return folder;
}

void archive_publish(struct world *w, struct folder *folder) {
    size_t place = folder->version_count++ % VERSIONS_MAX;
    folder->versions[place].at_ms = w->now_ms;
    folder->versions[place].seen = folder->now;
}

void archive_add_old(struct world *w, uint64_t cluster_id, raft_index index) {
    struct folder *folder = make_folder(w, cluster_id);
    folder->now.has_data = folder->now.is_complete = true;
    folder->now.last_index = index;
    folder->beats_until_ms = w->old_cluster_ends_ms;
    archive_publish(w, folder);
}

bool archive_is_reachable(const struct world *w, const struct machine *m) {
    return w->now_ms >= w->archive_returns_ms[m->setup.site];
}

/* A derived label follows the names in PEERS. */
static uint64_t label_of(const struct world *w, const struct machine *m) {
    uint64_t label = SET_LABEL;
    for (size_t i = 0; i < m->setup.name_count && !w->has_set_label; i++)
        label += mix_fnv(MIX_FNV_BASIS, bytes_of_text(m->setup.names[i]));
    return label;
}

/* ---- Visits ---------------------------------------------------------------------------------- */

static void change_seal(struct world *w, struct node_seal seal, bool is_withdrawn) {
    struct folder *folder = archive_folder(w, seal.cluster_id);
    if (!folder)
        return;
    LOG(w, "%016llx: seal %llx%s", (unsigned long long)seal.cluster_id,
        (unsigned long long)seal.rank, is_withdrawn ? " is withdrawn" : "");
    CHECK(folder->seal_count < VERSIONS_MAX);
    if (!is_withdrawn) {
        const struct cluster *cluster = check_cluster(w, seal.cluster_id);
        folder->seals[folder->seal_count++] = seal.rank;
        folder->sealed_ms = w->now_ms;
        folder->archived = folder->content;
        folder->accepted = cluster ? cluster->content : folder->content;
    }
    if (w->story && w->story->awaits_seal) {
        w->story->awaits_seal = false;
        w->story->next_at_ms = w->now_ms + sim_random_below(&w->random, 10 * w->retry_ms);
    }
    folder->now.seal = 0;
    for (size_t i = folder->seal_count; i-- > 0;) {
        if (is_withdrawn && folder->seals[i] == seal.rank)
            folder->seals[i] = folder->seals[--folder->seal_count];
        else if (folder->seals[i] > folder->now.seal)
            folder->now.seal = folder->seals[i];
    }
    archive_publish(w, folder);
}

static void write_heartbeat(struct world *w, const struct node_visit *visit) {
    struct folder *folder = archive_folder(w, visit->cluster_id);
    if (!(folder && folder->now.has_data) && visit->source.seal == 0)
        return;
    folder = make_folder(w, visit->cluster_id);
    folder->now.activity.heartbeat = sim_random_next(&w->random) | 1;
    folder->now.is_heartbeat_valid = true;
    archive_publish(w, folder);
}

void archive_write(struct world *w, struct machine *m) {
    m->has_visit_failed = !archive_is_reachable(w, m);
    if (!m->has_visit_failed) {
        change_seal(w, m->visit.withdrawn, true);
        change_seal(w, m->visit.written, false);
    }
    if (!m->has_visit_failed && m->visit.writes_heartbeat)
        write_heartbeat(w, &m->visit);
    machine_later(w, m, EVENT_VISIT_READS, sim_random_below(&w->random, 2 * w->retry_ms), 0);
}

/* False: the reader does not see the folder yet. */
static bool look_at(struct world *w, const struct folder *folder, struct node_archived *ret_seen) {
    uint64_t lag_ms = sim_random_percent(&w->random, 50) ? w->lag_ms : 0;
    size_t count = folder->version_count;
    while (count > 0 && folder->versions[(count - 1) % VERSIONS_MAX].at_ms + lag_ms > w->now_ms)
        count--;
    if (count == 0 || folder->cluster_id == 0)
        return false;
    *ret_seen = folder->versions[(count - 1) % VERSIONS_MAX].seen;
    ret_seen->is_complete &= !folder->lacks_part;
    ret_seen->activity.heartbeat +=
        least(w->now_ms, folder->beats_until_ms) / (HEARTBEAT_RETRIES * w->retry_ms);
    return true;
}

void archive_read(struct world *w, struct machine *m) {
    const struct node_visit *visit = &m->visit;
    struct node_archived clusters[CLUSTERS_MAX];
    struct lifecycle_survey survey = {.label = label_of(w, m),
                                      .clusters = clusters,
                                      .cost = w->listing_cost};
    if (m->has_visit_failed || !archive_is_reachable(w, m))
        survey.problem = "unreachable";
    for (size_t i = 0; i < w->folder_count && archive_is_reachable(w, m); i++) {
        struct node_archived seen;
        uint64_t id = w->folders[i].cluster_id;
        if (visit->scope == NODE_SCOPE_NOTHING || !look_at(w, &w->folders[i], &seen))
            continue;
        if (visit->scope == NODE_SCOPE_ALL)
            clusters[survey.count++] = seen;
        else if (id == visit->cluster_id || (id == visit->source.cluster_id && visit->source.seal))
            clusters[survey.count++] =
                (struct node_archived){.activity.cluster_id = id, .seal = seen.seal};
    }
    machine_step(w, m, (struct lifecycle_event){.kind = LIFECYCLE_EVENT_VISITED, .survey = survey});
}

/* The bump grows with time. */
void archive_replay(struct world *w, struct machine *m, uint64_t cluster_id) {
    const struct folder *folder = archive_folder(w, cluster_id);
    struct lifecycle_replay replay = {.problem = "unreadable"};
    if (folder && archive_is_reachable(w, m) && !folder->lacks_part && !folder->is_corrupt) {
        replay = (struct lifecycle_replay){NULL, folder->now.last_index, folder->voter_count};
        m->replayed = (struct data){.digest = sim_random_next(&w->random) | 1,
                                    .family = mix_bits(cluster_id + replay.last_index) | 1,
                                    .index = replay.last_index,
                                    .content = folder->content,
                                    .source = {cluster_id, folder->content.revision, 0}};
        m->replayed.content.revision = REVISION_JUMP * (int64_t)w->now_ms;
    }
    machine_step(w, m,
                 (struct lifecycle_event){.kind = LIFECYCLE_EVENT_BACKUP_REPLAYED,
                                          .replay = replay});
}

/* ---- The uploader ---------------------------------------------------------------------------- */

/* As backup__state_facts() does. */
static void state_facts(struct node_archived *to, const struct node_facts *facts) {
    struct node_facts stated = *facts;
    if (to->facts.source.cluster_id != 0)
        stated.source = to->facts.source;
    if (to->facts.has_predecessor) {
        stated.predecessor = to->facts.predecessor;
        stated.source_then = to->facts.source_then;
    }
    stated.has_predecessor |= to->facts.has_predecessor;
    stated.has_outlived |= to->facts.has_outlived;
    stated.has_had_base = to->is_complete;
    to->facts = stated;
    to->has_facts = true;
}

/* The facts come first, then the parts of a base, then its manifest. */
void archive_upload(struct world *w, const struct cluster *cluster) {
    const struct lifecycle_status *status = lifecycle_status(cluster->leader->l);
    struct folder *folder = archive_folder(w, cluster->id);
    if (!archive_is_reachable(w, cluster->leader) ||
        (!status->may_upload && !(folder && folder->now.is_complete)))
        return;
    folder = make_folder(w, cluster->id);
    const struct node_archived before = folder->now;
    if (w->is_archive_of_2_3)
        folder->now.facts = (struct node_facts){.label_kind = status->facts.label_kind,
                                                .label = status->facts.label};
    else if (status->may_upload)
        state_facts(&folder->now, &status->facts);
    folder->now.is_complete = before.has_data;
    folder->now.has_data = before.has_facts || before.has_data || w->is_archive_of_2_3;
    folder->now.facts.has_had_base |= folder->now.is_complete;
    if (folder->now.is_complete) {
        folder->content = cluster->content;
        folder->voter_count = cluster->configuration.count;
        folder->now.activity.revision = cluster->content.revision;
        folder->now.last_index =
            cluster->configuration.index + cluster->content.writes[cluster - w->clusters];
    }
    archive_publish(w, folder);
}
