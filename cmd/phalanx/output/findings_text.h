/* What a server judges to be wrong, as text and as JSON: for `status` and `top`. */
#ifndef PHALANX_CLI_FINDINGS_TEXT_H
#define PHALANX_CLI_FINDINGS_TEXT_H

#include "base/json.h"
#include "node/node_report.h"

/* One line on stdout. */
void cli_finding_print(const struct node_finding *finding);

/* The field `findings`; nothing of a server that does not judge. */
void cli_findings_put(struct json *json, const struct node_findings *findings);

#endif
