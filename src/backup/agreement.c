#include "backup/agreement.h"

#include <string.h>

bool backup__can_read(const struct node_archive *reader, const struct node_archive *writer) {
    bool has_key = writer->key_count == 0 && reader->key_count == 0;
    for (size_t i = 0; i < reader->key_count && writer->key_count > 0; i++)
        has_key |= reader->key_ids[i] == writer->key_ids[0];
    return has_key && reader->destination == writer->destination;
}

static bool is_heard(const struct node_report *report, size_t position) {
    const struct node_member *member = &report->members[position];
    return position == 0 || (member->is_connected && member->digest_age_ms != NODE_UNKNOWN);
}

/* Returns a member's backup settings, or NULL if they are unknown. */
static const struct node_archive *settings_of(const struct node_report *report, size_t position) {
    const struct node_archive *archive = &report->members[position].digest.archive;
    return is_heard(report, position) && archive->has_settings ? archive : NULL;
}

static size_t count_readers(const struct node_report *report, const struct node_archive *writer) {
    size_t count = 0;
    for (size_t i = 0; i < report->member_count; i++)
        count += settings_of(report, i) && backup__can_read(settings_of(report, i), writer);
    return count;
}

static bool has_heard_enough(const struct node_report *report) {
    size_t voters = 0;
    size_t heard = 0;
    for (size_t i = 0; i < report->member_count; i++) {
        voters += report->members[i].is_voter;
        heard += report->members[i].is_voter && is_heard(report, i);
    }
    return 2 * heard > voters;
}

static enum backup_verdict compare(const struct node_report *report, const struct node_archive *own,
                                   const struct node_archive *other) {
    if ((own->key_count == 0) != (other->key_count == 0))
        return own->key_count == 0 ? BACKUP_DIFFERS : BACKUP_AGREES;
    if (backup__can_read(other, own) || count_readers(report, own) > count_readers(report, other))
        return BACKUP_AGREES;
    return count_readers(report, own) == count_readers(report, other) ? BACKUP_TIED
                                                                      : BACKUP_DIFFERS;
}

static const char *describe(const struct node_archive *own, const struct node_archive *other) {
    if (own->key_count == 0 && other->key_count > 0)
        return "this member has no key: BACKUP_KEY";
    return own->destination != other->destination ? "BACKUP_URL" : "BACKUP_KEY";
}

struct backup_agreement backup__compare_members(const struct node_report *report,
                                                struct failure *ret_problem) {
    const struct node_archive *own = settings_of(report, 0);
    struct backup_agreement agreement = {.verdict = BACKUP_AGREES};
    if (!own || !has_heard_enough(report))
        return (struct backup_agreement){0};
    for (size_t i = 1; i < report->member_count; i++) {
        const struct node_member *member = &report->members[i];
        const struct node_archive *other = settings_of(report, i);
        if (member->is_connected && member->is_voter && !is_heard(report, i))
            return (struct backup_agreement){0};
        if (!other) {
            agreement.has_silent_member |= is_heard(report, i) && member->digest.archive.is_enabled;
            continue;
        }
        if (other->destination == own->destination && other->base_id != 0)
            memcpy(agreement.base_holder, member->name, sizeof member->name);
        enum backup_verdict verdict = compare(report, own, other);
        if (verdict <= agreement.verdict)
            continue;
        agreement.verdict = verdict;
        failure_print(ret_problem,
                      "%s differs from that of %s, so this member uploads nothing: set the same "
                      "on every member",
                      describe(own, other), member->name);
    }
    return agreement;
}
