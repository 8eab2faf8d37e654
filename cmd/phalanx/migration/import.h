/* import FILE: the keys of an etcd. */
#ifndef PHALANX_CLI_IMPORT_H
#define PHALANX_CLI_IMPORT_H

#include "phalanx/line/invocation.h"

enum cli_exit cli_import_etcd_file(const struct cli_invocation *invocation);

#endif
