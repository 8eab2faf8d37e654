/* Rolling upgrade of clusters that phalanx-etcd 2.1 has run.
 *
 * That version serves everything on every port with the client certificate and CA, and connects to
 * its peers with them. An upgraded node does the same until it has seen every member run 2.2 or
 * later. It then records that, and never does so again. */
#include "os/logger.h"
#include "server/internal.h"

/* A note: this node keeps peer and client listeners apart. */
#define SEPARATE_KEY "listeners"

static enum status write_note(struct log_job *job, struct store_log *log) {
    (void)job;
    return store_log_note_write(log, bytes_of_text(SEPARATE_KEY), bytes_of_text("1"));
}

/* Nothing to do: if the disk was full, the next start writes the note again. */
static void on_noted(struct callback *event) {
    (void)event;
}

/* 2.1 refused TLS for peers without TLS for clients. */
static bool may_have_old_peers(const struct server *s) {
    const struct kv_identity *identity = &s->summary.identity;
    return identity->cluster_id != 0 && identity->start_counter > 1 &&
           (s->credentials->of[CREDENTIALS_CLIENTS] != NULL ||
            s->credentials->of[CREDENTIALS_PEERS] == NULL);
}

enum status listener_upgrade_begin(struct server *s) {
    uint8_t memory[8];
    size_t len = 0;
    if (!s->settings->is_etcd)
        return STATUS_OK;
    enum status status =
        store_log_note_read(s->log, bytes_of_text(SEPARATE_KEY), memory, sizeof memory, &len);
    if (status == STATUS_NOT_FOUND && may_have_old_peers(s)) {
        s->listener_upgrade.is_running = true;
        log_warn(
            "peers use the client TLS settings and any port until all members run 2.2 or later");
        return STATUS_OK;
    }
    if (status == STATUS_NOT_FOUND)
        status = write_note(NULL, s->log);
    if (status != STATUS_OK)
        log_error("cannot read or write the notes in the data directory",
                  log_status("status", status));
    return status;
}

static bool all_are_upgraded(const struct server *s) {
    const struct raft_configuration *members = replica_configuration(s->replica);
    for (size_t i = 0; i < members->count; i++) {
        raft_id id = members->members[i].id;
        const char *version = peers_version(s->peers, id); /* empty: not seen yet */
        if (id != s->summary.identity.id &&
            (version[0] == '\0' || kv_format_of_version(version) < KV_FORMAT_2_2))
            return false;
    }
    return members->count > 0;
}

void listener_upgrade_tend(struct server *s) {
    struct listener_upgrade *upgrade = &s->listener_upgrade;
    if (!upgrade->is_running || s->replica == NULL || !all_are_upgraded(s))
        return;
    upgrade->is_running = false;
    upgrade->job.write = write_note;
    upgrade->job.done = callback_of(&upgrade->done, on_noted);
    log_writer_do(s->log_writer, &upgrade->job);
    rpc_server_end_upgrade(s->rpc);
    log_info("all members run 2.2 or later: peer and client listeners are separate");
}
