/* Offers that come from the cluster that the line's flags name. After any failure there are
 * none. */
#ifndef PHALANX_CLI_REMOTE_H
#define PHALANX_CLI_REMOTE_H

#include "phalanx/complete/offers.h"
#include "phalanx/line/flags.h"

/* The keys and subfolders of one level. A key that begins with a dash would be taken for a flag, so
 * it is offered only with `allows_dash`. */
void cli_offer_keys(struct cli_offers *offers, struct cli_flags *flags, bool allows_dash);

enum cli_member_choice { CLI_ALL_MEMBERS, CLI_VOTERS, CLI_LEARNERS };
void cli_offer_members(struct cli_offers *offers, struct cli_flags *flags,
                       enum cli_member_choice choice);

#endif
