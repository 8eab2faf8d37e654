#include "phalanx/config/run/values.h"

#include "base/bytes.h"
#include "base/check.h"
#include "base/plant.h"

#include <stdlib.h>

void run_values_copy(struct run_values *to, const struct run_values *from) {
    run_values_clear(to);
    if (from->block == nullptr)
        return;
    *to = *from;
    to->block = malloc(from->len);
    CHECK(to->block != nullptr);
    memcpy(to->block, from->block, from->len);
}

void run_values_move(struct run_values *to, struct run_values *from) {
    free(to->block);
    *to = *from;
    *from = (struct run_values){};
}

void run_values_clear(struct run_values *values) {
    free(values->block);
    *values = (struct run_values){};
}

bool run_values_are_equal(const struct run_values *a, const struct run_values *b) {
    return a->block != NULL && b->block != NULL &&
           bytes_equal(bytes_of(a->block, a->len), bytes_of(b->block, b->len));
}

/* Returns an empty name at the end of the list. */
static struct bytes next_name(const char **at) {
    *at += strspn(*at, ", ");
    const struct bytes name = bytes_of(*at, strcspn(*at, ","));
    *at += name.len;
    return name;
}

bool run_values_are_of_cluster(const char *saved_names, const char *cluster_names) {
    if (saved_names[0] == '\0' || PLANTED(saved_values_travel))
        return true;
    for (struct bytes saved; (saved = next_name(&saved_names)).len > 0;)
        for (const char *at = cluster_names; *at != '\0';)
            if (bytes_equal(saved, next_name(&at)))
                return true;
    return false;
}
