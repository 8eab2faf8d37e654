#include "monitor/receipt.h"

#include <ctype.h>

#define WEB_PAGE "the response is a web page, so this is not the URL that records heartbeats"

/* The beginnings of the bodies, in lower case and without white space. */
static const struct {
    const char *start;
    const char *reason;
} refusals[] = {
    /* The hosted Healthchecks. */
    {"ok(notfound)", "the monitor does not know this check"},
    {"ok(ratelimited)", "the monitor has dropped the request because of its rate limit"},
    /* Older versions of Uptime Kuma. */
    {"{\"ok\":false", "the monitor does not know this check, or has paused it"},
    /* A login page, or a monitor's own web application, which serves every unknown path. */
    {"<!doctypehtml", WEB_PAGE},
    {"<html", WEB_PAGE},
};

static bool starts_with(struct bytes body, const char *start) {
    for (size_t i = 0; i < body.len && *start != '\0'; i++)
        if (!isspace(body.data[i]) && tolower(body.data[i]) != *start++)
            return false;
    return *start == '\0';
}

const char *monitor__find_refusal(struct bytes body) {
    for (size_t i = 0; i < sizeof refusals / sizeof refusals[0]; i++)
        if (starts_with(body, refusals[i].start))
            return refusals[i].reason;
    return NULL;
}
