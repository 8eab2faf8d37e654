/* Three Raft engines on one thread elect a leader and commit one command. The network is an array,
 * and the disk syncs at once. docs/internals/engine.md walks through it. */
#include "raft/raft.h"

#include <inttypes.h>
#include <stdio.h>

enum { NODES = 3, LOG_MAX = 8, INBOX_MAX = 32 };

struct node {
    raft_id id;
    struct raft *raft;
    struct raft_entry log[LOG_MAX]; /* by index: the engine keeps no payloads */
    raft_index applied_index;
    struct raft_message inbox[INBOX_MAX];
    size_t inbox_count;
};

static struct node nodes[NODES];
static uint64_t now_ms = 1;

/* Hands over one event, and makes our log follow the engine's. */
static void step(struct node *node, struct raft_event event) {
    event.now_ms = now_ms;
    enum status status = raft_step(node->raft, &event);
    if (status == STATUS_STALE) /* a message of an older term is normal after an election */
        return;
    CHECK(status == STATUS_OK);
    const struct raft_accepted *accepted = raft_accepted(node->raft);
    for (size_t i = 0; i < accepted->count; i++) {
        const struct raft_entry *entry = &event.message->append.entries[accepted->skip + i];
        node->log[entry->index] = *entry;
    }
    for (size_t i = 0; i < accepted->own_count; i++)
        node->log[accepted->own[i].index] = accepted->own[i];
}

static void send(const struct node *from, struct raft_message message) {
    struct node *to = &nodes[message.to - 1];
    if (message.kind == RAFT_APPEND) { /* the engine names the entries, and we attach them */
        message.append.entries = &from->log[message.append.prev_index + 1];
        message.append.count = message.append.last_index - message.append.prev_index;
    }
    CHECK(to->inbox_count < INBOX_MAX);
    to->inbox[to->inbox_count++] = message;
}

static void apply(struct node *node, const struct raft_entry *entry) {
    if (entry->type == RAFT_ENTRY_COMMAND)
        printf("node %" PRIu64 " applies entry %" PRIu64 ": %.*s\n", node->id, entry->index,
               (int)entry->payload.len, (const char *)entry->payload.data);
}

/* Does what the engine asks for: send, write, apply. */
static void act(struct node *node) {
    struct raft_ready ready;
    raft_ready(node->raft, now_ms, &ready);
    for (size_t i = 0; i < ready.message_count; i++)
        send(node, ready.messages[i]);
    while (node->applied_index < ready.apply_to)
        apply(node, &node->log[++node->applied_index]);
    raft_advance(node->raft);
    if (ready.has_batch) /* a real caller reports this after its fsync */
        step(node, (struct raft_event){.kind = RAFT_EVENT_DURABLE,
                                       .durable = {ready.batch.number, ready.batch.term}});
}

static void run_until_idle(void) {
    for (bool is_busy = true; is_busy;) {
        is_busy = false;
        for (struct node *node = nodes; node < nodes + NODES; node++) {
            for (size_t i = 0; i < node->inbox_count; i++)
                step(node,
                     (struct raft_event){.kind = RAFT_EVENT_RECEIVE, .message = &node->inbox[i]});
            node->inbox_count = 0;
            is_busy |= raft_has_work(node->raft);
            act(node);
        }
    }
}

static void start(struct node *node, raft_id id) {
    struct raft_config config = {.self = id,
                                 .configuration.count = NODES,
                                 .election_timeout_ms = 1000,
                                 .heartbeat_ms = 300,
                                 .seed = id,
                                 .now_ms = now_ms};
    for (size_t i = 0; i < NODES; i++)
        config.configuration.members[i] =
            (struct raft_member){.id = i + 1, .rights = RAFT_VOTER_NEW};
    node->id = id;
    CHECK(raft_new(&config, &node->raft) == STATUS_OK);
}

int main(void) {
    struct node *first = &nodes[0];
    const struct bytes command = bytes_of_text("color=blue");
    for (size_t i = 0; i < NODES; i++)
        start(&nodes[i], i + 1);

    now_ms = raft_deadline_ms(first->raft); /* time is an input, so nothing has to wait */
    step(first, (struct raft_event){.kind = RAFT_EVENT_TIMEOUT});
    run_until_idle();
    const struct raft_status *status = raft_status(first->raft);
    printf("node %" PRIu64 " leads term %" PRIu64 "\n", status->leader, status->term);

    step(first,
         (struct raft_event){.kind = RAFT_EVENT_PROPOSE, .propose.payload_bytes = command.len});
    first->log[status->last_index] =
        (struct raft_entry){status->last_index, status->term, RAFT_ENTRY_COMMAND, command};
    run_until_idle();

    for (size_t i = 0; i < NODES; i++)
        raft_free(nodes[i].raft);
    return 0;
}
