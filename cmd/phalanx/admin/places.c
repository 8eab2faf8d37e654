#include "phalanx/admin/places.h"

#include "phalanx/output/output.h"

static bool is_known(const struct node_report *report, struct bytes place) {
    for (size_t i = 0; i < report->member_count; i++)
        if (bytes_equal(bytes_of_text(report->members[i].name), place) ||
            bytes_equal(bytes_of_text(report->members[i].digest.region), place))
            return true;
    return false;
}

enum cli_exit cli_places_check(const char *command, const char *places,
                               const struct node_report *report) {
    for (const char *at = places; *at;) {
        size_t len = strcspn(at, ",");
        if (!is_known(report, bytes_of(at, len))) {
            cli_error("%s: no member has the name or region %.*s", command, (int)len, at);
            return CLI_EXIT_NOT_FOUND;
        }
        at += len + (at[len] == ',');
    }
    return CLI_EXIT_OK;
}
