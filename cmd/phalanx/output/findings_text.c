#include "phalanx/output/findings_text.h"

#include "base/text.h"

#include <stdio.h>

void cli_finding_print(const struct node_finding *finding) {
    char duration[TEXT_DURATION_BYTES];
    printf("%s: %s", finding->severity == NODE_CRITICAL ? "CRITICAL" : "warning", finding->text);
    printf(" (for %s) [%s]\n", text_print_duration(duration, finding->for_ms), finding->name);
}

void cli_findings_put(struct json *json, const struct node_findings *findings) {
    if (!findings->are_known)
        return;
    json_open(json, "findings", '[');
    for (size_t i = 0; i < findings->count; i++) {
        const struct node_finding *finding = &findings->list[i];
        json_open(json, NULL, '{');
        json_text(json, "name", finding->name);
        json_text(json, "severity", node_severity_name(finding->severity));
        json_u64(json, "for_ms", finding->for_ms);
        json_text(json, "about", finding->about);
        json_text(json, "text", finding->text);
        json_close(json, '}');
    }
    json_close(json, ']');
}
