#include "node/read_rules.h"

#include "base/prefix.h"
#include "base/wire.h"

#include <string.h>

#define FORMAT_VERSION 1

static const char *const modes[] = {[READ_LEADER] = "leader",
                                    [READ_NEAR] = "near",
                                    [READ_EVERYWHERE] = "everywhere",
                                    [READ_QUORUM] = "quorum"};

struct read_rules read_rules_default(void) {
    return (struct read_rules){.count = 1, .rules = {{.mode = READ_QUORUM}}};
}

struct read_rules read_rules_near(void) {
    return (struct read_rules){.count = 1, .rules = {{.mode = READ_NEAR}}};
}

struct read_rules read_rules_strict(void) {
    return (struct read_rules){.count = 1, .rules = {{.mode = READ_LEADER}}};
}

uint32_t read_rules_leased(const struct read_rules *rules) {
    uint32_t sets = 0;
    for (size_t i = 0; i < rules->count; i++)
        sets |= (uint32_t)(rules->rules[i].mode != READ_QUORUM) << i;
    return sets;
}

bool read_rule_set_mode(struct read_rule *rule, struct bytes text) {
    for (size_t mode = 0; mode < READ_PLACES; mode++)
        if (bytes_equal(text, bytes_of_text(modes[mode]))) {
            rule->mode = mode;
            return true;
        }
    if (!placement_places_are_valid(text))
        return false;
    rule->mode = READ_PLACES;
    memcpy(rule->places, text.data, text.len);
    rule->places[text.len] = 0;
    return true;
}

const char *read_rule_mode_text(const struct read_rule *rule) {
    return rule->mode == READ_PLACES ? rule->places : modes[rule->mode];
}

/* ---- The list -------------------------------------------------------------------------------- */

static struct bytes prefix_of(const struct read_rule *rule) {
    return bytes_of(rule->prefix, rule->prefix_len);
}

static struct read_rule *find(struct read_rules *rules, struct bytes prefix) {
    for (size_t i = 0; i < rules->count; i++)
        if (bytes_equal(prefix_of(&rules->rules[i]), prefix))
            return &rules->rules[i];
    return NULL;
}

bool read_rules_put(struct read_rules *rules, const struct read_rule *rule) {
    struct read_rule *place = find(rules, prefix_of(rule));
    if (!place && rules->count == READ_RULES_MAX)
        return false;
    if (!place)
        place = &rules->rules[rules->count++];
    *place = *rule;
    return true;
}

bool read_rules_remove(struct read_rules *rules, struct bytes prefix) {
    struct read_rule *rule = find(rules, prefix);
    if (!rule)
        return false;
    if (rule == &rules->rules[0]) {
        *rule = read_rules_near().rules[0];
        return true;
    }
    rules->count--;
    for (; rule < &rules->rules[rules->count]; rule++)
        rule[0] = rule[1];
    return true;
}

/* ---- What operators change ------------------------------------------------------------------- */

const char *read_rule_check(struct bytes prefix, struct bytes mode) {
    struct read_rule rule;
    _Static_assert(READ_PREFIX_BYTES_MAX == 64 && PLACES_BYTES_MAX == 256, "as the texts say");
    if (prefix.len > READ_PREFIX_BYTES_MAX)
        return "prefix: at most 64 bytes";
    if (mode.len > 0 && !read_rule_set_mode(&rule, mode))
        return "mode: must be leader, near, everywhere, quorum, or comma-separated regions "
               "and node names, at most 255 bytes";
    return NULL;
}

size_t read_rule_write(struct bytes prefix, struct bytes mode,
                       uint8_t ret_data[static READ_RULE_BYTES_MAX]) {
    struct wire_writer w = wire_writer_of(ret_data, READ_RULE_BYTES_MAX);
    if (prefix.len == 0 && mode.len == 0)
        mode = bytes_of_text(modes[READ_QUORUM]);
    wire_put_u8(&w, FORMAT_VERSION);
    wire_put_bytes(&w, prefix);
    wire_put_bytes(&w, mode);
    CHECK(!w.has_failed);
    return w.len;
}

