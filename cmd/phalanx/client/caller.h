/* Sends requests, and tries again where that is safe (retry.h): at each of the addresses given, and
 * at the leader that an answer names, until the timeout. */
#ifndef PHALANX_CLI_CALLER_H
#define PHALANX_CLI_CALLER_H

#include "phalanx/client/pool.h"
#include "phalanx/client/retry.h"
#include "phalanx/line/exit.h"
#include "phalanx/line/flags.h"
#include "rpc/client/client.h"

struct cli_caller;

/* NULL: an address is invalid, or TLS cannot be used; a line on stderr
 * says why. */
struct cli_caller *cli_caller_new(const struct cli_flags *flags);
/* Another one for another thread. It borrows the TLS credentials of `first`, unless it is for
 * -source. */
struct cli_caller *cli_caller_new_beside(const struct cli_caller *first,
                                         const struct cli_flags *flags);
void cli_caller_set_timeout(struct cli_caller *caller, uint64_t timeout_ms);
/* The message of all later writes of keys, in place of -m. It is borrowed; empty: none. */
void cli_caller_set_message(struct cli_caller *caller, struct bytes message);
/* Gives all requests the timeout of probes. */
void cli_caller_hurry(struct cli_caller *caller);
/* For commands that keep running; before their first request. A lasting refusal is then logged only
 * once. */
void cli_caller_set_use(struct cli_caller *caller, enum rpc_client_use use);
/* Sends all requests to this ip:port of the first address; empty: to any. */
void cli_caller_pin(struct cli_caller *caller, const char *ip);
void cli_caller_free(struct cli_caller *caller);

/* Run the body of a command with a caller of its own. */
typedef enum cli_exit cli_body(void *context, struct cli_caller *caller);
enum cli_exit cli_caller_run(const struct cli_flags *flags, cli_body *body, void *context);

/* One attempt at one server, for calls that are no KV request. */
typedef void cli_attempt(void *context, struct rpc_client *client, uint64_t timeout_ms,
                         struct rpc_outcome *ret_outcome);

/* The timeout for a call that must end at `deadline_ms`. It is never 0. */
uint64_t cli_time_left_ms(uint64_t deadline_ms);

/* Send a KV request. `ret_response` is valid until the next request. On failure a line on stderr,
 * which names `command`, says why, and the exit status is returned. */
enum cli_exit cli_caller_kv(struct cli_caller *caller, const char *command,
                            const struct kv_request *request, struct kv_response *ret_response);

/* Likewise for what only etcd's API has, see rpc_client_etcd(). Its servers do not recognise a
 * write that is repeated: `may_repeat` says that it does no harm to apply it twice. */
enum cli_exit cli_caller_etcd(struct cli_caller *caller, const char *command,
                              const struct kv_request *request, const struct kv_txn *txn,
                              bool may_repeat, struct kv_response *ret_response);

/* Likewise for users and roles, see rpc_client_auth(). */
enum cli_exit cli_caller_auth(struct cli_caller *caller, const char *command,
                              const struct kv_request *request, struct kv_response *ret_response);

/* Likewise for anything that only reads. With `may_repeat` false there are further attempts only
 * while none has been sent. */
enum cli_exit cli_caller_read(struct cli_caller *caller, const char *command, bool may_repeat,
                              cli_attempt *attempt, void *context);

/* Likewise for writes that do no harm if they are applied twice. */
enum cli_exit cli_caller_write(struct cli_caller *caller, const char *command, cli_attempt *attempt,
                               void *context);

/* Likewise for a watch or an inspection of a key or a prefix, which a denial then names. */
enum cli_exit cli_caller_read_keys(struct cli_caller *caller, const char *command, struct bytes key,
                                   bool is_prefix, cli_attempt *attempt, void *context);

/* Likewise for the revision of the last compaction, the status of a server, and the members. */
enum cli_exit cli_caller_compaction(struct cli_caller *caller, const char *command,
                                    int64_t *ret_revision);
enum cli_exit cli_caller_status(struct cli_caller *caller, const char *command,
                                struct node_status *ret_status);
enum cli_exit cli_caller_members(struct cli_caller *caller, const char *command,
                                 struct rpc_members *ret_members);

/* Likewise for a change of the cluster. It has no request id, so it is repeated only while it has
 * certainly not begun. */
enum cli_exit cli_caller_change(struct cli_caller *caller, const char *command,
                                cli_attempt *attempt, void *context);

/* How the newest request of those above ended. */
enum rpc_code cli_caller_code(const struct cli_caller *caller);
/* Why it failed, as on stderr, but without the command and the advice. */
const char *cli_caller_failure(const struct cli_caller *caller);
/* Whether the newest request, which succeeded, needed more than one attempt. */
bool cli_caller_was_retried(const struct cli_caller *caller);

/* A command that goes on after a refusal (CLI_BACK_OFF in retry.h) leaves the servers alone for up
 * to a minute, or until its credentials change on disk. The first function says whether that time
 * still lasts. The second one waits for its end, and pauses briefly after other failures. */
bool cli_caller_is_backing_off(struct cli_caller *caller);
void cli_caller_back_off(struct cli_caller *caller);

/* Whether the last failure was a refusal, as of a credential or a permission, and no outage. */
bool cli_caller_is_refused(const struct cli_caller *caller);

/* Whether it has a token, and no password to replace that with. */
bool cli_caller_has_only_token(const struct cli_caller *caller);

/* Makes failovers prefer this cluster. cli_caller_etcd() does that by itself, and also makes the
 * caller return to its first address. */
void cli_caller_stay_in(struct cli_caller *caller, uint64_t cluster_id);

/* When its current connection was dialed; 0: there is none. */
uint64_t cli_caller_dialed_at_ms(const struct cli_caller *caller);

/* The next request may end like this: then there is no line. Several calls add up. */
void cli_caller_expect(struct cli_caller *caller, enum rpc_code code);

/* The next request may exceed a server's limit on bytes or operations. Then it is not repeated,
 * there is no line, and cli_caller_was_too_large() is true. */
void cli_caller_expect_too_large(struct cli_caller *caller);
bool cli_caller_was_too_large(const struct cli_caller *caller);

/* Like cli_caller_ask(), but that server relays the calls to another member. */
void cli_caller_ask_member(struct cli_caller *caller, size_t index, uint64_t member,
                           cli_attempt *attempt, void *context, struct rpc_outcome *ret_outcome);

/* The addresses given, for commands that ask each of them; one attempt each with the timeout of
 * probes, and no line. */
size_t cli_caller_count(const struct cli_caller *caller);
const char *cli_caller_address(const struct cli_caller *caller, size_t index);
struct cli_pool *cli_caller_probes(const struct cli_caller *caller, size_t index);
void cli_caller_ask(struct cli_caller *caller, size_t index, cli_attempt *attempt, void *context,
                    struct rpc_outcome *ret_outcome);

#endif
