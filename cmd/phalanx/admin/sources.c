#include "phalanx/admin/sources.h"

#include "phalanx/output/output.h"

#include <stdlib.h>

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
    const struct backup_observer observer = {&s->progress, warn, show_progress};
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
