/* Which step a rotation of the cluster key is at, and whether the next one is safe. The members
 * list OLD before it, then OLD,NEW, then NEW,OLD, and at last NEW. */
#include "phalanx/monitoring/doctor/doctor.h"
#include "pki/describe.h"
#include "pki/pki.h"

#include <strings.h>

#define LEN (PKI_FINGERPRINT_BYTES - 1)
#define LAST_STEP 3
#define NAMED_MAX 5

struct rotation {
    char lists[LAST_STEP + 1][2 * PKI_FINGERPRINT_BYTES]; /* the key list after each step */
    bool knows_old_key;                                   /* false: assume the second key is old */
};

static const char *keys_of(const struct doctor_member *m) {
    return m->report ? m->report->keys.fingerprints : "";
}

/* False: no member lists two keys. */
static bool find_rotation(const struct doctor *d, struct rotation *r) {
    for (const struct doctor_member *m = d->members; m < d->members + d->member_count; m++) {
        const char *keys = keys_of(m), *new_key = keys, *old_key = keys + LEN + 1;
        if (strlen(keys) != 2 * LEN + 1 || r->knows_old_key)
            continue;
        const char *settled = m->report->keys.settled;
        r->knows_old_key = settled[0] != '\0' && strstr(keys, settled) != NULL;
        if (strncmp(keys, settled, LEN) == 0)
            new_key = old_key, old_key = keys;
        (void)snprintf(r->lists[0], sizeof r->lists[0], "%.12s", old_key);
        (void)snprintf(r->lists[1], sizeof r->lists[1], "%.12s,%.12s", old_key, new_key);
        (void)snprintf(r->lists[2], sizeof r->lists[2], "%.12s,%.12s", new_key, old_key);
        (void)snprintf(r->lists[3], sizeof r->lists[3], "%.12s", new_key);
    }
    return r->lists[0][0] != '\0';
}

/* Returns the last step completed by every member that reports its keys. */
static int find_step(const struct doctor *d, const struct rotation *r) {
    int lowest = LAST_STEP - 1;
    for (size_t i = 0; i < d->member_count; i++)
        for (int step = 0; step < lowest; step++)
            if (strcmp(keys_of(&d->members[i]), r->lists[step]) == 0)
                lowest = step;
    return lowest;
}

/* Lists clients of the old key. Key holders that trust the new key only block step 3. */
static void name_old_clients(const struct doctor_member *m, const struct rotation *r, int next_step,
                             struct failure *names, size_t *count) {
    for (size_t i = 0; i < m->clients->certificate_count; i++) {
        const struct node_client_certificate *client = &m->clients->certificates[i];
        const struct node_certificate *certificate = &client->certificate;
        char name[2 * NODE_CLIENT_BYTES_MAX + 8];
        (void)snprintf(name, sizeof name, " %.64s at %s,", certificate->user, client->address);
        bool trusts_new_key =
            strcasecmp(pki_last_trusted_ca(certificate), r->lists[LAST_STEP]) == 0;
        if (strstr(certificate->issuer, r->lists[0]) && !strstr(names->text, name) &&
            (next_step == LAST_STEP || !trusts_new_key) && ++*count <= NAMED_MAX)
            failure_print(names, "%s%s", names->text, name);
    }
}

/* Whether the next step is safe. If not, `ret_why` gives the reason. */
static bool is_safe(const struct doctor *d, const struct rotation *r, int step,
                    struct failure *ret_why) {
    struct failure names = {0};
    size_t count = 0;
    for (const struct doctor_member *m = d->members; m < d->members + d->member_count; m++) {
        const char *keys = keys_of(m), *why = NULL;
        if (keys[0] == '\0')
            why = "is unreachable, so its keys are unknown";
        else if (strcmp(keys, r->lists[step]) != 0 && strcmp(keys, r->lists[step + 1]) != 0)
            why = "has skipped a step, or lists another key";
        else if (!m->clients || m->clients->certificate_count == NODE_CLIENT_ROWS_MAX)
            why = "does not list all its clients, which needs the role root";
        if (why) {
            failure_print(ret_why, "%s %s", doctor_name_of(m), why);
            return false;
        }
        name_old_clients(m, r, step + 1, &names, &count);
    }
    failure_print(ret_why,
                  "the old key is still used by%s%s so issue new certificates first, "
                  "and give both keys to commands that use the cluster key",
                  names.text, count > NAMED_MAX ? " and more in `phalanx clients`," : "");
    return count == 0 || step == 0;
}

void doctor_check_rotation(struct doctor *d) {
    static const char *const steps[] = {"add the new key after the old one",
                                        "put the new key first", "remove the old key"};
    struct rotation r = {0};
    struct failure why;
    if (!find_rotation(d, &r))
        return;
    int step = find_step(d, &r);
    struct doctor_problem *p = doctor_add(d, DOCTOR_WARNING, "rotation", "");
    p->alert = "PhalanxKeyRotation";
    failure_print(&p->text,
                  "the cluster key is being rotated from %s to %s: all members have finished step "
                  "%d of 3%s",
                  r.lists[0], r.lists[LAST_STEP], step,
                  r.knows_old_key ? "" : ", or step 1 if the second key is the new one");
    if (is_safe(d, &r, step, &why))
        failure_print(&p->action, "step %d is safe: %s, so that every member lists %s", step + 1,
                      steps[step], r.lists[step + 1]);
    else
        failure_print(&p->action, "step %d is not safe yet: %s", step + 1, why.text);
}
