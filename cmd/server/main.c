#include "os/busy_poll.h"
#include "os/exit_status.h"
#include "os/log_stderr.h"
#include "os/process.h"
#include "server/server.h"
#include "server/settings/settings.h"
#include "server/tcp_proxy.h"

#include <stdio.h>

int main(int argc, char **argv) {
    struct settings settings;
    int exit_status;
    int at = settings_etcd_arguments_at(argc, argv);
    if (at > 0 && at < argc && strcmp(argv[at], "gateway") == 0)
        return tcp_proxy_run(argc - at, argv + at);
    if (at > 0 && at < argc && strcmp(argv[at], "grpc-proxy") == 0) {
        fputs(
            "phalanx-etcd: grpc-proxy is not built in. etcd's own proxy works in front of Phalanx: "
            "run this command with etcd, or in Phalanx's image with the tag etcd\n",
            stderr);
        return SERVER_EXIT_SETTINGS;
    }
    process_forbid_core_dumps();
    process_remember(argv);
    if (!settings_load(argc, argv, &settings, &exit_status))
        return exit_status;
    log_configure(settings.log_level, settings.log_format);
    log_stderr_set_level(LOG_LEVEL_ERROR);
    settings_log(&settings);
    if (settings.has_busy_poll)
        busy_poll_enable();
    return server_run(&settings);
}
