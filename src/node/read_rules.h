/* Where linearizable reads are answered, by the prefix of their keys. The rules are a setting of
 * the whole cluster (KV_SETTING).
 *
 *     quorum       by no member on its own: a quorum confirms each read. The default, and the only
 *                  mode that uses no lease and so trusts no clock
 *     leader       by the leader alone
 *     near         by the leader, and by members that a write waits for in any case
 *     everywhere   by every member: a write then waits for the farthest one
 *     lhr,fra      by the members in these regions, or with these names
 *
 * The rules divide the keys into sets: a key belongs to the rule with the longest prefix that it
 * begins with.
 *
 * Log entries must do the same in every version. So a change that finds no stored rules, or that
 * removes the rule without a prefix, leaves `near` there, which was the default of 2.x. A leader
 * proposes neither: it stores the default first, and sets `quorum` instead of removing that
 * rule. */
#ifndef PHALANX_READ_RULES_H
#define PHALANX_READ_RULES_H

#include "base/bytes.h"
#include "base/check.h"
#include "node/placement_wish.h"

#include <stdbool.h>
#include <stdint.h>

#define READ_RULES_SETTING "reads"
#define READ_RULES_MAX ((size_t)16)
#define READ_PREFIX_BYTES_MAX ((size_t)64)

enum read_mode { READ_LEADER, READ_NEAR, READ_EVERYWHERE, READ_QUORUM, READ_PLACES };

struct read_rule {
    uint8_t prefix[READ_PREFIX_BYTES_MAX];
    size_t prefix_len;
    enum read_mode mode;
    char places[PLACES_BYTES_MAX]; /* of READ_PLACES, separated by commas */
};

struct read_rules {
    size_t count;                           /* at least 1 */
    struct read_rule rules[READ_RULES_MAX]; /* the first has no prefix: it is for all other keys */
};

/* Longer than any text of a rule. */
#define READ_MODE_BYTES_MAX PLACES_BYTES_MAX
#define READ_RULES_BYTES_MAX (READ_RULES_MAX * (READ_PREFIX_BYTES_MAX + READ_MODE_BYTES_MAX + 4))

/* The rules of a cluster that has set none. */
struct read_rules read_rules_default(void);

/* `text`: as above. False: it is none of these. */
MUST_USE bool read_rule_set_mode(struct read_rule *rule, struct bytes text);
const char *read_rule_mode_text(const struct read_rule *rule); /* borrowed from the rule */

/* What a change starts from if no rules are stored, and if the stored ones cannot be read. */
struct read_rules read_rules_near(void);
struct read_rules read_rules_strict(void);

/* The rules whose keys may be read under a lease, as bits: bit i is rules[i]. */
uint32_t read_rules_leased(const struct read_rules *rules);

/* Add or change the rule for a prefix, or remove it. The rule without a prefix then is `near`.
 * False: there are too many rules, or the prefix is too long. */
MUST_USE bool read_rules_put(struct read_rules *rules, const struct read_rule *rule);
bool read_rules_remove(struct read_rules *rules, struct bytes prefix); /* false: there is none */

/* ---- What operators change ------------------------------------------------------------------- */

/* One rule to set, or to remove if `mode` is empty. It is a setting of its own, which the state
 * machine applies to the rules (kv/setting.c). So operators who change rules at the same time undo
 * nothing. */
#define READ_RULE_SETTING "read rule"
#define READ_RULE_BYTES_MAX (READ_PREFIX_BYTES_MAX + READ_MODE_BYTES_MAX + 5)

/* NULL, or a sentence that names the field and what it may be. */
const char *read_rule_check(struct bytes prefix, struct bytes mode);
/* The value of that setting, of what was checked. Returns its length. */
size_t read_rule_write(struct bytes prefix, struct bytes mode,
                       uint8_t ret_data[static READ_RULE_BYTES_MAX]);
/* NULL: done. Otherwise nothing has changed, and a sentence says why. */
const char *read_rules_change(struct read_rules *rules, struct bytes data);

/* ---- The setting ----------------------------------------------------------------------------- */

/* The value of the setting. Returns its length. */
size_t read_rules_write(const struct read_rules *rules,
                        uint8_t ret_data[static READ_RULES_BYTES_MAX]);
/* False: a later version's, or nonsense. */
MUST_USE bool read_rules_read(struct bytes data, struct read_rules *ret_rules);

/* The rules whose keys a span may hold, as bits: bit i is rules[i]. `end` as in struct kv_span. */
uint32_t read_rules_sets(const struct read_rules *rules, struct bytes key, struct bytes end);

#endif
