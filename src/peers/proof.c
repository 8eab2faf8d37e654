#include "peers/proof.h"

#include "base/wire.h"

#include <sys/random.h>

/* Each signed message begins with its kind. So none can be taken for the other, nor for a
 * datagram. */
#define HELLO "phalanx hello 2"
#define SNAPSHOT "phalanx snapshot 2"
#define VOUCHER "phalanx members 2"

#define SIGNED_BYTES_MAX ((size_t)1024 + sizeof(struct rpc_hello))

struct message {
    uint8_t memory[SIGNED_BYTES_MAX];
    struct wire_writer w;
};

/* ---- What is signed -------------------------------------------------------------------------- */

static void put_text(struct wire_writer *w, const char *text) {
    size_t len = strlen(text);
    wire_put_u32(w, (uint32_t)len);
    wire_put(w, text, len);
}

static void put_start(struct wire_writer *w, struct rpc_start start) {
    wire_put_u64(w, start.counter);
    wire_put_u64(w, start.nonce);
}

static struct wire_writer *begin(struct message *message, const char *kind) {
    message->w = wire_writer_of(message->memory, sizeof message->memory);
    put_text(&message->w, kind);
    return &message->w;
}

static struct bytes end(const struct message *message) {
    CHECK(!message->w.has_failed);
    return bytes_of(message->memory, message->w.len);
}

static struct bytes hello_message(const struct rpc_hello *hello, bool has_dialled,
                                  struct message *message) {
    struct wire_writer *w = begin(message, HELLO);
    wire_put_u8(w, has_dialled);
    wire_put_u8(w, hello->is_blank);
    wire_put_u32(w, (uint32_t)hello->refusal);
    wire_put_u64(w, hello->cluster_id);
    wire_put_u64(w, hello->sender);
    wire_put_u64(w, hello->receiver);
    wire_put_u64(w, hello->challenge);
    wire_put_u64(w, hello->answer);
    put_start(w, hello->start);
    put_start(w, hello->remembered);
    put_start(w, hello->proof);
    put_text(w, hello->software_version);
    put_text(w, hello->cluster_label);
    put_text(w, hello->name);
    put_text(w, hello->address);
    put_text(w, hello->http_address);
    put_text(w, hello->region);
    put_text(w, hello->refusal_text);
    return end(message);
}

static struct bytes snapshot_message(const struct rpc_install_head *head, struct message *message) {
    struct wire_writer *w = begin(message, SNAPSHOT);
    wire_put_u64(w, head->cluster_id);
    wire_put_u64(w, head->from);
    wire_put_u64(w, head->to);
    wire_put_u64(w, head->term);
    wire_put_u64(w, head->index);
    wire_put_u64(w, head->index_term);
    put_start(w, head->receiver_start);
    return end(message);
}

static struct bytes voucher_message(const struct voucher *voucher, uint64_t cluster_id,
                                    struct message *message) {
    struct wire_writer *w = begin(message, VOUCHER);
    wire_put_u64(w, cluster_id);
    wire_put_u64(w, voucher->index);
    for (size_t i = 0; i < voucher->count; i++)
        wire_put_u64(w, voucher->ids[i]);
    return end(message);
}

/* ---- Signing and checking -------------------------------------------------------------------- */

static void sign(const struct proof_self *self, struct bytes message, struct rpc_proof *ret_proof) {
    node_key_public(&self->identity->secret, ret_proof->key);
    node_key_sign(&self->identity->secret, message, ret_proof->signature);
    const struct gossip_keys keys = live_keys_read(self->keys);
    gossip_tag(&keys, message, ret_proof->tag);
}

static enum handshake_seal check(const struct proof_self *self, raft_id from, struct bytes message,
                                 const struct rpc_proof *proof) {
    if (!node_key_verify(from, proof->key, message, proof->signature))
        return HANDSHAKE_SEAL_WRONG;
    const struct gossip_keys keys = live_keys_read(self->keys);
    return gossip_tag_fits(&keys, message, proof->tag) ? HANDSHAKE_SEAL_RIGHT
                                                       : HANDSHAKE_SEAL_FOREIGN;
}

/* Once the kernel has booted, getrandom() returns so few bytes in one piece. */
uint64_t proof_challenge(void) {
    uint64_t challenge = 0;
    while (challenge == 0)
        if (getrandom(&challenge, sizeof challenge, 0) != (ssize_t)sizeof challenge)
            challenge = 0;
    return challenge;
}

void proof_sign_hello(const struct proof_self *self, bool has_dialled, struct rpc_hello *hello) {
    struct message message;
    if (hello->answer != 0)
        sign(self, hello_message(hello, has_dialled, &message), &hello->proof_of_sender);
}

enum handshake_seal proof_check_hello(const struct proof_self *self, bool has_dialled,
                                      const struct rpc_hello *hello) {
    struct message message;
    if (hello->answer == 0)
        return HANDSHAKE_SEAL_NONE;
    return check(self, hello->sender, hello_message(hello, has_dialled, &message),
                 &hello->proof_of_sender);
}

void proof_sign_snapshot(const struct proof_self *self, struct rpc_install_head *head) {
    struct message message;
    sign(self, snapshot_message(head, &message), &head->proof_of_sender);
}

bool proof_check_snapshot(const struct proof_self *self, const struct rpc_install_head *head) {
    struct message message;
    const struct kv_identity *identity = self->identity;
    return head->receiver_start.counter == identity->start_counter &&
           head->receiver_start.nonce == identity->start_nonce &&
           check(self, head->from, snapshot_message(head, &message), &head->proof_of_sender) ==
               HANDSHAKE_SEAL_RIGHT;
}

void proof_sign_voucher(const struct proof_self *self, uint64_t cluster_id,
                        struct voucher *voucher) {
    struct message message;
    const struct node_secret *secret = &self->identity->secret;
    voucher->from = self->identity->id;
    node_key_public(secret, voucher->key);
    node_key_sign(secret, voucher_message(voucher, cluster_id, &message), voucher->signature);
}

bool proof_check_voucher(uint64_t cluster_id, const struct voucher *voucher) {
    struct message message;
    return node_key_verify(voucher->from, voucher->key,
                           voucher_message(voucher, cluster_id, &message), voucher->signature);
}
