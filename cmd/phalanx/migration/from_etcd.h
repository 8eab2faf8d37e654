/* import -source: the keys of a living etcd, once or until the switch. */
#ifndef PHALANX_CLI_FROM_ETCD_H
#define PHALANX_CLI_FROM_ETCD_H

#include "phalanx/line/invocation.h"

enum cli_exit cli_import_etcd(const struct cli_invocation *invocation);

#endif
