/* A transaction as people write it: etcdctl's lines. No I/O. */
#ifndef PHALANX_CLI_TXN_PARSER_H
#define PHALANX_CLI_TXN_PARSER_H

#include "kv/kv.h"
#include "phalanx/output/encoding.h"

struct cli_txn {
    struct kv_txn txn; /* its strings lie in the memory below */
    struct kv_compare *compares;
    struct kv_op *success;
    struct kv_op *failure;
    uint8_t *memory;
};

/* Three parts: compares, operations if all hold, operations if not; an empty line ends each. `then`
 * and `else` begin the second and the third as well. `encoding` is that of keys and values. False:
 * `ret_error` says what is wrong. In either case cli_txn_free() is due. */
MUST_USE bool cli_txn_parse(struct bytes text, enum cli_encoding encoding, struct cli_txn *ret_txn,
                            char *ret_error, size_t error_size);
void cli_txn_free(struct cli_txn *txn);

#endif
