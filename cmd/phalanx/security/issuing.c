#include "phalanx/security/issuing.h"

#include "os/clock.h"
#include "phalanx/client/tls.h"
#include "phalanx/output/output.h"
#include "phalanx/shared/host.h"

#include <sys/stat.h>
#include <unistd.h>

/* Ten years. Nothing renews a client's certificate, and a leaked one can be revoked. */
#define TTL_S_DEFAULT ((uint64_t)3650 * 86400)

bool cli_signing_key_read(struct cluster_key *ret_key) {
    char text[CLI_KEYS_BYTES_MAX];
    cli_host_use_cluster_key();
    if (!cli_cluster_key_read(text))
        return false;
    if (cluster_key_parse(text, ret_key) == STATUS_OK)
        return true;
    cli_error("PHALANX_CLUSTER_KEY or PHALANX_CLUSTER_KEY_FILE must hold the nodes' CLUSTER_KEY");
    return false;
}

uint64_t cli_certificate_expiry_s(const struct cli_flags *flags) {
    bool has_ttl = flags->given & CLI_FLAG_BIT(CLI_FLAG_TTL);
    return clock_unix_ms() / 1000 + (has_ttl ? (uint64_t)flags->ttl_s : TTL_S_DEFAULT);
}

/* `keygen > FILE` gets the umask. Restrict the file only if it is empty, and so not yet in use. */
bool cli_protect_output(void) {
    struct stat info;
    if (fstat(STDOUT_FILENO, &info) != 0 || !S_ISREG(info.st_mode) || !(info.st_mode & S_IROTH))
        return true;
    if (info.st_size == 0 && fchmod(STDOUT_FILENO, 0600) == 0)
        return true;
    cli_error("every user can read the output file, so no secret was written: restrict it with "
              "chmod 600, or pipe the output through `cat` to write there anyway");
    return false;
}
