/* Keeps etcd from starting on a data directory of Phalanx, as `kubeadm upgrade` does without our
 * patch. etcd would ignore our files, and serve an empty store or its own from before a conversion.
 *
 * etcd exits if `member` or `member/snap` is a regular file, or if there is a `proxy` beside it. */
#ifndef PHALANX_STORE_ETCD_GUARD_H
#define PHALANX_STORE_ETCD_GUARD_H

#include "store/store.h"

/* Creates the empty file `member`, unless that name exists. Failures are ignored, because our data
 * does not need the file. */
void store_occupy_member(const struct store_directory *directory);

/* The same, but if etcd's directory `member` exists, creates `proxy` beside it, durably.
 *
 * With `is_folder`, the empty file is `member/snap`. etcd's runbooks delete `member/` or its
 * contents, and `rm -f` would silently leave a file `member` in place. */
enum status store_keep_etcd_out(const struct store_directory *directory, bool is_folder);

#endif
