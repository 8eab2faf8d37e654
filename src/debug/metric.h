/* One metric in Prometheus' text format: its head, then its samples. */
#ifndef PHALANX_DEBUG_METRIC_H
#define PHALANX_DEBUG_METRIC_H

#include "base/durations.h"
#include "base/text.h"

struct debug_label {
    const char *name;
    const char *value; /* any text */
};

void debug__head(struct text_writer *w, const char *name, const char *type, const char *help);

/* A sample but for its value and the line's end. */
void debug__labelled(struct text_writer *w, const char *name, const struct debug_label *labels,
                     size_t count);
/* A whole sample. */
void debug__labelled_sample(struct text_writer *w, const char *name,
                            const struct debug_label *labels, size_t count, uint64_t value);
/* A sample with at most one label: `label` may be NULL. */
void debug__sample(struct text_writer *w, const char *name, const char *label,
                   const char *label_value, uint64_t value);
/* Likewise; one histogram, or one of several that the label tells apart. */
void debug__durations(struct text_writer *w, const char *name, const char *label,
                      const char *label_value, const struct durations_copy *copy);
/* The same with up to DEBUG_LABELS_MAX labels. */
#define DEBUG_LABELS_MAX 3
void debug__labelled_durations(struct text_writer *w, const char *name,
                               const struct debug_label *labels, size_t count,
                               const struct durations_copy *copy);

/* Metrics with a single sample. */
void debug__gauge(struct text_writer *w, const char *name, const char *help, uint64_t value);
void debug__counter(struct text_writer *w, const char *name, const char *help, uint64_t value);
void debug__seconds(struct text_writer *w, const char *name, const char *help, uint64_t ms);
void debug__histogram(struct text_writer *w, const char *name, const char *help,
                      const struct durations_copy *copy);

/* Microseconds as seconds. */
void debug__print_seconds(uint64_t us, char text[static 32]);

#endif
