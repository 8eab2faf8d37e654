#include "bootstrap/world.h"
#include "sim/plant_table.h"

static const struct plant plants[] = {
    {"accept_two", "a second proposal is accepted while one is held"},
    {"accept_before_durable", "an acceptance is told before it is on the disk"},
    {"never_accepted_not_durable", "who declines may accept later"},
    {"dead_before_durable", "a cancel or a decline is told before it is on the disk"},
    {"decide_before_durable", "a ballot's value is sent before its leader has it on the disk"},
    {"decided_before_durable", "a ballot's value is agreed to before it is on the disk"},
    {"promise_before_durable", "a promise is told before it is on the disk"},
    {"forget_promise", "a promise is told and not kept"},
    {"start_after_promise", "an older ballot is agreed to after a promise"},
    {"start_without_all", "the proposer does not wait for the last acceptance"},
    {"ignore_accepted", "a later ballot drops what an earlier one may have started"},
    {"drop_without_majority", "a ballot drops after the first promise"},
    {"drop_when_one_is_gone", "one wiped member is taken for half of them"},
    {"drop_committed", "a starter drops what it knows to be committed"},
    {"let_go_in_silence", "a holder out of patience lets go by itself"},
    {"late_news", "late news of a dropped cluster ends the one that follows it"},
    {"bootstrap_before_durable", "a first member is told so before its record is on the disk"},
    {"give_up_without_quorum", "a corrupt log is given up although the others are no quorum"},
    {"leave_for_old_configuration", "a member leaves when it replays a configuration without it"},
    {"alone_in_silence", "a restored node that hears nobody starts alone"},
    {"recovered_serves_at_once", "a node from recover or backup restore does not wait"},
    {"witnesses_promise_nothing", "a blank node counts for a majority without a promise"},
    {"witness_after_giving_up", "a node that has set its promise aside promises again"},
    {"join_with_other_state", "a restored node joins a cluster that began with another state"},
    {"any_survivor_wins", "a survivor gives way to one with a shorter log"},
    {"forced_hides_state", "restored nodes take one that was forced to serve for a stranger"},
    {"empty_cluster_is_silent", "an empty cluster does not report the one in the backup"},
    {"unreachable_is_lost", "a backup is restored although a member is only unreachable"},
    {"unreachable_archive_is_empty", "an archive that cannot be read counts as empty"},
    {"restore_beside_heartbeat", "a backup is restored while its cluster writes to it"},
};

bool plant_choose(const char *name) {
    return plant_table_choose(plants, sizeof plants / sizeof plants[0], "bootstrap-sim", name);
}
