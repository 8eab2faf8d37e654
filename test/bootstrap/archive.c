/* The backup archive: a folder for each cluster, in a store that can be unreachable, and whose
 * readers may see any state of the last `lag_ms`. */
#include "base/mix.h"
#include "bootstrap/story.h"

#define SET_LABEL 1
#define REVISION_JUMP 1000000

static struct folder *find_folder(struct world *w, uint64_t cluster_id, bool is_copy) {
    for (size_t i = 0; i < w->folder_count && cluster_id != 0; i++)
        if (w->folders[i].cluster_id == cluster_id && w->folders[i].is_copy == is_copy)
            return &w->folders[i];
    return NULL;
}

struct folder *archive_folder(struct world *w, uint64_t cluster_id) {
    return find_folder(w, cluster_id, false);
}

static struct folder *make_folder(struct world *w, uint64_t cluster_id, bool is_copy) {
    if (find_folder(w, cluster_id, is_copy))
        return find_folder(w, cluster_id, is_copy);
    CHECK(w->folder_count < CLUSTERS_MAX);
    struct folder *folder = &w->folders[w->folder_count++];
    folder->cluster_id = folder->now.activity.cluster_id = cluster_id;
    folder->is_copy = is_copy;
    return folder;
}

void archive_copy(struct world *w, uint64_t cluster_id) {
    for (size_t i = 0; i < w->folder_count; i++)
        if (w->folders[i].is_copy)
            w->folders[i].cluster_id = 0;
    struct folder *copy = make_folder(w, cluster_id, true);
    *copy = *archive_folder(w, cluster_id);
    copy->is_copy = true;
}

void archive_publish(struct world *w, struct folder *folder) {
    size_t place = folder->version_count++ % VERSIONS_MAX;
    folder->versions[place].at_ms = w->now_ms;
    folder->versions[place].seen = folder->now;
}

void archive_add_old(struct world *w, uint64_t cluster_id, raft_index index) {
    struct folder *folder = make_folder(w, cluster_id, false);
    folder->now.has_data = folder->now.is_complete = true;
    folder->now.last_index = index;
    folder->beats_until_ms = w->old_cluster_ends_ms;
    archive_publish(w, folder);
}

bool archive_is_reachable(const struct world *w, const struct machine *m) {
    if (m->setup.view == VIEW_UNMOUNTED || m->setup.view == VIEW_NO_BACKUP)
        return false;
    return m->setup.view == VIEW_PRIVILEGED || w->now_ms >= w->archive_returns_ms[m->setup.site];
}

/* A derived label follows the names in PEERS. */
static uint64_t label_of(const struct world *w, const struct machine *m) {
    uint64_t label = SET_LABEL;
    for (size_t i = 0; i < m->setup.name_count && !w->has_set_label; i++)
        label += mix_fnv(MIX_FNV_BASIS, bytes_of_text(m->setup.names[i]));
    return label;
}

/* ---- Visits ---------------------------------------------------------------------------------- */

static void publish_seals(struct world *w, struct folder *folder) {
    folder->now.seal = folder->now.sealed_at_ms = 0;
    for (size_t i = 0; i < folder->seal_count; i++)
        if (folder->seals[i].withdrawn_at_ms == 0 && folder->seals[i].rank > folder->now.seal) {
            folder->now.seal = folder->seals[i].rank;
            folder->now.sealed_at_ms = folder->seals[i].at_ms;
        }
    archive_publish(w, folder);
}

static void withdraw_seal(struct world *w, struct folder *folder, uint64_t rank) {
    for (size_t i = 0; folder && i < folder->seal_count; i++)
        if (folder->seals[i].rank == rank && folder->seals[i].withdrawn_at_ms == 0) {
            LOG(w, "seal %llx is withdrawn", (unsigned long long)rank);
            folder->seals[i].withdrawn_at_ms = w->now_ms;
            publish_seals(w, folder);
        }
}

void archive_unseal(struct world *w, uint64_t rank) {
    for (size_t i = 0; i < w->folder_count; i++)
        withdraw_seal(w, &w->folders[i], rank);
}

static uint64_t pulse_of(const struct node_archived *cluster) {
    return cluster->last_index + cluster->activity.heartbeat;
}

void archive_allow_failover(struct world *w, uint64_t cluster_id) {
    struct folder *folder = archive_folder(w, cluster_id);
    folder->failover_pulse = pulse_of(&folder->now);
}

static void write_seal(struct world *w, const struct machine *m, struct node_seal seal) {
    struct folder *folder = find_folder(w, seal.cluster_id, m->setup.uses_copy);
    const struct cluster *cluster = check_cluster(w, seal.cluster_id);
    if (!folder)
        return;
    LOG(w, "%016llx: seal %llx", (unsigned long long)seal.cluster_id,
        (unsigned long long)seal.rank);
    CHECK(folder->seal_count < VERSIONS_MAX);
    folder->seals[folder->seal_count].rank = seal.rank;
    folder->seals[folder->seal_count++].at_ms = machine_unix_ms(w, m);
    folder->sealed_ms = w->now_ms;
    folder->archived = folder->content;
    folder->accepted = cluster ? cluster->content : folder->content;
    publish_seals(w, folder);
    if (w->story && !folder->is_copy)
        story_see_seal(w, m);
}

