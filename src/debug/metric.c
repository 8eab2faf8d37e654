#include "debug/metric.h"

#include <inttypes.h>
#include <stdio.h>

void debug__head(struct text_writer *w, const char *name, const char *type, const char *help) {
    text_put(w, "# HELP ");
    text_put(w, name);
    text_put(w, " ");
    text_put(w, help);
    text_put(w, "\n# TYPE ");
    text_put(w, name);
    text_put(w, " ");
    text_put(w, type);
    text_put(w, "\n");
}

/* ---- Samples -------------------------------------------------------------------------------- */

/* A sample but for its value. Prometheus knows no other escapes in a label than JSON's of quotes,
 * backslashes and line feeds; names hold no other control characters. */
void debug__labelled(struct text_writer *w, const char *name, const struct debug_label *labels,
                     size_t count) {
    text_put(w, name);
    for (size_t i = 0; i < count; i++) {
        text_put(w, i == 0 ? "{" : ",");
        text_put(w, labels[i].name);
        text_put(w, "=");
        text_put_quoted(w, bytes_of_text(labels[i].value));
    }
    text_put(w, count > 0 ? "} " : " ");
}

void debug__labelled_sample(struct text_writer *w, const char *name,
                            const struct debug_label *labels, size_t count, uint64_t value) {
    debug__labelled(w, name, labels, count);
    text_put_u64(w, value);
    text_put(w, "\n");
}

void debug__sample(struct text_writer *w, const char *name, const char *label,
                   const char *label_value, uint64_t value) {
    const struct debug_label labels[] = {{label, label_value}};
    debug__labelled_sample(w, name, labels, label ? 1 : 0, value);
}

/* Microseconds as seconds. */
void debug__print_seconds(uint64_t us, char text[static 32]) {
    snprintf(text, 32, "%" PRIu64 ".%06u", us / 1000000, (unsigned)(us % 1000000));
}

/* The buckets of one histogram, or of one of several that a label tells apart: every second bound,
 * the powers of two. */
static void put_buckets(struct text_writer *w, const char *name, const struct debug_label *own,
                        size_t own_count, const struct durations_copy *copy) {
    char bucket[96];
    char bound[32] = "";
    struct debug_label labels[1 + DEBUG_LABELS_MAX] = {{"le", bound}};
    size_t count = 1 + own_count;
    memcpy(labels + 1, own, own_count * sizeof *own);
    uint64_t sum = 0;
    snprintf(bucket, sizeof bucket, "%s_bucket", name);
    for (unsigned i = 0; i < DURATIONS_BUCKETS; i++) {
        bool is_last = i == DURATIONS_BUCKETS - 1;
        sum += copy->counts[i];
        if (is_last)
            snprintf(bound, sizeof bound, "+Inf");
        else
            debug__print_seconds(durations_bound_us(i), bound);
        if (i > 0 && i % 2 == 0 && !is_last)
            continue;
        debug__labelled_sample(w, bucket, labels, count, sum);
    }
}

void debug__labelled_durations(struct text_writer *w, const char *name,
                               const struct debug_label *labels, size_t count,
                               const struct durations_copy *copy) {
    char text[96];
    put_buckets(w, name, labels, count, copy);
    snprintf(text, sizeof text, "%s_sum", name);
    debug__labelled(w, text, labels, count);
    debug__print_seconds(copy->sum_us, text);
    text_put(w, text);
    text_put(w, "\n");
    snprintf(text, sizeof text, "%s_count", name);
    debug__labelled_sample(w, text, labels, count, durations_count(copy));
}

void debug__durations(struct text_writer *w, const char *name, const char *label,
                      const char *label_value, const struct durations_copy *copy) {
    debug__labelled_durations(w, name, &(struct debug_label){label, label_value}, label ? 1 : 0,
                              copy);
}

void debug__histogram(struct text_writer *w, const char *name, const char *help,
                      const struct durations_copy *copy) {
    debug__head(w, name, "histogram", help);
    debug__durations(w, name, NULL, NULL, copy);
}

void debug__gauge(struct text_writer *w, const char *name, const char *help, uint64_t value) {
    debug__head(w, name, "gauge", help);
    debug__sample(w, name, NULL, NULL, value);
}

void debug__counter(struct text_writer *w, const char *name, const char *help, uint64_t value) {
    debug__head(w, name, "counter", help);
    debug__sample(w, name, NULL, NULL, value);
}

void debug__seconds(struct text_writer *w, const char *name, const char *help, uint64_t ms) {
    debug__head(w, name, "gauge", help);
    text_put(w, name);
    text_put(w, " ");
    text_put_thousandths(w, ms);
    text_put(w, "\n");
}
