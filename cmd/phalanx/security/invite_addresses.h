/* The addresses at which the holder of an invitation finds the cluster. */
#ifndef PHALANX_CLI_INVITE_ADDRESSES_H
#define PHALANX_CLI_INVITE_ADDRESSES_H

#include "phalanx/client/caller.h"

/* The caller's addresses, separated by commas. Those that work only on this host give way to the
 * members' addresses, or precede them if they are the end of a tunnel. Returns as
 * cli_caller_etcd(); on success, free the text. */
enum cli_exit cli_invite_addresses(struct cli_caller *caller, const struct cli_flags *flags,
                                   char **ret_addresses);

#endif
