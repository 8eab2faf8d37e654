/* One process of a node, whose actions complete at once. What goes wrong between nodes is the
 * simulator's (test/bootstrap). */
#ifndef PHALANX_TEST_LIFECYCLE_FIXTURE_H
#define PHALANX_TEST_LIFECYCLE_FIXTURE_H

#include "lifecycle/backup.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#define RETRY_MS UINT64_C(100)
#define BEAT_MS (25 * RETRY_MS)
#define LONG_MS (1000 * RETRY_MS) /* past every timeout */
#define SELF 1
#define CLUSTER 7
#define LOST 5
#define LABEL 9
#define ORIGIN_BYTES 24

/* What a start finds, and what the node has done since. */
struct node {
    struct lifecycle_config config;
    enum status log, state;
    raft_id self; /* as a corrupt log shows it */
    uint64_t cluster_id;
    raft_index first_index, last_index, applied_index;
    struct raft_configuration members;
    struct node_directory directory;
    bool is_disk_full; /* for notes and for the cluster */
    struct lifecycle_value notes[LIFECYCLE_NOTE_COUNT];
    const char *problem; /* of the archive */
    struct node_archived archive[3];
    size_t archive_count;
    uint64_t extra_listing_cost; /* heartbeats by which a full listing is put off */
    bool is_archive_slow;        /* a visit ends only when the test repeats it */
    struct node_visit visit;
    size_t heartbeat_count;

    struct lifecycle *l;
    uint64_t now_ms;
    unsigned done;                                           /* a bit for each kind of action */
    struct lifecycle_action last[LIFECYCLE_ACTION_EXIT + 1]; /* of each kind */
    size_t message_count;
    struct lifecycle_value standing;
    enum server_exit exit_status;
};

static struct node node;

/* ---- The fixture ----------------------------------------------------------------------------- */

static inline bool has_done(enum lifecycle_action_kind kind) {
    return (node.done >> kind) & 1;
}

static inline const struct lifecycle_status *status(void) {
    return lifecycle_status(node.l);
}

static inline void copy(struct lifecycle_value *to, struct bytes value) {
    to->len = value.len;
    if (value.len > 0)
        memcpy(to->data, value.data, value.len);
}

static inline enum status try_tell(struct lifecycle_event event) {
    event.now_ms = event.unix_ms = node.now_ms;
    return lifecycle_step(node.l, &event);
}

static inline void tell(struct lifecycle_event event) {
    (void)try_tell(event); /* the cases check the actions that follow */
}

static inline void open_log(bool creates_cluster) {
    if (creates_cluster && node.cluster_id == 0) {
        node.cluster_id = CLUSTER;
        node.last_index = 1;
    }
    tell((struct lifecycle_event){.kind = LIFECYCLE_EVENT_LOG_OPENED,
                                  .log = {node.log, node.log == STATUS_OK ? SELF : node.self, "a",
                                          node.cluster_id, 1, node.first_index, node.last_index,
                                          &node.members}});
}

static inline void read_notes(void) {
    struct lifecycle_event event = {.kind = LIFECYCLE_EVENT_NOTES_READ,
                                    .notes.config = &node.config};
    for (size_t i = 0; i < LIFECYCLE_NOTE_COUNT; i++)
        event.notes.values[i] = bytes_of(node.notes[i].data, node.notes[i].len);
    tell(event);
}

static inline void empty_directory(void) {
    node.log = node.state = STATUS_OK;
    node.cluster_id = node.last_index = node.applied_index = node.members.count = 0;
    node.first_index = 1;
    memset(node.notes, 0, sizeof node.notes);
}

static inline void visit(const struct node_visit *asked) {
    node.visit = *asked;
    node.heartbeat_count += asked->writes_heartbeat;
    if (node.is_archive_slow)
        return;
    if (asked->written.rank != 0 || asked->withdrawn.rank != 0)
        node.archive[0].seal = asked->written.rank;
    tell((struct lifecycle_event){.kind = LIFECYCLE_EVENT_VISITED,
                                  .survey = {node.problem, LABEL, node.archive,
                                             node.problem ? 0 : node.archive_count,
                                             1 + node.extra_listing_cost, false}});
}

static inline void perform(const struct lifecycle_action *action) {
    node.done |= 1U << action->kind;
    node.last[action->kind] = *action;
    switch ((int)action->kind) {
    case LIFECYCLE_ACTION_OPEN_LOG: open_log(action->open.creates_cluster); break;
    case LIFECYCLE_ACTION_OPEN_STATE:
        tell((struct lifecycle_event){.kind = LIFECYCLE_EVENT_STATE_OPENED,
                                      .state = {node.state, node.applied_index, false}});
        break;
    case LIFECYCLE_ACTION_READ_NOTES: read_notes(); break;
    case LIFECYCLE_ACTION_WRITE_RECORD: node.directory.record = action->record.value; break;
    case LIFECYCLE_ACTION_SET_ASIDE:
    case LIFECYCLE_ACTION_GIVE_UP: empty_directory(); break;
    case LIFECYCLE_ACTION_REPLAY_STATE:
        node.state = STATUS_OK;
        node.applied_index = 0;
        break;
    case LIFECYCLE_ACTION_ADVERTISE: copy(&node.standing, action->profile.standing); break;
    case LIFECYCLE_ACTION_WRITE_NOTE:
        if (!node.is_disk_full)
            copy(&node.notes[action->write.note], action->write.value);
        tell((struct lifecycle_event){.kind = LIFECYCLE_EVENT_NOTE_WRITTEN,
                                      .written = {action->write.note, !node.is_disk_full}});
        break;
    case LIFECYCLE_ACTION_STORE_CLUSTER:
        tell((struct lifecycle_event){.kind = LIFECYCLE_EVENT_CLUSTER_STORED,
                                      .written.is_done = !node.is_disk_full});
        break;
    case LIFECYCLE_ACTION_VISIT: visit(action->visit); break;
    case LIFECYCLE_ACTION_STOP:
        tell((struct lifecycle_event){.kind = LIFECYCLE_EVENT_CLOSED});
        break;
    case LIFECYCLE_ACTION_EXIT: node.exit_status = action->exit_status; break;
    default: break;
    }
}