const char *read_rules_change(struct read_rules *rules, struct bytes data) {
    struct wire_reader r = wire_reader_of(data);
    bool is_known = wire_get_u8(&r) == FORMAT_VERSION;
    struct bytes prefix = wire_get_bytes(&r);
    struct bytes mode = wire_get_bytes(&r);
    if (!is_known || !wire_reader_is_done(&r) || read_rule_check(prefix, mode))
        return "this version does not support the rule";
    if (mode.len == 0)
        return read_rules_remove(rules, prefix) ? NULL : "there is no rule for this prefix";
    struct read_rule rule = {.prefix_len = prefix.len};
    if (prefix.len > 0)
        memcpy(rule.prefix, prefix.data, prefix.len);
    CHECK(read_rule_set_mode(&rule, mode));
    _Static_assert(READ_RULES_MAX == 16, "as the text says");
    return read_rules_put(rules, &rule)
               ? NULL
               : "the limit of 15 prefix rules is reached: remove one first";
}

/* ---- The setting ----------------------------------------------------------------------------- */

size_t read_rules_write(const struct read_rules *rules,
                        uint8_t ret_data[static READ_RULES_BYTES_MAX]) {
    struct wire_writer w = wire_writer_of(ret_data, READ_RULES_BYTES_MAX);
    wire_put_u8(&w, FORMAT_VERSION);
    for (size_t i = 0; i < rules->count; i++) {
        wire_put_bytes(&w, prefix_of(&rules->rules[i]));
        wire_put_bytes(&w, bytes_of_text(read_rule_mode_text(&rules->rules[i])));
    }
    CHECK(!w.has_failed);
    return w.len;
}

static bool read_rule(struct wire_reader *r, struct read_rule *ret_rule) {
    struct bytes prefix = wire_get_bytes(r);
    struct bytes mode = wire_get_bytes(r);
    *ret_rule = (struct read_rule){.prefix_len = prefix.len};
    if (r->has_failed || prefix.len > READ_PREFIX_BYTES_MAX)
        return false;
    if (prefix.len > 0)
        memcpy(ret_rule->prefix, prefix.data, prefix.len);
    return read_rule_set_mode(ret_rule, mode);
}

bool read_rules_read(struct bytes data, struct read_rules *ret_rules) {
    struct read_rules rules = read_rules_default();
    struct wire_reader r = wire_reader_of(data);
    if (wire_get_u8(&r) != FORMAT_VERSION)
        return false;
    while (!wire_reader_is_done(&r)) {
        struct read_rule rule;
        if (!read_rule(&r, &rule) || !read_rules_put(&rules, &rule))
            return false;
    }
    *ret_rules = rules;
    return true;
}

/* ---- Sets of keys ---------------------------------------------------------------------------- */

static bool is_open(struct bytes end) {
    return end.len == 1 && end.data[0] == 0;
}

/* Whether no key that begins with `prefix` is at or after `end`, or one before it is no such
 * key. */
static bool holds_all(struct bytes prefix, struct bytes key, struct bytes end) {
    if (prefix.len == 0)
        return true;
    if (!has_prefix(key, prefix) || is_open(end))
        return false;
    if (end.len == 0 || has_prefix(end, prefix))
        return true;
    /* The first key after the prefix's: a byte of it is one more, and the rest is left out. */
    size_t last = prefix.len;
    while (last > 0 && prefix.data[last - 1] == UINT8_MAX)
        last--;
    return last > 0 && end.len == last && memcmp(end.data, prefix.data, last - 1) == 0 &&
           end.data[last - 1] == prefix.data[last - 1] + 1;
}

/* Whether some key of the span begins with `prefix`. */
static bool meets(struct bytes prefix, struct bytes key, struct bytes end) {
    if (end.len == 0 || has_prefix(key, prefix))
        return has_prefix(key, prefix);
    return bytes_compare(key, prefix) < 0 && (is_open(end) || bytes_compare(prefix, end) < 0);
}

uint32_t read_rules_sets(const struct read_rules *rules, struct bytes key, struct bytes end) {
    size_t home = 0; /* the longest prefix that all keys of the span have */
    for (size_t i = 1; i < rules->count; i++)
        if (rules->rules[i].prefix_len > rules->rules[home].prefix_len &&
            holds_all(prefix_of(&rules->rules[i]), key, end))
            home = i;
    uint32_t sets = (uint32_t)1 << home;
    for (size_t i = 1; i < rules->count; i++)
        if (rules->rules[i].prefix_len > rules->rules[home].prefix_len &&
            meets(prefix_of(&rules->rules[i]), key, end))
            sets |= (uint32_t)1 << i;
    return sets;
}
