/* What an operator does to a healthy cluster. No flag is ever removed on purpose. Faults follow. */
#include "bootstrap/startup.h"

static void cut_power(struct world *w, struct machine *chosen) {
    (void)chosen;
    for (size_t i = 0; i < w->machine_count; i++)
        machine_crash(w, &w->machines[i]);
}

static void rejoin_one(struct world *w, struct machine *chosen) {
    w->needs_operator = w->machine_count < 3;
    advice_use_flag(w, chosen, NODE_FLAG_REJOIN);
}

/* The other machines meet the flag at their next start. */
static void put_rejoin_in_the_template(struct world *w, struct machine *chosen) {
    advice_use_flag(w, chosen, NODE_FLAG_REJOIN);
    cut_power(w, chosen);
    for (size_t i = 0; i < w->machine_count; i++)
        w->machines[i].flags = NODE_FLAG_REJOIN;
    w->needs_operator = true;
}

static void put_reset_in_the_template(struct world *w, struct machine *chosen) {
    cut_power(w, chosen);
    for (size_t i = 0; i < w->machine_count; i++)
        w->machines[i].flags |= NODE_FLAG_RESET_BOOTSTRAP;
}

static void swap_in_a_snapshot(struct world *w, struct machine *chosen) {
    const struct data snapshot = {.digest = sim_random_next(&w->random) | 1,
                                  .index = w->acknowledged_index};
    cut_power(w, chosen);
    for (size_t i = 0; i < w->machine_count; i++)
        w->machines[i].disk.files.member = snapshot;
}

static void delete_member_folder(struct world *w, struct machine *chosen) {
    machine_crash(w, chosen);
    chosen->disk.files.member = (struct data){0};
    chosen->disk.files.has_guard = false;
}

static void remove_and_add(struct world *w, struct machine *chosen) {
    if (w->machine_count < 2)
        return;
    delete_member_folder(w, chosen);
    (void)raft_remove(check_cluster(w, chosen->disk.cluster_id), chosen->name);
    chosen->setup.joins_existing = chosen->is_invited = true;
}

void runbooks_begin(struct world *w) {
    static void (*const runbooks[])(struct world *, struct machine *) = {
        cut_power,    rejoin_one,         put_rejoin_in_the_template, put_reset_in_the_template,
        advice_force, swap_in_a_snapshot, delete_member_folder,       remove_and_add};
    size_t number = sim_random_below(&w->random, sizeof runbooks / sizeof *runbooks);
    struct machine *chosen = &w->machines[sim_random_below(&w->random, w->machine_count)];
    LOG(w, "runbook %zu at %s", number, chosen->name);
    w->needs_operator = false;
    runbooks[number](w, chosen);
}
