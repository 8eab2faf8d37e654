/* The commands: one table, from which dispatch, help and completion are made. */
#ifndef PHALANX_CLI_COMMANDS_H
#define PHALANX_CLI_COMMANDS_H

#include "phalanx/line/invocation.h"

/* All of them, ending with one without a name. */
extern const struct cli_command cli_commands[];

/* How many of the first words are `name`, which has one or two; 0: they are not. */
size_t cli_words_matched(const char *name, const char *const *words, size_t count);

/* The command that the first words name, and how many of them do. NULL: none. */
const struct cli_command *cli_command_find(const char *const *words, size_t count,
                                           size_t *ret_words);

bool cli_command_takes(const struct cli_command *command, enum cli_flag flag);

/* The flag that a word such as -o or --limit=5 means for the command, which may be NULL.
 * CLI_FLAG_COUNT: none. */
enum cli_flag cli_flag_of_word(const struct cli_command *command, const char *word);

/* Whether a command's first word is `word`, as in "snapshot". */
bool cli_command_is_group(const char *word);

/* Run a command line: the words after the program's name. */
enum cli_exit cli_run(size_t count, const char *const *words);

/* Runs the command with the addresses of all members in place of -addr. */
enum cli_exit cli_run_at_all_members(const struct cli_invocation *invocation);

