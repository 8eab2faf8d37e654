/* Refuses TLS settings that would protect less than they appear to. Pure. */
#ifndef PHALANX_SERVER_SETTINGS_TLS_H
#define PHALANX_SERVER_SETTINGS_TLS_H

#include "server/settings/table.h"

/* False: a setting lacks another that it depends on. */
MUST_USE bool settings__check_tls(const struct settings *s,
                                  struct settings__conflict *ret_conflict);

/* After settings__make_listeners(). False: no listener would apply a setting. */
MUST_USE bool settings__check_tls_use(const struct settings *s,
                                      struct settings__conflict *ret_conflict);

/* Makes every listener also accept plaintext if `cluster_keys` lists `none`. Call this after the
 * checks, once `cluster_keys` is final. */
void settings__apply_cluster_key(struct settings *s);

#endif
