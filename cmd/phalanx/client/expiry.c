#include "phalanx/client/expiry.h"

#include "base/date.h"
#include "os/clock.h"
#include "os/worker.h"
#include "phalanx/output/output.h"
#include "pki/pem.h"
#include "rpc/client/client.h"

#define DAY_S ((uint64_t)24 * 60 * 60)
#define CHECK_MS 1000

static struct {
    struct rpc_credentials *credentials; /* NULL: `worker` does not run */
    const char *path;
    struct worker worker;
    uint64_t generation; /* of the credentials, when `certificate` was read */
    struct node_certificate certificate;
    uint64_t warned_at_s;
    uint64_t warned_expiry_s; /* the expiry that the last warning named */
} followed;

static void read_certificate(void) {
    followed.generation = rpc_client_credentials_generation(followed.credentials);
    followed.certificate = rpc_client_certificate(followed.credentials);
}

static void warn(uint64_t expires_at_s, uint64_t now_s) {
    char when[DATE_TEXT_BYTES];
    date_print(when, 1000 * expires_at_s);
    cli_error("warning: the client certificate %s %s at %s; renew it (see `phalanx help %s`)",
              pem_shown(followed.path), now_s < expires_at_s ? "expires" : "has expired", when,
              followed.certificate.is_temporary ? "invite" : "cert");
}

static void warn_if_due(void) {
    uint64_t now_s = clock_unix_ms() / 1000;
    uint64_t expires_at_s = followed.certificate.expires_at_s;
    uint64_t due_at_s = followed.certificate.is_temporary
                            ? expires_at_s
                            : node_certificate_due_at_s(&followed.certificate);
    bool has_warned =
        followed.warned_expiry_s == expires_at_s && now_s < followed.warned_at_s + DAY_S;
    if (has_warned || now_s < due_at_s)
        return;
    followed.warned_at_s = now_s;
    followed.warned_expiry_s = expires_at_s;
    warn(expires_at_s, now_s);
}

static void *follow(void *unused) {
    (void)unused;
    while (worker_sleep(&followed.worker, CHECK_MS)) {
        if (followed.generation != rpc_client_credentials_generation(followed.credentials))
            read_certificate();
        warn_if_due();
    }
    return NULL;
}

void cli_expiry_follow(struct rpc_credentials *credentials, const char *path) {
    if (followed.credentials != NULL)
        return;
    followed.credentials = credentials;
    followed.path = path;
    read_certificate();
    warn_if_due();
    worker_start(&followed.worker, "expiry", follow, NULL);
}

void cli_expiry_forget(const struct rpc_credentials *credentials) {
    if (credentials == NULL || credentials != followed.credentials)
        return;
    worker_stop(&followed.worker);
    followed.credentials = NULL;
}