enum cli_exit cli_run_put(const struct cli_invocation *invocation);
enum cli_exit cli_run_get(const struct cli_invocation *invocation);
enum cli_exit cli_run_ls(const struct cli_invocation *invocation);
enum cli_exit cli_run_edit(const struct cli_invocation *invocation);
enum cli_exit cli_run_delete(const struct cli_invocation *invocation);
enum cli_exit cli_run_delete_dry(const struct cli_invocation *invocation);
enum cli_exit cli_run_scan(const struct cli_invocation *invocation);
enum cli_exit cli_run_watch(const struct cli_invocation *invocation);
enum cli_exit cli_run_log(const struct cli_invocation *invocation);
enum cli_exit cli_run_history(const struct cli_invocation *invocation);
enum cli_exit cli_run_undo(const struct cli_invocation *invocation);
enum cli_exit cli_run_txn(const struct cli_invocation *invocation);
enum cli_exit cli_run_lock(const struct cli_invocation *invocation);
enum cli_exit cli_run_diff(const struct cli_invocation *invocation);
enum cli_exit cli_run_cp(const struct cli_invocation *invocation);
enum cli_exit cli_run_mv(const struct cli_invocation *invocation);
enum cli_exit cli_run_env(const struct cli_invocation *invocation);
enum cli_exit cli_run_push(const struct cli_invocation *invocation);
enum cli_exit cli_run_run(const struct cli_invocation *invocation);
enum cli_exit cli_run_mirror(const struct cli_invocation *invocation);
enum cli_exit cli_run_mirrors(const struct cli_invocation *invocation);
enum cli_exit cli_run_register(const struct cli_invocation *invocation);
enum cli_exit cli_run_locks(const struct cli_invocation *invocation);
enum cli_exit cli_run_du(const struct cli_invocation *invocation);
enum cli_exit cli_run_elect(const struct cli_invocation *invocation);
enum cli_exit cli_run_lease_grant(const struct cli_invocation *invocation);
enum cli_exit cli_run_lease_revoke(const struct cli_invocation *invocation);
enum cli_exit cli_run_lease_keep_alive(const struct cli_invocation *invocation);
enum cli_exit cli_run_lease_list(const struct cli_invocation *invocation);
enum cli_exit cli_run_lease_show(const struct cli_invocation *invocation);
enum cli_exit cli_run_compact(const struct cli_invocation *invocation);
enum cli_exit cli_run_defrag(const struct cli_invocation *invocation);
enum cli_exit cli_run_export(const struct cli_invocation *invocation);
enum cli_exit cli_run_import(const struct cli_invocation *invocation);
enum cli_exit cli_run_health(const struct cli_invocation *invocation);
enum cli_exit cli_run_ok_to_stop(const struct cli_invocation *invocation);
enum cli_exit cli_run_doctor(const struct cli_invocation *invocation);
enum cli_exit cli_run_status(const struct cli_invocation *invocation);
enum cli_exit cli_run_status_all(const struct cli_invocation *invocation);
enum cli_exit cli_run_top(const struct cli_invocation *invocation);
enum cli_exit cli_run_clients(const struct cli_invocation *invocation);
enum cli_exit cli_run_dashboard(const struct cli_invocation *invocation);
enum cli_exit cli_run_members(const struct cli_invocation *invocation);
enum cli_exit cli_run_member_add(const struct cli_invocation *invocation);
enum cli_exit cli_run_member_promote(const struct cli_invocation *invocation);
enum cli_exit cli_run_member_remove(const struct cli_invocation *invocation);
enum cli_exit cli_run_member_replace(const struct cli_invocation *invocation);
enum cli_exit cli_run_transfer_leader(const struct cli_invocation *invocation);
enum cli_exit cli_run_leader(const struct cli_invocation *invocation);
enum cli_exit cli_run_leader_pin(const struct cli_invocation *invocation);
enum cli_exit cli_run_leader_auto(const struct cli_invocation *invocation);
enum cli_exit cli_run_leader_off(const struct cli_invocation *invocation);
enum cli_exit cli_run_reads(const struct cli_invocation *invocation);
enum cli_exit cli_run_reads_set(const struct cli_invocation *invocation);
enum cli_exit cli_run_reads_remove(const struct cli_invocation *invocation);
enum cli_exit cli_run_snapshot_save(const struct cli_invocation *invocation);
enum cli_exit cli_run_snapshot_inspect(const struct cli_invocation *invocation);
enum cli_exit cli_run_recover(const struct cli_invocation *invocation);
enum cli_exit cli_run_snapshot_restore(const struct cli_invocation *invocation);
enum cli_exit cli_run_backup_status(const struct cli_invocation *invocation);
enum cli_exit cli_run_backup_now(const struct cli_invocation *invocation);
enum cli_exit cli_run_backup_list(const struct cli_invocation *invocation);
enum cli_exit cli_run_backup_verify(const struct cli_invocation *invocation);
enum cli_exit cli_run_backup_restore(const struct cli_invocation *invocation);
enum cli_exit cli_run_backup_failover(const struct cli_invocation *invocation);
enum cli_exit cli_run_backup_unseal(const struct cli_invocation *invocation);
enum cli_exit cli_run_backup_export(const struct cli_invocation *invocation);
enum cli_exit cli_run_backup_history(const struct cli_invocation *invocation);
enum cli_exit cli_run_invite(const struct cli_invocation *invocation);
enum cli_exit cli_run_access(const struct cli_invocation *invocation);
enum cli_exit cli_run_whoami(const struct cli_invocation *invocation);
enum cli_exit cli_run_keygen(const struct cli_invocation *invocation);
enum cli_exit cli_run_cert(const struct cli_invocation *invocation);
enum cli_exit cli_run_cert_revoke(const struct cli_invocation *invocation);
enum cli_exit cli_run_hide(const struct cli_invocation *invocation);
enum cli_exit cli_run_unhide(const struct cli_invocation *invocation);
enum cli_exit cli_run_revocations(const struct cli_invocation *invocation);
enum cli_exit cli_run_login(const struct cli_invocation *invocation);
enum cli_exit cli_run_auth_enable(const struct cli_invocation *invocation);
enum cli_exit cli_run_auth_disable(const struct cli_invocation *invocation);
enum cli_exit cli_run_auth_status(const struct cli_invocation *invocation);
enum cli_exit cli_run_user_add(const struct cli_invocation *invocation);
enum cli_exit cli_run_user_delete(const struct cli_invocation *invocation);
enum cli_exit cli_run_user_password(const struct cli_invocation *invocation);
enum cli_exit cli_run_user_grant(const struct cli_invocation *invocation);
enum cli_exit cli_run_user_revoke(const struct cli_invocation *invocation);
enum cli_exit cli_run_user_list(const struct cli_invocation *invocation);
enum cli_exit cli_run_user_show(const struct cli_invocation *invocation);
enum cli_exit cli_run_role_add(const struct cli_invocation *invocation);
enum cli_exit cli_run_role_delete(const struct cli_invocation *invocation);
enum cli_exit cli_run_role_grant(const struct cli_invocation *invocation);
enum cli_exit cli_run_role_revoke(const struct cli_invocation *invocation);
enum cli_exit cli_run_role_list(const struct cli_invocation *invocation);
enum cli_exit cli_run_role_show(const struct cli_invocation *invocation);
enum cli_exit cli_run_context_save(const struct cli_invocation *invocation);
enum cli_exit cli_run_context_use(const struct cli_invocation *invocation);
enum cli_exit cli_run_context_list(const struct cli_invocation *invocation);
enum cli_exit cli_run_context_delete(const struct cli_invocation *invocation);
enum cli_exit cli_run_version(const struct cli_invocation *invocation);
enum cli_exit cli_run_completion(const struct cli_invocation *invocation);
enum cli_exit cli_run_help(const struct cli_invocation *invocation);

/* The help of the command or the group that the words name; without words, of the everyday
 * commands. */
void cli_help_print(const char *const *words, size_t count);

/* The words that `help` takes besides commands, by index from 0; NULL: there are no more. */
const char *cli_help_topic(size_t index);

#endif
