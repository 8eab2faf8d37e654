#include "phalanx/shared/folder/pair.h"

#include "phalanx/client/login.h"
#include "phalanx/client/tls.h"
#include "phalanx/output/output.h"
#include "phalanx/shared/context.h"
#include "phalanx/shared/context_file.h"
#include "phalanx/shared/past/origin.h"

#include <stdlib.h>
#include <unistd.h>

struct run {
    const struct cli_pair *pair;
    cli_body *body;
    void *context;
};

bool cli_source_is_live(const struct cli_flags *flags) {
    return flags->from_context == NULL && !cli_reads_past(flags);
}

struct cli_flags cli_source_flags(const struct cli_flags *flags) {
    struct cli_flags from = *flags;
    from.given &= ~CLI_CONNECTION_FLAGS | CLI_FLAG_BIT(CLI_FLAG_TIMEOUT);
    from.given |= CLI_FLAG_BIT(CLI_FLAG_CONTEXT);
    from.context = flags->from_context;
    return from;
}

static enum cli_exit read_source(void *context, struct cli_caller *caller) {
    const struct cli_pair *pair = ((const struct run *)context)->pair;
    int64_t revision = 0;
    enum cli_exit end = cli_revision_find(caller, pair->source->command, pair->flags, &revision);
    if (end != CLI_EXIT_OK)
        return end;
    return cli_folder_find(pair->source, caller, bytes_of_text(pair->source_name), revision);
}

/* A context replaces the credentials in the environment, so those of B are put back afterward. */
static enum cli_exit read_other_cluster(struct run *run) {
    struct cli_flags from = cli_source_flags(run->pair->flags);
    size_t count = 0;
    while (environ[count] != NULL)
        count++;
    static char **original; /* it is the environment from then on */
    original = (char **)calloc(count + 1, sizeof *original);
    CHECK(original != NULL);
    memcpy((void *)original, (void *)environ, count * sizeof *original);
    bool is_ready =
        cli_context_is_name(from.context) && cli_context_apply(&from) && cli_login_complete(&from);
    enum cli_exit end = is_ready ? cli_caller_run(&from, read_source, run) : CLI_EXIT_USAGE;
    environ = original;
    cli_tls_forget_identity();
    return end;
}

static enum cli_exit set_target(const struct cli_pair *pair, struct bytes name, bool is_key) {
    if (cli_place_init(pair->target, name, is_key))
        return CLI_EXIT_OK;
    return CLI_USAGE("%s: a key or folder has at most %zu bytes", pair->source->command,
                     KEY_BYTES_MAX);
}

static enum cli_exit set_target_inside(const struct cli_pair *pair, struct cli_folder *folder) {
    const char *slash = strrchr(pair->source_name, '/');
    const struct bytes name = bytes_of_text(slash != NULL ? slash + 1 : pair->source_name);
    return set_target(pair, cli_place_key(&folder->place, name, &folder->arena), true);
}

/* B is of A's kind. So only a key or a missing A needs a look at B. */
static enum cli_exit find_target(const struct cli_pair *pair, struct cli_caller *caller) {
    const struct cli_folder *source = pair->source;
    const struct bytes name = bytes_of_text(pair->target_name);
    bool is_same_name = strcmp(pair->source_name, pair->target_name) == 0;
    if (source->count > 0 && (!source->place.is_key || is_same_name))
        return set_target(pair, name, source->place.is_key);
    struct cli_folder found = {source->command, .is_probe = true};
    enum cli_exit end = cli_folder_find(&found, caller, name, 0);
    bool is_folder = name.data[name.len - 1] == '/' || (!found.place.is_key && found.count > 0);
    if (end == CLI_EXIT_OK && source->count == 0)
        *pair->target = found.place;
    else if (end == CLI_EXIT_OK)
        end = is_folder ? set_target_inside(pair, &found) : set_target(pair, name, true);
    arena_close(&found.arena);
    return end;
}

static enum cli_exit run_body(void *context, struct cli_caller *caller) {
    const struct run *run = context;
    enum cli_exit end = run->pair->flags->from_context ? CLI_EXIT_OK : read_source(context, caller);
    if (end == CLI_EXIT_OK)
        end = find_target(run->pair, caller);
    return end == CLI_EXIT_OK ? run->body(run->context, caller) : end;
}

enum cli_exit cli_pair_run(const struct cli_pair *pair, cli_body *body, void *context) {
    struct run run = {pair, body, context};
    if (pair->source_name[0] == '\0' || pair->target_name[0] == '\0')
        return CLI_USAGE("%s: an argument is empty; name a key or a folder", pair->source->command);
    enum cli_exit end = pair->flags->from_context ? read_other_cluster(&run) : CLI_EXIT_OK;
    return end == CLI_EXIT_OK ? cli_caller_run(pair->flags, run_body, &run) : end;
}
