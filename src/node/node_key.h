/* The key pair of a node (Ed25519), with which a node proves its identity on any connection.
 *
 * The secret key is created with the data directory and never leaves it. A node's identity is a
 * digest of its public key, so anyone who knows the identity can verify a key. Members need no list
 * of keys, and no node can claim the identity of another. */
#ifndef PHALANX_NODE_KEY_H
#define PHALANX_NODE_KEY_H

#include "base/bytes.h"
#include "base/check.h"
#include "base/status.h"

#include <stdbool.h>
#include <stdint.h>

#define NODE_SECRET_BYTES ((size_t)32)
#define NODE_KEY_BYTES ((size_t)32)
#define NODE_SIGNATURE_BYTES ((size_t)64)

struct node_secret {
    uint8_t bytes[NODE_SECRET_BYTES];
};

/* Create a secret key and the identity that belongs to it, which is never 0. STATUS_IO: the system
 * gave no random bytes. */
enum status node_key_make(struct node_secret *ret_secret, uint64_t *ret_id);

/* The public key for a secret key, and the identity for a public key. */
void node_key_public(const struct node_secret *secret, uint8_t ret_key[static NODE_KEY_BYTES]);
uint64_t node_key_id(const uint8_t key[static NODE_KEY_BYTES]);

void node_key_sign(const struct node_secret *secret, struct bytes message,
                   uint8_t ret_signature[static NODE_SIGNATURE_BYTES]);

/* Whether the node with identity `id` signed the message. Any thread. */
bool node_key_verify(uint64_t id, const uint8_t key[static NODE_KEY_BYTES], struct bytes message,
                     const uint8_t signature[static NODE_SIGNATURE_BYTES]);

#endif
