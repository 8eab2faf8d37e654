#include "phalanx/complete/remote.h"

#include "phalanx/client/listing.h"
#include "phalanx/complete/complete.h"
#include "phalanx/shared/context.h"

/* Nobody reads more, and shells become slow. */
#define KEYS_MAX 1000

struct search {
    struct cli_offers *offers;
    bool allows_dash;
    enum cli_member_choice choice;
};

static void ask(struct cli_flags *flags, cli_body *body, struct search *search) {
    flags->timeout_ms = (uint64_t)CLI_COMPLETE_S_MAX * 1000;
    if (!cli_context_apply(flags))
        return;
    bool needs_password = flags->user[0] != '\0' && strchr(flags->user, ':') == NULL;
    if (!needs_password && cli_caller_run(flags, body, search) != CLI_EXIT_OK)
        search->offers->count = 0;
}

/* The shell inserts what all offers share. So beyond the limit, the keys that would not shorten
 * that are skipped, and the search goes on for those that do. */
static void skip_similar_keys(const struct cli_offers *offers, struct cli_listing *listing) {
    const struct bytes shared = cli_offers_shared(offers);
    cli_listing_skip(listing,
                     bytes_of(shared.data + offers->flag_len, shared.len - offers->flag_len));
    listing->pager.request.limit = 1;
}

/* A stale read needs no quorum, and no round trip to a distant leader. */
static enum cli_exit list_keys(void *context, struct cli_caller *caller) {
    const struct search *search = context;
    struct cli_offers *offers = search->offers;
    struct cli_listing listing;
    cli_listing_init(&listing, caller, "completion",
                     bytes_of_text(offers->typed + offers->flag_len), false);
    listing.pager.request.is_stale = true;
    listing.pager.request.limit = KEYS_MAX;
    enum cli_exit end = CLI_EXIT_OK;
    while (end == CLI_EXIT_OK && !listing.pager.is_at_end) {
        end = cli_listing_read(&listing);
        for (size_t i = 0; i < listing.count; i++)
            if (search->allows_dash || listing.entries[i].item.key.data[0] != '-')
                cli_offers_add(offers, listing.entries[i].item.key, "");
        if (offers->count >= KEYS_MAX)
            skip_similar_keys(offers, &listing);
    }
    cli_listing_close(&listing);
    return end;
}

void cli_offer_keys(struct cli_offers *offers, struct cli_flags *flags, bool allows_dash) {
    if (flags->encoding == CLI_RAW && strlen(offers->typed + offers->flag_len) <= KEY_BYTES_MAX)
        ask(flags, list_keys, &(struct search){offers, .allows_dash = allows_dash});
}

static enum cli_exit list_members(void *context, struct cli_caller *caller) {
    const struct search *search = context;
    struct rpc_members members;
    enum cli_exit end = cli_caller_members(caller, "completion", &members);
    for (size_t i = 0; end == CLI_EXIT_OK && i < members.count; i++) {
        const struct rpc_member *member = &members.members[i];
        const char *role = member->is_leader ? "leader" : member->is_voter ? "voter" : "learner";
        if (search->choice != (member->is_voter ? CLI_LEARNERS : CLI_VOTERS))
            cli_offers_add(search->offers, bytes_of_text(member->name), role);
    }
    return end;
}

void cli_offer_members(struct cli_offers *offers, struct cli_flags *flags,
                       enum cli_member_choice choice) {
    ask(flags, list_members, &(struct search){offers, .choice = choice});
}
