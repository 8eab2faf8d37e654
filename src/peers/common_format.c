#include "peers/common_format.h"

#include "base/container.h"
#include "version.h"

/* The key of the note in the log store that holds `agreed`, as one byte. */
#define FORMAT_KEY "common_format"

enum status common_format_load(struct common_format *common, struct store_log *log) {
    size_t len = 0;
    enum status status =
        store_log_note_read(log, bytes_of_text(FORMAT_KEY), &common->agreed, 1, &len);
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

static enum status write_note(struct log_job *job, struct store_log *log) {
    const struct common_format *common = CONTAINER_OF(job, struct common_format, job);
    return store_log_note_write(log, bytes_of_text(FORMAT_KEY), bytes_of(&common->agreed, 1));
}

/* On a full disk the note is lost, and the next start waits for all members again. */
static void note_written(struct callback *done) {
    CONTAINER_OF(done, struct common_format, done)->is_writing = false;
}

/* A member that has not reported yet is assumed to be upgraded, except for commands that need
 * certainty. If it is older, it stops at the first command that it cannot read, and logs why. */
void common_format_update(struct common_format *common, const struct node_report *report,
                          struct replica *replica, struct log_writer *writer) {
    unsigned format = kv_format_of_version(PHALANX_VERSION);
    bool has_heard_all = true;
    for (size_t i = 0; i < report->member_count; i++) {
        const char *version = report->members[i].digest.version;
        format = (unsigned)least(format, kv_format_of_version(version));
        has_heard_all = has_heard_all && version[0] != '\0';
    }
    bool has_risen =
        format > common->agreed && has_heard_all && replica_configuration(replica)->count > 1;
    if ((has_risen || format < common->agreed) && !common->is_writing) {
        common->agreed = (uint8_t)format;
        common->is_writing = true;
        common->job.write = write_note;
        common->job.done = callback_of(&common->done, note_written);
        log_writer_do(writer, &common->job);
    }
    if (!has_heard_all && common->agreed >= KV_FORMAT_2_3) /* an upgrade with a member down */
        format = (unsigned)least(format, common->agreed);
    replica_set_format(replica, format, has_heard_all || format <= common->agreed);
}

void common_format_settle(const struct common_format *common, const struct peers *peers,
                          raft_id self, struct replica *replica) {
    if (replica_all_support(replica, KV_FORMAT_2_0))
        return;
    const struct raft_configuration *members = replica_configuration(replica);
    unsigned format = kv_format_of_version(PHALANX_VERSION);
    for (size_t i = 0; i < members->count; i++) {
        raft_id id = members->members[i].id;
        const char *version = id == self ? PHALANX_VERSION : peers_version(peers, id);
        format =
            (unsigned)least(format, version[0] ? kv_format_of_version(version) : common->agreed);
    }
    if (members->count > 0 && format >= KV_FORMAT_2_3)
        replica_set_format(replica, format, true);
}