static inline enum status try_step(struct lifecycle_event event) {
    struct lifecycle_ready ready;
    enum status result = try_tell(event);
    while (lifecycle_ready(node.l, &ready)) {
        node.message_count += ready.message_count;
        lifecycle_advance(node.l);
        perform(&ready.action);
    }
    return result;
}

static inline void step(struct lifecycle_event event) {
    (void)try_step(event); /* as in tell() */
}

static inline int end(void **state) {
    (void)state;
    lifecycle_free(node.l);
    node.l = NULL;
    return 0;
}

static inline void start(void) {
    end(NULL);
    node.done = 0;
    node.l = lifecycle_new(&node.config);
    assert_non_null(node.l);
    step((struct lifecycle_event){.kind = LIFECYCLE_EVENT_DIRECTORY_OPENED,
                                  .directory = {&node.directory, &node.config}});
    if (status()->phase != LIFECYCLE_STOPPING)
        step((struct lifecycle_event){.kind = LIFECYCLE_EVENT_STARTED});
}

static inline void elapse(uint64_t ms) {
    for (uint64_t until_ms = node.now_ms + ms; node.now_ms < until_ms;) {
        node.now_ms += RETRY_MS;
        step((struct lifecycle_event){.kind = LIFECYCLE_EVENT_TIMEOUT});
    }
}

/* One letter for each member, the first with the identity SELF: a voter of the new half, of the old
 * one, of both, or a learner. */
static inline struct raft_configuration members_of(const char *letters, raft_index index) {
    struct raft_configuration members = {.index = index, .is_joint = strpbrk(letters, "ob")};
    for (const char *letter = letters; *letter; letter++, members.count++)
        members.members[members.count] =
            (struct raft_member){.id = SELF + members.count,
                                 .rights = (unsigned)strcspn("lnob", (char[]){*letter, 0})};
    return members;
}

/* A blank node a, which expects b and c. */
static inline void given_blank(void) {
    end(NULL);
    node = (struct node){.config = {.names = {"a", "b", "c"},
                                    .name_count = 3,
                                    .expect = 3,
                                    .retry_ms = RETRY_MS,
                                    .heartbeat_ms = BEAT_MS},
                         .now_ms = 1};
    empty_directory();
}

static inline void given_member(const char *letters) {
    given_blank();
    node.cluster_id = CLUSTER;
    node.members = members_of(letters, 5);
    node.applied_index = 10;
    node.last_index = 20;
    copy(&node.notes[LIFECYCLE_NOTE_MEMBER], bytes_of_text("1"));
}

/* A digest of equal bytes, then a family, a term and an index. */
static inline struct lifecycle_value restored(uint8_t digest, uint64_t family, raft_index index) {
    struct lifecycle_value note = {0};
    struct wire_writer w = wire_writer_of(note.data, sizeof note.data);
    while (w.len < LIFECYCLE_DIGEST_BYTES)
        wire_put_u8(&w, digest);
    wire_put_u64(&w, family);
    wire_put_u64(&w, 1);
    wire_put_u64(&w, index);
    note.len = family != 0 ? w.len : LIFECYCLE_DIGEST_BYTES;
    return note;
}

static inline void given_restored(struct lifecycle_value note) {
    given_blank();
    node.cluster_id = CLUSTER;
    node.members = members_of("n", 10);
    node.applied_index = node.last_index = 10;
    node.first_index = 11;
    node.notes[note.len > LIFECYCLE_DIGEST_BYTES ? LIFECYCLE_NOTE_RELATED
                                                 : LIFECYCLE_NOTE_RESTORED] = note;
}

static const struct lifecycle_value blank;

/* The peer with the identity 2 is b. Its standing begins with a byte of flags. */
static inline void meet(raft_id id, uint64_t cluster_id, struct lifecycle_value note) {
    uint8_t standing[LIFECYCLE_STANDING_BYTES] = {note.len == 0};
    memcpy(standing + 1, note.data + LIFECYCLE_DIGEST_BYTES, ORIGIN_BYTES);
    const struct lifecycle_profile profile = {bytes_of(note.data,
                                                       note.len > 0 ? LIFECYCLE_DIGEST_BYTES : 0),
                                              bytes_of(standing, sizeof standing)};
    step((struct lifecycle_event){.kind = LIFECYCLE_EVENT_CONNECTED,
                                  .peer = {id, node.config.names[id - 1], cluster_id, profile}});
}

static inline void invite(uint64_t cluster_id) {
    step((struct lifecycle_event){.kind = LIFECYCLE_EVENT_INVITED, .cluster_id = cluster_id});
}

static inline void apply(struct raft_configuration applied, struct raft_configuration newest) {
    step((struct lifecycle_event){.kind = LIFECYCLE_EVENT_CONFIGURATION,
                                  .members = {.applied = &applied, .newest = &newest}});
}

static inline void assert_waits_for(const char *words) {
    char text[LIFECYCLE_TEXT_BYTES_MAX];
    lifecycle_waiting(node.l, text);
    if (!strstr(text, words))
        fail_msg("\"%s\" lacks \"%s\"", text, words);
}

#define TEST(name) cmocka_unit_test_teardown(name, end)

#endif
