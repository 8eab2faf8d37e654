/* What is judged, by whom, where it shows, and what to do. deploy/alerts.yaml has an alert for
 * each, and docs/monitoring.md the whole runbook. */
#include "findings/internal.h"

#define CRITICAL NODE_CRITICAL
#define WARNING NODE_WARNING
#define ITSELF JUDGED_BY_ITSELF
#define LEADER JUDGED_BY_LEADER
#define ALL JUDGED_BY_ALL
#define CAUSE false
#define EFFECT true

/* Advice must be safe in every cluster that can raise the finding, including one with two voters or
 * with a member down. So it never stops a member without a check. */
#define ROLLING FINDINGS_ROLLING_RESTART

#define ADD_SPACE \
    "extend the volume, or remove unrelated files and obsolete aside-N folders from it. "
#define SHRINK_STATE \
    "delete keys (`phalanx du` lists the largest), run `phalanx compact REVISION` with the " \
    "current revision from `phalanx status`"

/* clang-format off */
const struct findings_rule findings__rules[] = {
    /* name, severity, judge, is_effect, shows after and stays for (seconds), section, figure,
     * look, advice */
    {"PhalanxNoLeader",           CRITICAL, ALL,    EFFECT,   5,   0, "topology", "",                    findings__no_leader,
        "start or reconnect a quorum of the voters"},
    {"PhalanxSealed",             CRITICAL, ALL,    CAUSE,    0,   0, "backup",   "",                    findings__sealed,
        "follow the message; see docs/recovery.md#a-sealed-cluster"},
    {"PhalanxDiskFull",           CRITICAL, ITSELF, CAUSE,    0,   0, "peers",    "disk_full",           findings__disk_full,
        "extend the volume, or delete keys and compact; `phalanx du` lists the largest"},
    {"PhalanxSnapshotNoSpace",    CRITICAL, ITSELF, CAUSE,    0,   0, "peers",    "disk_free_bytes",     findings__snapshot_no_space,
        ADD_SPACE "Or " SHRINK_STATE ", and wait: the leader retries by itself. If the member's own "
        "old state fills the disk, and `phalanx ok-to-stop NAME` succeeds: stop it, delete the folders state* "
        "in its data directory (keep all other files), and start it again"},
    {"PhalanxDamage",             CRITICAL, ITSELF, CAUSE,    0,   0, "timeline", "",                    findings__damage,
        "let the node repair itself. If the corruption recurs, replace the disk, but only while "
        "`phalanx ok-to-stop NAME` succeeds"},
    {"PhalanxMemberDiverged",     CRITICAL, ITSELF, CAUSE,    0,   0, "peers",    "",                    findings__member_diverged,
        "if it is the leader, first run `phalanx transfer-leader`. Once `phalanx ok-to-stop NAME` succeeds, "
        "stop it, and start it once with --rejoin, which sets its data aside and fetches the cluster's. "
        "See docs/recovery.md#members-have-different-data"},
    {"PhalanxClusterDiverged",    CRITICAL, ITSELF, CAUSE,   10,   0, "peers",    "",                    findings__cluster_diverged,
        "start or reconnect any missing voter, so that a majority can name the diverged member. If none is "
        "missing, stop the clients, and compare `phalanx scan -consistency stale -addr ADDRESS` of each "
        "member. Save the data that you trust with `phalanx snapshot save FILE -consistency stale -addr "
        "ADDRESS`. Then stop all servers (with Helm, set maintenance=true), run `phalanx recover FILE "
        "-data-dir DIR -replace` on each, and start them. See docs/recovery.md#members-have-different-data"},
    {"PhalanxStartedEmpty",       CRITICAL, ITSELF, CAUSE,    0,   0, "backup",   "",                    findings__replaced,
        "stop all servers (with Helm, set maintenance=true), run `phalanx backup restore URL -cluster ID "
        "-data-dir DIR -replace` on each, and start them. That sets the current keys aside, so first "
        "`phalanx export` any that you need. If the older cluster's data is not wanted here, "
        "move its folder out of the backup, or set another BACKUP_URL"},
    {"PhalanxArchiveShared",      CRITICAL, ITSELF, CAUSE,    0,   0, "backup",   "",                    findings__archive_shared,
        "give one of the two clusters another BACKUP_URL. Or move its clients to the other, "
        "`phalanx export` the keys that you need, and stop it"},
    {"PhalanxNoFailureLeft",      CRITICAL, LEADER, EFFECT,  10,   0, "topology", "",                    findings__no_failure_left,
        "restart or replace the unreachable voters now, and keep all other members running"},
    {"PhalanxCertificatesEnd",    CRITICAL, ITSELF, CAUSE,    0,   0, "peers",    "certificates_end_ms", findings__certificates_end,
        "renew the certificate now; no restart is needed"},
    {"PhalanxOneWay",             WARNING,  ITSELF, CAUSE,   20,  60, "matrix",   "rtt_ms",              findings__one_way,
        "check the routes and firewalls of both nodes"},
    {"PhalanxVoterAway",          WARNING,  LEADER, EFFECT,  10,   0, "peers",    "age_ms",              findings__voter_away,
        "start it, check its network, or replace it as `phalanx doctor` describes"},
    {"PhalanxNotReady",           WARNING,  ITSELF, EFFECT,  30,   0, "peers",    "ready",               findings__not_ready,
        "read its /ready page, which says what it waits for"},
    {"PhalanxBackup",             WARNING,  ITSELF, CAUSE,    0,   0, "backup",   "",                    findings__backup,
        "correct the cause that the message names; the backup then resumes by itself"},
    {"PhalanxRestoreAtRisk",      WARNING,  ITSELF, CAUSE,    0,   0, "backup",   "",                    findings__restore_at_risk,
        "check that the store is reachable, and compare its clusters with `phalanx backup list`"},
    {"PhalanxRestored",           WARNING,  ALL,    CAUSE,    0,   0, "backup",   "",                    findings__restored,
        "find out why the volumes were lost, and repeat the later writes; this ends after 5 days"},
    {"PhalanxVotersMissing",      WARNING,  LEADER, CAUSE,   10,   0, "topology", "",                    findings__voters_missing,
        "start the other nodes; if they run, use `phalanx member add` and `promote`. To remove "
        "a member of etcd that will never join, see the leader's log"},
    {"PhalanxStartedAlone",       WARNING,  ITSELF, CAUSE,    0,   0, "topology", "",                    findings__started_alone,
        "keep the node that has your keys running, and every member of its cluster (see its "
        "`phalanx members`). Start the missing nodes. Stop only the nodes that show another cluster ID "
        "in `phalanx status`, and then start each of them once with --rejoin, which sets its data aside. "
        "With PEERS, also run `phalanx member add NAME` and `phalanx member promote NAME` for each new "
        "node. If fewer voters are intended, correct PEERS or BOOTSTRAP_EXPECT"},
    {"PhalanxVolumeMissing",      WARNING,  ITSELF, CAUSE,    0,   0, "peers",    "",                    findings__volume_missing,
        "on one member at a time, and only after `phalanx ok-to-stop NAME` succeeds: stop it, mount its "
        "volume, and start it once with --rejoin. If its data belongs on the system disk, restart it, or "
        "wait a day for this to end"},
    {"PhalanxCpuStarved",         WARNING,  ITSELF, CAUSE,   45,  60, "peers",    "cpu_cores",           findings__cpu_starved,
        "raise its CPU limit (resources.limits.cpu, CPUQuota) or use a larger machine (`fly scale vm`), "
        "or reduce the load that `phalanx clients` shows. " ROLLING},
    {"PhalanxSlowDisk",           WARNING,  ITSELF, CAUSE,   60,  60, "peers",    "sync_p99_ms",         findings__slow_disk,
        "look for a busy or failing disk"},
    {"PhalanxQuota",              WARNING,  ITSELF, CAUSE,    0,   0, "data",     NODE_QUOTA_FIGURE,     findings__quota,
        "delete keys and compact, or raise STATE_MAX_MB; `phalanx du` lists the largest"},
    {"PhalanxDiskLow",            WARNING,  ITSELF, CAUSE,    0,   0, "peers",    "disk_free_bytes",     findings__disk_low,
        ADD_SPACE "Or " SHRINK_STATE ", and then `phalanx defrag`"},
    {"PhalanxNoRepairSpace",      WARNING,  ITSELF, CAUSE,   30,   0, "peers",    "disk_free_bytes",     findings__no_repair_space,
        ADD_SPACE "Or " SHRINK_STATE ", and then `phalanx defrag`"},
    {"PhalanxHistoryShortened",   WARNING,  ITSELF, CAUSE,    0,   0, "peers",    "",                    findings__history_short,
        "add disk space or raise STATE_MAX_MB"},
    {"PhalanxDiskFills",          WARNING,  ITSELF, CAUSE,  600, 600, "peers",    "disk_full_in_ms",     findings__disk_fills,
        "find what grows with `phalanx du`, or extend the volume"},
    {"PhalanxFollowerBehind",     WARNING,  LEADER, EFFECT,  30,  10, "logs",     "log",                 findings__follower_behind,
        "check its disk, CPU and network"},
    {"PhalanxLinkBroken",         WARNING,  LEADER, CAUSE,   30,   0, "matrix",   "rtt_ms",              findings__link_broken,
        "check the network between the two nodes"},
    {"PhalanxSlowCommits",        WARNING,  LEADER, EFFECT,  60,  60, "charts",   "commit_p99_ms",       findings__slow_commits,
        "look for a slow disk or an overloaded node in `phalanx status -all`"},
    {"PhalanxRefusedRequests",    WARNING,  ITSELF, EFFECT,   0,  60, "peers",    "",                    findings__refused_requests,
        "throttle the client that sends most, or look for a lack of space"},
    {"PhalanxElections",          WARNING,  LEADER, EFFECT,   0,   0, "timeline", "",                    findings__elections,
        "look for a slow disk, link or machine, or raise ELECTION on every member. " ROLLING},
    {"PhalanxLateReader",         WARNING,  LEADER, EFFECT,   0,  60, "reads",    "",                    findings__late_reader,
        "check its disk and network, or exclude it with `phalanx reads set`"},
    {"PhalanxConnectionsRefused", WARNING,  ITSELF, CAUSE,    0,   0, "peers",    "",                    findings__refused_connections,
        "find the client responsible, or raise MEMORY_MB or `ulimit -n`. " ROLLING},
    {"PhalanxCertificateFiles",   WARNING,  ITSELF, CAUSE,    0,   0, "peers",    "",                    findings__certificate_files,
        "fix the file that its log names, before the node restarts"},
    {"PhalanxKeyOptional",        WARNING,  ITSELF, CAUSE,    0,   0, "peers",    "",                    findings__key_optional,
        "once every member lists the key before `none`, and every client uses it, remove `none` from "
        "CLUSTER_KEY or GOSSIP_KEY. " ROLLING},
    {"PhalanxProtectionDropped",  WARNING,  ITSELF, CAUSE,    0,   0, "peers",    "",                    findings__protection_dropped,
        "restore the setting; if the change is intended, delete the file protection.NAME in its data directory. "
        ROLLING},
    {"PhalanxAuditLost",          WARNING,  ITSELF, CAUSE,    0,   0, "peers",    "",                    findings__audit_lost,
        "fix the reader of its standard error, or the client whose audit lines have `suppressed`"},
    {"PhalanxKeyRotation",        WARNING,  ITSELF, CAUSE,    0,   0, "peers",    "",                    findings__key_rotation,
        "finish the rotation in the order of docs/tls.md#rotate-the-key; a skipped step disconnects members"},
    {"PhalanxClientCertificates", WARNING,  ITSELF, CAUSE,    0,   0, "peers",    "",                    findings__client_certificates,
        "renew the certificate that `phalanx clients` lists first"},
    {"PhalanxCertificates",       WARNING,  ITSELF, CAUSE,    0,   0, "peers",    "certificates_end_ms", findings__certificates,
        "renew the certificate; no restart is needed"},
    {"PhalanxManySessions",       WARNING,  LEADER, CAUSE,   60,   0, "peers",    "",                    findings__sessions,
        "find the client that does not reuse its client_id"},
    {"PhalanxRefusedNodes",       WARNING,  ITSELF, CAUSE,    0,   0, "gossip",   "",                    findings__refused_nodes,
        "shut down the unused nodes that `phalanx members` does not list"},
    {"PhalanxRefusedMessages",    WARNING,  ITSELF, CAUSE,    0,   0, "gossip",   "",                    findings__refused_messages,
        "shut down the sender that its log names. If that is a member, first run `phalanx ok-to-stop NAME`"},
    {"PhalanxRegionHoldsQuorum",  WARNING,  LEADER, CAUSE,   10,   0, "topology", "",                    findings__one_region,
        "add a voter in another region before you remove one from this region, or set NODE_REGION to the zone"},
    {"PhalanxLeaderMisplaced",    WARNING,  LEADER, EFFECT, 600,   0, "topology", "",                    findings__leader_misplaced,
        "run `phalanx leader`, and then the `transfer-leader` command that it prints"},
    {"PhalanxClocks",             WARNING,  LEADER, CAUSE,   60,   0, "peers",    "",                    findings__clocks,
        "synchronize the clocks with NTP, for example with chronyd"},
    {"PhalanxVersions",           WARNING,  LEADER, CAUSE,    0,   0, "peers",    "version",             findings__versions,
        "finish the upgrade. " ROLLING},
};
/* clang-format on */

const size_t findings__rule_count = sizeof findings__rules / sizeof findings__rules[0];
