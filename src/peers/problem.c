#include "peers/problem.h"

#include "os/clock.h"
#include "peers/internal.h"

#include <stdarg.h>

/* Longer than gossip's longest pause between two tries of a seed. */
#define KEPT_MS 40000

void peers__problem_note(struct peers_problem *problem, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(problem->text, sizeof problem->text, format, arguments);
    va_end(arguments);
    problem->until_at_ms = clock_ms() + KEPT_MS;
}

void peers__problem_put_text(const char *text, struct text_writer *w) {
    const char *separator = w->len > 0 ? "; " : "";
    if (text[0] == '\0' || w->len + strlen(separator) + strlen(text) > w->capacity)
        return;
    text_put(w, separator);
    text_put(w, text);
}

void peers__problem_put(const struct peers_problem *problem, struct text_writer *w) {
    if (clock_ms() < problem->until_at_ms)
        peers__problem_put_text(problem->text, w);
}

static void put_dial(struct rpc_dial *dial, bool is_refusal, struct text_writer *w) {
    const struct rpc_dial_problem problem = rpc_dial_problem(dial);
    if (problem.is_refusal == is_refusal)
        peers__problem_put_text(problem.text, w);
}

static void put_dials(const struct peers *peers, bool is_refusal, struct text_writer *w) {
    for (size_t i = 0; i < peers->config.target_count; i++)
        put_dial(peers->dials[i], is_refusal, w);
    for (size_t i = 0; i < peers->peer_count; i++)
        put_dial(peers->peers[i].dial, is_refusal, w);
    for (size_t i = 0; i < peers->found_count; i++)
        put_dial(peers->found[i].dial, is_refusal, w);
    for (size_t i = 0; i < peers->listed_count; i++)
        put_dial(peers->listed[i].dial, is_refusal, w);
}

/* A mismatch needs an operator, and an outage may not, so mismatches come first. */
void peers_explain(const struct peers *peers, struct text_writer *w) {
    peers__problem_put(&peers->refusal, w);
    put_dials(peers, true, w);
    put_dials(peers, false, w);
}
