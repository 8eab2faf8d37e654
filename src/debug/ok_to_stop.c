#include "debug/ok_to_stop.h"

#include "health/health.h"
#include "os/clock.h"

#include <poll.h>
#include <stdio.h>

#define POLL_MS 50
#define WAIT_MS 3500 /* below the CLI's default timeout */

static void await_next_report(const struct debug_server_config *config, uint64_t until_ms,
                              struct node_report *report) {
    const uint64_t last_at_ms = report->unix_ms;
    while (report->unix_ms == last_at_ms && clock_ms() < until_ms) {
        poll(NULL, 0, POLL_MS);
        config->read_report(config->context, report);
    }
}

/* "Not now" is returned at once. A final refusal waits for the next report, because the last one
 * may lack a new or renamed member. An approval waits for fresh digests from the peers. */
static struct health_stop ask(const struct debug_server_config *config, const char *name) {
    struct node_status status;
    struct node_report report;
    uint64_t asked_at_ms = clock_ms(), waited_ms = 0;
    config->read_status(config->context, &status);
    config->read_report(config->context, &report);
    struct health_stop_request request = {.name = name, .age_ms_max = UINT64_MAX};
    struct health_stop stop = health_may_stop(&status, &report, &request);
    if (stop.outcome == HEALTH_STOP_NEVER || stop.outcome == HEALTH_STOP_NO_SUCH_MEMBER) {
        await_next_report(config, asked_at_ms + WAIT_MS, &report);
        stop = health_may_stop(&status, &report, &request);
    }
    if (stop.outcome != HEALTH_STOP_YES || !stop.needs_digests)
        return stop;
    request.applied_min = status.commit_index;
    stop.outcome = HEALTH_STOP_NOT_NOW;
    snprintf(stop.text, sizeof stop.text,
             "%s cannot stop: the event loop of the node that was asked is stalled",
             name ? name : status.name);
    while (stop.outcome == HEALTH_STOP_NOT_NOW && waited_ms < WAIT_MS) {
        uint64_t last_at_ms = report.unix_ms;
        request.age_ms_max = waited_ms; /* any new report was made after the previous poll */
        request.awaited_index = stop.awaited_index;
        poll(NULL, 0, POLL_MS);
        waited_ms = clock_ms() - asked_at_ms;
        config->read_report(config->context, &report);
        if (report.unix_ms != last_at_ms)
            stop = health_may_stop(&status, &report, &request);
    }
    return stop;
}

void debug__http_send_ok_to_stop(struct http_exchange *exchange,
                                 const struct debug_server_config *config) {
    static const int codes[] = {[HEALTH_STOP_YES] = 200,
                                [HEALTH_STOP_NOT_NOW] = 503,
                                [HEALTH_STOP_NEVER] = 409,
                                [HEALTH_STOP_NO_SUCH_MEMBER] = 404};
    char buffer[NAME_BYTES_MAX];
    struct bytes given;
    if (!http_parameter(exchange, "node", buffer, sizeof buffer, &given) ||
        (given.len == 0 && *http_query(exchange))) {
        http_respond_text(exchange, 400, "give one member's name, as in ?node=NAME\n");
        return;
    }
    const struct health_stop stop = ask(config, given.len > 0 ? buffer : NULL);
    char line[sizeof stop.text + 1];
    snprintf(line, sizeof line, "%s\n", stop.text);
    http_respond_text(exchange, codes[stop.outcome], line);
}