static void write_heartbeat(struct world *w, const struct machine *m) {
    const struct node_visit *visit = &m->visit;
    struct folder *folder = find_folder(w, visit->cluster_id, m->setup.uses_copy);
    if (!(folder && folder->now.has_data) && visit->source.seal == 0)
        return;
    if (w->story)
        story_see_life(w, m);
    folder = make_folder(w, visit->cluster_id, m->setup.uses_copy);
    folder->now.activity.heartbeat = sim_random_next(&w->random) | 1;
    folder->now.is_heartbeat_valid = true;
    archive_publish(w, folder);
}

void archive_write(struct world *w, struct machine *m) {
    m->has_visit_failed = !archive_is_reachable(w, m);
    if (!m->has_visit_failed) {
        const struct node_seal *withdrawn = &m->visit.withdrawn;
        withdraw_seal(w, find_folder(w, withdrawn->cluster_id, m->setup.uses_copy),
                      withdrawn->rank);
        write_seal(w, m, m->visit.written);
    }
    if (!m->has_visit_failed && m->visit.writes_heartbeat)
        write_heartbeat(w, m);
    uint64_t slow_retries = m->setup.view == VIEW_SLOW ? sim_random_between(&w->random, 25, 70) : 0;
    machine_later(w, m, EVENT_VISIT_READS,
                  slow_retries * w->retry_ms + sim_random_below(&w->random, 2 * w->retry_ms), 0);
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
    /* Outside a story, the operator gives the word once the old cluster has stopped. */
    ret_seen->may_fail_over = w->story ? folder->failover_pulse == pulse_of(ret_seen)
                                       : folder->beats_until_ms != 0 && !w->has_faults;
    ret_seen->activity.heartbeat +=
        least(w->now_ms, folder->beats_until_ms) / (HEARTBEAT_RETRIES * w->retry_ms);
    return true;
}

bool archive_is_overruled(struct world *w, const struct node_source *source, bool is_copy) {
    const struct folder *folder = find_folder(w, source->cluster_id, is_copy);
    for (size_t i = 0; folder && i < folder->seal_count; i++)
        if (folder->seals[i].rank == source->seal && folder->seals[i].withdrawn_at_ms != 0)
            return w->now_ms >= folder->seals[i].withdrawn_at_ms + w->lag_ms / 2;
    return false;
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
        uint64_t id = w->folders[i].cluster_id;
        struct node_archived seen = {0};
        bool is_own = id != 0 && id == visit->cluster_id;
        if (visit->scope == NODE_SCOPE_NOTHING || w->folders[i].is_copy != m->setup.uses_copy ||
            !(look_at(w, &w->folders[i], &seen) || (is_own && visit->scope == NODE_SCOPE_SEALS)))
            continue;
        seen.is_overruled = archive_is_overruled(w, is_own ? &visit->source : &seen.facts.source,
                                                 m->setup.uses_copy);
        if (visit->scope == NODE_SCOPE_ALL)
            clusters[survey.count++] = seen;
        else if (is_own || (id == visit->source.cluster_id && visit->source.seal))
            clusters[survey.count++] =
                (struct node_archived){.activity.cluster_id = id,
                                       .seal = seen.seal,
                                       .sealed_at_ms = seen.sealed_at_ms,
                                       .is_overruled = is_own && seen.is_overruled,
                                       .has_facts = seen.is_overruled && seen.has_facts};
    }
    if (!w->story || !story_delays_survey(w, m, &survey))
        machine_step(w, m,
                     (struct lifecycle_event){.kind = LIFECYCLE_EVENT_VISITED, .survey = survey});
}

/* The bump grows with time. */
void archive_replay(struct world *w, struct machine *m, uint64_t cluster_id) {
    const struct folder *folder = find_folder(w, cluster_id, m->setup.uses_copy);
    struct lifecycle_replay replay = {.problem = "unreadable"};
    if (folder && archive_is_reachable(w, m) && !folder->lacks_part && !folder->is_corrupt) {
        replay =
            (struct lifecycle_replay){NULL, folder->now.last_index, folder->voter_count, false};
        m->replayed = (struct data){.digest = sim_random_next(&w->random) | 1,
                                    .family = mix_bits(cluster_id + replay.last_index) | 1,
                                    .index = replay.last_index,
                                    .content = folder->content,
                                    .is_drill = m->setup.site == SITE_DRILL,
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
    bool is_copy = cluster->leader->setup.uses_copy;
    struct folder *folder = find_folder(w, cluster->id, is_copy);
    if (!archive_is_reachable(w, cluster->leader) ||
        (!status->may_upload && !(folder && folder->now.is_complete)))
        return;
    if (w->story && status->facts.source.cluster_id != cluster->base.source.cluster_id)
        verdict_fail(&w->verdict, "%s uploads without knowing the source of its cluster",
                     cluster->leader->name);
    folder = make_folder(w, cluster->id, is_copy);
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
    if (w->story && folder->now.last_index != before.last_index)
        story_see_life(w, cluster->leader);
    archive_publish(w, folder);
}
