/* A problem that an alert also covers takes its action from the runbook. */
#include "findings/findings.h"
#include "phalanx/monitoring/doctor/doctor.h"
#include "phalanx/output/output.h"

#include <stdlib.h>

void doctor_advise(struct doctor_problem *p, const char *alert) {
    struct node_finding finding = {0};
    (void)snprintf(finding.name, sizeof finding.name, "%s", alert);
    p->alert = alert;
    failure_print(&p->action, "%s", findings_advice(&finding));
}

void doctor_fill_in(struct doctor_problem *p, const char *placeholder, const char *text,
                    struct bytes word) {
    const char *at = strstr(p->action.text, placeholder);
    if (!at)
        return;
    char *filled = NULL;
    size_t len = 0;
    FILE *out = open_memstream(&filled, &len);
    CHECK(out != NULL);
    fprintf(out, "%.*s%s", (int)(at - p->action.text), p->action.text, text);
    if (word.len > 0)
        cli_print_shell_word(out, word);
    fputs(at + strlen(placeholder), out);
    CHECK(fclose(out) == 0);
    if (len < sizeof p->action.text) /* a placeholder is better than half a command */
        failure_print(&p->action, "%s", filled);
    free(filled);
}
