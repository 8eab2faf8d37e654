/* What this node waits for: one line for the log and /health. */
#include "bootstrap/internal.h"

#include "base/text.h"

#include <stdlib.h>

/* Puts one name of a list, which reads ": a, b". */
static void put_name(struct text_writer *w, size_t *count, const char *name) {
    text_put(w, (*count)++ == 0 ? ": " : ", ");
    text_put_escaped(w, bytes_of_text(name), 4 * NAME_BYTES_MAX);
}

static bool is_candidate(const struct bootstrap_candidates *candidates, const char *name) {
    for (size_t i = 0; i < candidates->count; i++)
        if (strcmp(candidates->list[i].name, name) == 0)
            return true;
    return false;
}

static void put_cluster(struct text_writer *w, uint64_t cluster_id) {
    text_put(w, "cluster ");
    text_put_hex(w, cluster_id);
}

static void tell_clustered(struct text_writer *w, const struct bootstrap *f,
                           const struct bootstrap_known *member) {
    if (!member->is_connected) {
        text_put(w, "waiting for ");
        text_put_escaped(w, bytes_of_text(member->name), 4 * NAME_BYTES_MAX);
        text_put(w, ", which belongs to ");
        put_cluster(w, member->cluster_id);
        text_put(w, " and is unreachable");
    } else if (bootstrap__joinable(f) == 0) {
        text_put(w, "waiting for an operator: there are two clusters with this label, and ");
        text_put(w, "this node will not choose");
    } else {
        text_put(w, "waiting for ");
        put_cluster(w, member->cluster_id);
        text_put(w, " to add this node");
    }
}

static void tell_missing(struct text_writer *w, const struct bootstrap *f,
                         const struct bootstrap_candidates *candidates) {
    size_t count = 0;
    text_put(w, "waiting for ");
    text_put_u64(w, f->expect - candidates->count);
    text_put(w, " of ");
    text_put_u64(w, f->expect);
    if (!f->has_names) {
        text_put(w, ": blank nodes with this label are visible");
        for (size_t i = 0; i < candidates->count; i++)
            put_name(w, &count, candidates->list[i].name);
        return;
    }
    for (size_t i = 0; i < f->expect; i++)
        if (!is_candidate(candidates, f->names[i]))
            put_name(w, &count, f->names[i]);
    text_put(w, count == 1 ? " has not been seen" : " have not been seen");
}

static void tell_crowd(struct text_writer *w, const struct bootstrap *f,
                       const struct bootstrap_candidates *candidates) {
    text_put(w, "waiting for an operator: ");
    text_put_u64(w, candidates->count);
    text_put(w, " blank nodes are visible and ");
    text_put_u64(w, f->expect);
    text_put(w, " are expected; twice as many could form two clusters");
}

static void tell_idle(struct text_writer *w, const struct bootstrap *f) {
    struct bootstrap_candidates candidates;
    bootstrap__candidates(f, &candidates);
    const struct bootstrap_known *member = bootstrap__clustered(f);
    if (member) {
        tell_clustered(w, f, member);
    } else if (f->plan.members.count > 0) {
        text_put(w, "about to propose a cluster of restored nodes");
    } else if (candidates.count < f->expect) {
        tell_missing(w, f, &candidates);
    } else if (bootstrap__is_crowd(f, &candidates)) {
        tell_crowd(w, f, &candidates);
    } else if (f->is_eligible) {
        text_put(w, "about to propose a cluster of ");
        text_put_u64(w, f->expect);
    } else {
        text_put(w, "waiting for a proposal of ");
        text_put_escaped(w, bytes_of_text(candidates.list[0].name), 4 * NAME_BYTES_MAX);
        text_put(w, ", the smallest visible identity");
    }
}

static const char *reason_text(enum bootstrap_reason reason) {
    switch (reason) {
    case REASON_NONE:
    case REASON_COUNT: break;
    case REASON_HOLDS: return " (has accepted another)";
    case REASON_CLUSTERED: return " (knows an existing cluster)";
    case REASON_MEMBERS: return " (expects other members)";
    case REASON_CROWD: return " (sees too many blank nodes)";
    }
    return "";
}

/* The members that have not answered the current step. */
static void put_unanswered(struct text_writer *w, const struct bootstrap *f) {
    size_t count = 0;
    for (size_t i = 0; i < f->state.configuration.count; i++)
        if (!((f->answered >> i) & 1)) {
            put_name(w, &count, f->state.configuration.members[i].name);
            text_put(w, reason_text(f->reasons[i]));
        }
    text_put(w, count == 1 ? " has not " : " have not ");
    text_put(w, f->role == BOOTSTRAP_COLLECTING ? "accepted" : "responded");
}

static void tell_held(struct text_writer *w, const struct bootstrap *f) {
    bool is_deciding =
        f->role == BOOTSTRAP_PREPARING || (f->role == BOOTSTRAP_DECIDING && f->value == VALUE_DROP);
    text_put(w, is_deciding ? "waiting for the outcome of " : "waiting for the start of ");
    put_cluster(w, bootstrap__cluster_id(f->state.key));
    if (f->role != BOOTSTRAP_HOLDING && f->role != BOOTSTRAP_STARTING) {
        put_unanswered(w, f);
        return;
    }
    text_put(w, ", proposed by ");
    text_put_escaped(w, bytes_of_text(f->state.configuration.members[0].name), 4 * NAME_BYTES_MAX);
}

size_t bootstrap_waiting(const struct bootstrap *f, char text[static BOOTSTRAP_TEXT_BYTES_MAX]) {
    struct text_writer w = text_writer_of(text, BOOTSTRAP_TEXT_BYTES_MAX - 1);
    if (f->state.is_held && f->cluster_id == 0)
        tell_held(&w, f);
    else if (f->cluster_id == 0)
        tell_idle(&w, f);
    text[w.len] = '\0';
    return w.len;
}
