#include "phalanx/shared/mirrors/turn_choice.h"

#include "base/check.h"
#include "base/mix.h"
#include "base/plant.h"

#define HOSTS_PER_LANE 4

uint64_t turn_combination(const struct turn_host *host) {
    uint64_t hash = 0;
    for (size_t i = 0; i < host->folder_count; i++)
        hash = mix_bits(hash + MIX_STEP) ^ host->folders[i].newest;
    return hash;
}

static bool is_changed(const struct turn_folder *folder) {
    return folder->newest != folder->running;
}

static bool has_passed(const struct turn_folder *folder) {
    return folder->record.state == TURN_PASSED && folder->record.version == folder->newest;
}

/* A change of any folder may be the correction. Only the hosts of the same group can tell. */
static bool is_about_newest(const struct turn_host *host, const struct turn_folder *folder) {
    const struct turn_record *record = &folder->record;
    return record->version == folder->newest &&
           (record->group != host->group || record->combination == turn_combination(host) ||
            PLANTED(rejection_outlives_correction));
}

static bool is_rejected(const struct turn_host *host, const struct turn_folder *folder) {
    return folder->record.state == TURN_REJECTED && is_about_newest(host, folder);
}

static bool is_taken(const struct turn_host *host, const struct turn_folder *folder) {
    (void)host;
    return (folder->record.state == TURN_TRYING && !folder->owns_record) ||
           folder->record.state == TURN_NOT_UNDERSTOOD;
}

static bool lacks_claim(const struct turn_host *host, const struct turn_folder *folder) {
    return !has_passed(folder) && !(folder->owns_record && is_about_newest(host, folder));
}

/* The own key proves nothing: a late request may have created it for a narrower lane. */
static bool is_blocked(const struct turn_host *host, const struct turn_folder *folder) {
    (void)host;
    return folder->is_lane_busy;
}

static bool needs_key(const struct turn_host *host, const struct turn_folder *folder) {
    return host->condition == TURN_HOST_UP || !has_passed(folder);
}

typedef bool folder_test(const struct turn_host *host, const struct turn_folder *folder);

/* The first changed folder that passes the test, or any with NULL. */
static const struct turn_folder *find_changed(const struct turn_host *host, folder_test *test) {
    for (size_t i = 0; i < host->folder_count; i++)
        if (is_changed(&host->folders[i]) && (test == NULL || test(host, &host->folders[i])))
            return &host->folders[i];
    return NULL;
}

/* ---- Plans ----------------------------------------------------------------------------------- */

/* Returns `step` if the keys already are as planned. */
static enum turn_step after_plan(const struct turn_host *host, enum turn_step step) {
    for (size_t i = 0; i < host->folder_count; i++) {
        const struct turn_folder *folder = &host->folders[i];
        if (folder->write != TURN_KEEP || folder->wants_key != folder->has_key)
            return TURN_WRITE;
    }
    return step;
}

/* Every plan starts from this one. A waiting host thus holds nothing that another one needs. */
static void plan_release(struct turn_host *host) {
    for (size_t i = 0; i < host->folder_count; i++) {
        struct turn_folder *folder = &host->folders[i];
        CHECK(!folder->owns_record || folder->record.state == TURN_TRYING);
        folder->write = folder->owns_record ? TURN_DELETE : TURN_KEEP;
        folder->wants_key = false;
    }
}

/* A rejection of replaced versions would overwrite the record of their successors. */
static void plan_verdict(struct turn_host *host) {
    bool is_current = host->tried == turn_combination(host) || PLANTED(late_rejection);
    for (size_t i = 0; i < host->folder_count; i++) {
        struct turn_folder *folder = &host->folders[i];
        if (host->verdict == TURN_GOOD && folder->owns_record)
            folder->write = TURN_PASS;
        if (host->verdict == TURN_BAD && is_current && is_changed(folder) &&
            !is_rejected(host, folder))
            folder->write = TURN_REJECT;
    }
}

static void plan_turn(struct turn_host *host, bool wants_keys) {
    for (size_t i = 0; i < host->folder_count; i++) {
        struct turn_folder *folder = &host->folders[i];
        if (!is_changed(folder))
            continue;
        folder->write = lacks_claim(host, folder) ? TURN_CLAIM : TURN_KEEP;
        folder->wants_key = wants_keys;
    }
}

/* ---- The choice ------------------------------------------------------------------------------ */

/* The claim comes before the key. It stops new turns, and its owner waits for those in progress. */
static enum turn_step take_turn(struct turn_host *host) {
    if (find_changed(host, lacks_claim) != NULL) {
        if (host->is_settled || host->condition == TURN_HOST_DOWN)
            plan_turn(host, false);
        return after_plan(host, TURN_WAIT);
    }
    if (find_changed(host, needs_key) == NULL)
        return after_plan(host, TURN_GO);
    bool is_free = find_changed(host, is_blocked) == NULL;
    plan_turn(host, is_free);
    return after_plan(host, is_free ? TURN_GO : TURN_WAIT);
}

enum turn_step turn_choose(struct turn_host *host) {
    CHECK(host->folder_count > 0);
    host->obstacle = NULL;
    plan_release(host);
    plan_verdict(host);
    if (host->verdict != TURN_NO_VERDICT && after_plan(host, TURN_DONE) == TURN_WRITE)
        return TURN_WRITE;
    host->verdict = TURN_NO_VERDICT; /* it must not pass the next claim */
    if (find_changed(host, NULL) == NULL)
        return after_plan(host, TURN_DONE);
    host->obstacle = find_changed(host, is_rejected);
    if (host->obstacle != NULL)
        return after_plan(host, TURN_SKIP);
    host->obstacle = find_changed(host, is_taken);
    if (host->obstacle != NULL && PLANTED(waiter_keeps_claims))
        return TURN_WAIT;
    if (host->obstacle != NULL || host->is_resting)
        return after_plan(host, TURN_WAIT);
    return host->condition == TURN_HOST_NEW ? after_plan(host, TURN_GO) : take_turn(host);
}

struct turn_record turn_new_record(const struct turn_host *host, const struct turn_folder *folder) {
    if (folder->write == TURN_PASS) {
        struct turn_record passed = folder->record; /* the folder may have changed again */
        passed.state = TURN_PASSED;
        if (PLANTED(pass_covers_newest))
            passed.version = folder->newest;
        return passed;
    }
    CHECK(folder->write == TURN_CLAIM || folder->write == TURN_REJECT);
    return (struct turn_record){.state = folder->write == TURN_CLAIM ? TURN_TRYING : TURN_REJECTED,
                                .version = folder->newest,
                                .group = host->group,
                                .combination = turn_combination(host),
                                .good_version = folder->running};
}

/* ---- Lanes ----------------------------------------------------------------------------------- */

uint64_t turn_lane_count(size_t host_count) {
    return host_count < HOSTS_PER_LANE ? 1 : host_count / HOSTS_PER_LANE;
}

struct turn_lane turn_lane(const struct turn_folder *folder, uint32_t key) {
    if (folder->owns_record && !PLANTED(first_is_not_alone))
        return (struct turn_lane){0, UINT32_MAX};
    if (!is_changed(folder) || !has_passed(folder))
        return (struct turn_lane){key, key};
    CHECK(folder->record.lane_count > 0);
    uint64_t width = UINT32_MAX / folder->record.lane_count + 1;
    uint64_t first = key / width * width, last = first + width - 1;
    return (struct turn_lane){(uint32_t)first, last < UINT32_MAX ? (uint32_t)last : UINT32_MAX};
}
