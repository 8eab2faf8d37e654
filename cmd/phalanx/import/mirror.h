/* import -source: the keys of a living etcd, once or until the switch. */
#ifndef PHALANX_CLI_MIRROR_H
#define PHALANX_CLI_MIRROR_H

#include "phalanx/commands.h"

enum cli_exit cli_import_etcd(const struct cli_invocation *invocation);

#endif
