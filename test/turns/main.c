/* turns-sim FIRST_SEED LAST_SEED
 *
 * Each seed has a phase with changes, crashes, broken hosts and late requests, and then a quiet
 * one. The program also confirms that each planted bug fails some seed, and that the requests of a
 * rollout grow linearly with the hosts. */
#include "base/plant.h"
#include "turns/world.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define FAULTY_ROUNDS 400
#define QUIET_ROUNDS_MAX 100000
#define PLANT_SEEDS 20000
#define DEAD_LEASES_MAX 64

static const char *const plants[] = {"first_is_not_alone", "pass_covers_newest", "late_rejection",
                                     "rejection_outlives_correction", "waiter_keeps_claims"};
static const char *planted = "";

bool plant_is(const char *name) {
    return strcmp(planted, name) == 0;
}

static struct world world;
static int64_t dead_leases[DEAD_LEASES_MAX];
static size_t dead_count;

static void begin(struct world *w, uint64_t seed, size_t host_count, size_t folder_count) {
    memset(w, 0, sizeof *w);
    w->random = sim_random_of(seed, SIM_STREAM_FAULTS);
    w->host_count = host_count;
    w->folder_count = folder_count;
    for (size_t folder = 0; folder < folder_count; folder++) {
        w->folders[folder].version = 1;
        w->folders[folder].has_passed[1] = true;
    }
    for (size_t i = 0; i < host_count; i++) {
        w->hosts[i].key = (uint32_t)sim_random_next(&w->random);
        for (size_t folder = 0; folder < folder_count; folder++)
            w->hosts[i].folders[folder].running = 1;
        host_start(w, i, true);
    }
}

/* ---- Faults ---------------------------------------------------------------------------------- */

static void change(struct world *w) {
    size_t index = sim_random_below(&w->random, w->folder_count);
    struct shared_folder *folder = &w->folders[index];
    if (folder->version + 1 == VERSIONS_MAX)
        return;
    folder->is_bad[folder->version + 1] = sim_random_percent(&w->random, 30);
    folder->is_cure[folder->version + 1] = sim_random_percent(&w->random, 50);
    store_change(w, index);
}

/* A verdict that was not yet written dies with its host. */
static void crash(struct world *w, struct host *host) {
    if (host->phase == DEAD || dead_count == DEAD_LEASES_MAX)
        return;
    for (size_t first = 0; first < VERSIONS_MAX && host->turn.verdict == TURN_BAD; first++)
        for (size_t last = 0; last < VERSIONS_MAX; last++)
            if (w->judges[first][last] == host->lease)
                w->judges[first][last] = 0;
    dead_leases[dead_count++] = host->lease;
    host->lease = 0;
    host->phase = DEAD;
}

static void deliver_late_plan(struct world *w) {
    size_t index = sim_random_below(&w->random, w->late_count);
    store_apply(w, &w->late_plans[index]);
    w->late_plans[index] = w->late_plans[--w->late_count];
}

static void cause_fault(struct world *w, uint64_t rarity) {
    size_t index = sim_random_below(&w->random, w->host_count);
    struct host *host = &w->hosts[index];
    uint64_t dice = sim_random_below(&w->random, rarity);
    if (dice < 3)
        change(w);
    else if (dice < 5)
        crash(w, host);
    else if (dice < 12 && host->phase == DEAD)
        host_start(w, index, host->folders[0].running != 0 && dice < 10);
    else if (dice == 12 && host->phase != RESTARTS)
        host->is_broken = !host->is_broken && sim_random_percent(&w->random, 50);
    else if (dice > 12 && dice < 18 && dead_count > 0)
        store_expire(w, dead_leases[--dead_count]);
    else if (dice >= 18 && dice < 22 && w->late_count > 0)
        deliver_late_plan(w);
}

/* ---- Runs ------------------------------------------------------------------------------------ */

/* Returns whether any host has had something to do. */
static bool run_round(struct world *w) {
    bool is_busy = false;
    for (size_t i = 0; i < w->host_count; i++) {
        bool is_slow = sim_random_percent(&w->random, 30);
        is_busy |=
            is_slow ? w->hosts[i].phase != DEAD && w->hosts[i].phase != WAITS : host_step(w, i);
        is_busy |= is_slow && w->hosts[i].phase == WAITS && host_step(w, i);
    }
    return is_busy;
}

static void calm_down(struct world *w) {
    w->has_faults = false;
    for (size_t round = 0; round < QUIET_ROUNDS_MAX; round++) {
        if (run_round(w))
            continue;
        if (dead_count > 0)
            store_expire(w, dead_leases[--dead_count]);
        else if (w->late_count > 0)
            deliver_late_plan(w);
        else
            return;
    }
    w->failure = "the hosts never come to rest";
}

static const char *run_seed(uint64_t seed) {
    struct world *w = &world;
    begin(w, seed, 1 + seed % 13, 1 + seed / 13 % FOLDERS_MAX);
    w->has_faults = true;
    uint64_t rarity = sim_random_between(&w->random, 40, 400);
    for (size_t round = 0; round < FAULTY_ROUNDS; round++) {
        cause_fault(w, rarity);
        (void)run_round(w);
    }
    for (size_t i = 0; i < w->host_count; i++) { /* the last rests end */
        w->hosts[i].turn.is_resting = false;
        w->hosts[i].is_woken = true;
    }
    calm_down(w);
    dead_count = 0;
    check_end(w);
    return w->failure;
}

static double requests_per_host(size_t host_count) {
    size_t count = 0;
    const size_t rollouts = 10;
    for (uint64_t seed = 1; seed <= rollouts; seed++) {
        begin(&world, seed, host_count, 1);
        calm_down(&world);
        world.request_count = 0;
        store_change(&world, 0);
        calm_down(&world);
        check_end(&world);
        if (world.failure != NULL)
            return 0;
        count += world.request_count;
    }
    return (double)count / (double)(rollouts * host_count);
}

static bool is_caught(const char *plant) {
    planted = plant;
    for (uint64_t seed = 1; seed <= PLANT_SEEDS; seed++) {
        if (run_seed(seed) == NULL)
            continue;
        printf("%s: seed %" PRIu64 ": %s\n", plant, seed, world.failure);
        return true;
    }
    printf("FAILED: %s was not caught\n", plant);
    return false;
}

int main(int count, char **words) {
    if (count != 3) {
        (void)fputs("usage: turns-sim FIRST_SEED LAST_SEED\n", stderr);
        return 2;
    }
    for (uint64_t seed = strtoull(words[1], NULL, 10); seed <= strtoull(words[2], NULL, 10);
         seed++) {
        if (run_seed(seed) == NULL)
            continue;
        printf("FAILED: %s. To replay: turns-sim %" PRIu64 " %" PRIu64 "\n", world.failure, seed,
               seed);
        return 1;
    }
    double few = requests_per_host(HOSTS_MAX / 10), many = requests_per_host(HOSTS_MAX);
    printf("requests per host: %.1f with %d hosts, %.1f with %d\n", few, HOSTS_MAX / 10, many,
           HOSTS_MAX);
    bool is_good = few > 0 && many > 0 && many < 1.25 * few;
    for (size_t i = 0; i < sizeof plants / sizeof plants[0]; i++)
        is_good &= is_caught(plants[i]);
    return is_good ? 0 : 1;
}
