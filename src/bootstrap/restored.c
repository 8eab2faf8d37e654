#include "bootstrap/restored.h"

#include <string.h>

/* A node with an earlier name that may be restored, now or soon; NULL: none. */
static const struct restored_node *find_earlier(const struct restored_view *view,
                                                const size_t *counts) {
    if (counts[RESTORED_BLANK] > 0 && counts[RESTORED_SAME] + counts[RESTORED_FOREIGN] == 0)
        return NULL; /* the operator has restored only this node */
    for (size_t i = 0; i < view->other_count; i++) {
        const struct restored_node *node = &view->others[i];
        if (node->kind != RESTORED_BLANK && strcmp(node->name, view->name) < 0)
            return node;
    }
    return NULL;
}

/* With discovery, enough blank nodes would bootstrap an empty cluster if this one kept waiting. */
static bool has_waited_enough(const struct restored_view *view, const size_t *counts) {
    if (view->has_names)
        return counts[RESTORED_UNSEEN] == 0 || view->waited_ms >= RESTORED_WAIT_MS;
    return counts[RESTORED_BLANK] > 0 || view->waited_ms >= RESTORED_DISCOVERY_WAIT_MS;
}

struct restored_verdict restored_decide(const struct restored_view *view) {
    size_t counts[RESTORED_KINDS] = {0};
    const struct restored_node *examples[RESTORED_KINDS] = {0};
    for (size_t i = 0; i < view->other_count; i++) {
        counts[view->others[i].kind]++;
        examples[view->others[i].kind] = &view->others[i];
    }
    if (counts[RESTORED_DIFFERENT] > 0)
        return (struct restored_verdict){RESTORED_REFUSE, examples[RESTORED_DIFFERENT]};
    if (counts[RESTORED_FOREIGN] > view->expect / 2)
        return (struct restored_verdict){RESTORED_REFUSE, examples[RESTORED_FOREIGN]};
    if (counts[RESTORED_SAME] + 1 >= view->expect || view->needs_seed)
        return (struct restored_verdict){RESTORED_WAIT, NULL};
    const struct restored_node *earlier = find_earlier(view, counts);
    if (earlier || !has_waited_enough(view, counts))
        return (struct restored_verdict){RESTORED_WAIT, earlier};
    return (struct restored_verdict){RESTORED_START_ALONE, NULL};
}
