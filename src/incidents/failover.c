/* Which change of leader is a failover, and how it is told. */
#include "incidents/internal.h"

#include "base/check.h"
#include "base/excess.h"
#include "base/sentence.h"
#include "base/text.h"

#include <inttypes.h>
#include <stdio.h>

bool incidents_find_failover(const struct incidents_takeover *takeover,
                             struct incidents_fact *ret_fact) {
    CHECK(takeover->successor != nullptr);
    if (takeover->is_transfer || !takeover->predecessor)
        return false;
    char pause[TEXT_DURATION_BYTES], text[SENTENCE_BYTES_MAX];
    snprintf(text, sizeof text,
             "the leader %s was lost, and %s took over in term %" PRIu64 ": writes paused for %s",
             takeover->predecessor, takeover->successor, takeover->term,
             text_print_latency(pause, 1000 * takeover->silent_ms));
    *ret_fact = (struct incidents_fact){.name = FAILOVER,
                                        .severity = NODE_CRITICAL,
                                        .is_effect = true,
                                        .section = "timeline",
                                        .from_ms = excess(takeover->at_ms, takeover->silent_ms),
                                        .until_ms = takeover->at_ms};
    snprintf(ret_fact->about, sizeof ret_fact->about, "%s", takeover->predecessor);
    sentence_fit(text, ret_fact->text, sizeof ret_fact->text);
    return true;
}
