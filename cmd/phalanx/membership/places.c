#include "phalanx/membership/places.h"

#include "phalanx/output/output.h"

static bool is_known(const struct node_report *report, struct bytes place) {
    for (size_t i = 0; i < report->member_count; i++)
        if (bytes_equal(bytes_of_text(report->members[i].name), place) ||
            bytes_equal(bytes_of_text(report->members[i].digest.region), place))
            return true;
    return false;
}

static void report_unknown(const char *command, struct bytes place,
                           const struct node_report *report) {
    for (size_t i = 0; i < report->member_count; i++) {
        if (report->members[i].digest.region[0] != '\0')
            continue;
        cli_error("%s: no member has the name or region %.*s; %s has not reported a region",
                  command, (int)place.len, place.data, report->members[i].name);
        return;
    }
    cli_error("%s: no member has the name or region %.*s", command, (int)place.len, place.data);
}

enum cli_exit cli_places_check(const char *command, const char *places,
                               const struct node_report *report) {
    for (const char *at = places; *at;) {
        size_t len = strcspn(at, ",");
        if (!is_known(report, bytes_of(at, len))) {
            report_unknown(command, bytes_of(at, len), report);
            return CLI_EXIT_NOT_FOUND;
        }
        at += len + (at[len] == ',');
    }
    return CLI_EXIT_OK;
}
