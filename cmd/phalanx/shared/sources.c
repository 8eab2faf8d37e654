#include "phalanx/shared/sources.h"

#include "phalanx/output/output.h"
#include "store/protections.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static void warn(void *context, const char *text) {
    struct cli_progress *progress = context;
    cli_progress_close(progress);
    cli_error("%s: warning: %s", progress->what, text);
    cli_progress_init(progress, progress->what, NULL, false);
}

static void show_progress(void *progress, uint64_t done_bytes, uint64_t total_bytes) {
    cli_progress_bar(progress, done_bytes, total_bytes);
}

void cli_sources_init(struct cli_sources *s, const struct cli_invocation *invocation) {
    *s = (struct cli_sources){.sources = {.paths = invocation->arguments,
                                          .count = invocation->argument_count,
                                          .wal_dir = invocation->flags->wal_dir,
                                          .accepts_loss = invocation->flags->accepts_loss,
                                          .context = &s->progress,
                                          .warn = warn,
                                          .progress = show_progress}};
    cli_progress_init(&s->progress, invocation->command->name, NULL, false);
}

bool cli_sources_open_backup(struct cli_sources *s, const struct cli_flags *flags,
                             const char *url) {
    const struct backup_location location = {.url = url,
                                             .keys = getenv("BACKUP_KEY"),
                                             .key_file = getenv("BACKUP_KEY_FILE")};
    const struct backup_observer observer = {&s->progress, s->omits_warnings ? NULL : warn,
                                             show_progress};
    if (backup_open(&location, &observer, &s->sources.backup, &s->failure) != STATUS_OK)
        return false;
    if (!flags->allows_plaintext)
        backup_refuse_plaintext(s->sources.backup);
    return true;
}

bool cli_sources_finish(struct cli_sources *s, enum status status) {
    cli_progress_close(&s->progress);
    if (status != STATUS_OK)
        cli_error("%s: %s", s->progress.what, s->failure.text);
    return status == STATUS_OK;
}

void cli_print_old_data(const struct cli_flags *flags, const char *aside) {
    const char *data_dir = flags->data_dir;
    if (!*aside)
        return;
    printf("  old data  %s/%s\n", data_dir, aside);
    if (!flags->replaces) /* the old data was the source */
        return;
    printf("  to undo   phalanx recover");
    cli_print_shell_word(stdout, bytes_of_text(data_dir));
    printf("/%s -data-dir", aside);
    cli_print_shell_word(stdout, bytes_of_text(data_dir));
    puts(" -replace");
}

void cli_print_start(const char *data_dir, const char *node_id) {
    struct stat info;
    bool has_key = store_protection_was_on(data_dir, STORE_KEY_PROTECTION);
    printf("  start it  %sDATA_DIR=%s%s%s phalanx-server\n",
           has_key ? "CLUSTER_KEY=${CLUSTER_KEY:-$PHALANX_CLUSTER_KEY} " : "", data_dir,
           node_id ? " NODE_ID=" : "", node_id ? node_id : "");
    if (stat(data_dir, &info) == 0 && info.st_uid != 0 && geteuid() == 0)
        printf("            as user %u, who owns the directory; or start its service\n",
               info.st_uid);
    if (has_key)
        puts("  security  the cluster had a CLUSTER_KEY, so this node does not start without one");
    else if (store_protections_summarize(data_dir) != 0)
        puts("  security  the cluster used TLS: add its TLS settings, or this node serves "
             "plaintext");
    else
        puts("  security  add any CLUSTER_KEY or TLS settings, or this node serves plaintext");
}
