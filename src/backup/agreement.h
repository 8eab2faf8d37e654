/* Whether the members agree on where the archive is and how it is encrypted. Pure: it reads what
 * they report about themselves. */
#ifndef PHALANX_BACKUP_AGREEMENT_H
#define PHALANX_BACKUP_AGREEMENT_H

#include "base/failure.h"
#include "node/node_report.h"

enum backup_verdict {
    BACKUP_UNDECIDED, /* too few members have reported */
    BACKUP_AGREES,
    BACKUP_TIED, /* as many members have other settings, so the archive decides */
    BACKUP_DIFFERS,
};

struct backup_agreement {
    enum backup_verdict verdict;      /* applies to the report's first member */
    bool has_silent_member;           /* some member cannot read its key file */
    char base_holder[NAME_BYTES_MAX]; /* a peer that sees a base at this URL; empty: none */
};

/* Whether `reader` finds and decrypts what `writer` uploads. */
bool backup__can_read(const struct node_archive *reader, const struct node_archive *writer);

/* Compares this member's backup settings with the others'. The settings that most connected members
 * can read win, and a key always beats no key. `ret_problem` explains a tie or a difference. */
struct backup_agreement backup__compare_members(const struct node_report *report,
                                                struct failure *ret_problem);

#endif
