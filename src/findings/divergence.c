/* Findings about members whose data differs. Every member compares all of them. */
#include "findings/internal.h"

#include <inttypes.h>

void findings__member_diverged(struct findings_look *look) {
    const struct node_comparison *comparison = &look->view->status->comparison;
    for (size_t i = 0; i < comparison->diverged_count; i++) {
        const struct node_difference *difference = &comparison->diverged[i];
        const struct node_member *member =
            node_member_find(look->view->report, difference->identity);
        if (member)
            findings__find(look, member, 0,
                           "the data of %s {differs|differed} from that of a majority of the "
                           "voters: state hash mismatch at log index %" PRIu64,
                           member->name, difference->index);
    }
}

void findings__cluster_diverged(struct findings_look *look) {
    const struct node_comparison *comparison = &look->view->status->comparison;
    const struct node_difference *disputed = comparison->disputed;
    const struct node_member *a = node_member_find(look->view->report, disputed[0].identity);
    const struct node_member *b = node_member_find(look->view->report, disputed[1].identity);
    if (comparison->is_disputed && a && b)
        findings__find(look, NULL, 0,
                       "%s and %s {have|had} different data, and no majority of the voters "
                       "{confirms|confirmed} either: state hash mismatch at log index %" PRIu64,
                       a->name, b->name, disputed[0].index);
}
