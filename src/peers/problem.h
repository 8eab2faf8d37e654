/* The newest reason why nodes do not connect, for probes. It expires unless it recurs. */
#ifndef PHALANX_PEERS_PROBLEM_H
#define PHALANX_PEERS_PROBLEM_H

#include "base/text.h"

struct peers_problem {
    char text[384];
    uint64_t until_at_ms; /* on clock_ms() */
};

void peers__problem_note(struct peers_problem *problem, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Both append to a semicolon-separated list, unless the text is empty, expired or too long. */
void peers__problem_put(const struct peers_problem *problem, struct text_writer *w);
void peers__problem_put_text(const char *text, struct text_writer *w);

#endif
