/* The dashboard's view of the mirrors: their reports, each with its lag behind its folder. */
#ifndef PHALANX_SERVER_MIRROR_VIEW_H
#define PHALANX_SERVER_MIRROR_VIEW_H

#include "base/arena.h"
#include "base/text.h"
#include "kv/kv.h"

typedef void mirror_view_take(void *context, const struct kv_response *response);

/* The caller sets the first fields, zeroes the others, and closes `arena` at the end. */
struct mirror_view {
    /* Reads this node's state as the page's user, and waits. take() gets a successful response.
     * Returns the problem of a failed one, or KV_PROBLEM_NONE. */
    enum kv_problem (*read)(void *context, const struct kv_request *request, mirror_view_take *take,
                            void *take_context);
    void *context;

    struct kv_response reports; /* a copy */
    struct arena arena;
};

/* Takes the response to a scan of the reports. The context is the view. */
mirror_view_take mirror_view_take_reports;

/* Reads the folders, and prints the reports. A lag that cannot be found is omitted. */
void mirror_view_print(struct mirror_view *view, struct text_writer *w);

#endif
