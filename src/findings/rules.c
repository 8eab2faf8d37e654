/* What is judged, by whom, and where it shows. Each rule has an alert in deploy/alerts.yaml, and
 * its advice in docs/reference/runbook.md. */
#include "findings/internal.h"

#define CRITICAL NODE_CRITICAL
#define WARNING NODE_WARNING
#define ITSELF JUDGED_BY_ITSELF
#define LEADER JUDGED_BY_LEADER
#define ALL JUDGED_BY_ALL
#define CAUSE false
#define EFFECT true

/* clang-format off */
const struct findings_rule findings__rules[] = {
    /* name, severity, judge, is_effect, shows after and stays for (seconds), section, figure,
     * look */
    {"PhalanxNoLeader",           CRITICAL, ALL,    EFFECT,   5,   0, "topology", "",                    findings__no_leader},
    {"PhalanxSealed",             CRITICAL, ALL,    CAUSE,    0,   0, "backup",   "",                    findings__sealed},
    {"PhalanxDiskFull",           CRITICAL, ITSELF, CAUSE,    0,   0, "peers",    "disk_full",           findings__disk_full},
    {"PhalanxSnapshotNoSpace",    CRITICAL, ITSELF, CAUSE,    0,   0, "peers",    "disk_free_bytes",     findings__snapshot_no_space},
    {"PhalanxDamage",             CRITICAL, ITSELF, CAUSE,    0,   0, "timeline", "",                    findings__damage},
    {"PhalanxMemberDiverged",     CRITICAL, ITSELF, CAUSE,    0,   0, "peers",    "",                    findings__member_diverged},
    {"PhalanxClusterDiverged",    CRITICAL, ITSELF, CAUSE,   10,   0, "peers",    "",                    findings__cluster_diverged},
    {"PhalanxStartedEmpty",       CRITICAL, ITSELF, CAUSE,    0,   0, "backup",   "",                    findings__replaced},
    {"PhalanxArchiveShared",      CRITICAL, ITSELF, CAUSE,    0,   0, "backup",   "",                    findings__archive_shared},
    {"PhalanxNoFailureLeft",      CRITICAL, LEADER, EFFECT,  10,   0, "topology", "",                    findings__no_failure_left},
    {"PhalanxCertificatesEnd",    CRITICAL, ITSELF, CAUSE,    0,   0, "peers",    "certificates_end_ms", findings__certificates_end},
    {"PhalanxMemberFlapping",     WARNING,  ITSELF, CAUSE,    0,   0, "timeline", "",                    findings__flapping},
    {"PhalanxOneWay",             WARNING,  ITSELF, CAUSE,   20,  60, "matrix",   "rtt_ms",              findings__one_way},
    {"PhalanxVoterAway",          WARNING,  LEADER, EFFECT,  10,   0, "peers",    "age_ms",              findings__voter_away},
    {"PhalanxNotReady",           WARNING,  ITSELF, EFFECT,  30,   0, "peers",    "ready",               findings__not_ready},
    {"PhalanxBackup",             WARNING,  ITSELF, CAUSE,    0,   0, "backup",   "",                    findings__backup},
    {"PhalanxRestoreAtRisk",      WARNING,  ITSELF, CAUSE,    0,   0, "backup",   "",                    findings__restore_at_risk},
    {"PhalanxRestored",           WARNING,  ALL,    CAUSE,    0,   0, "backup",   "",                    findings__restored},
    {"PhalanxVotersMissing",      WARNING,  LEADER, CAUSE,   10,   0, "topology", "",                    findings__voters_missing},
    {"PhalanxStartedAlone",       WARNING,  ITSELF, CAUSE,    0,   0, "topology", "",                    findings__started_alone},
    {"PhalanxVolumeMissing",      WARNING,  ITSELF, CAUSE,    0,   0, "peers",    "",                    findings__volume_missing},
    {"PhalanxCpuStarved",         WARNING,  ITSELF, CAUSE,   45,  60, "peers",    "cpu_cores",           findings__cpu_starved},
    {"PhalanxSlowDisk",           WARNING,  ITSELF, CAUSE,   60,  60, "peers",    "sync_p99_ms",         findings__slow_disk},
    {"PhalanxQuota",              WARNING,  ITSELF, CAUSE,    0,   0, "data",     NODE_QUOTA_FIGURE,     findings__quota},
    {"PhalanxDiskLow",            WARNING,  ITSELF, CAUSE,    0,   0, "peers",    "disk_free_bytes",     findings__disk_low},
    {"PhalanxNoRepairSpace",      WARNING,  ITSELF, CAUSE,   30,   0, "peers",    "disk_free_bytes",     findings__no_repair_space},
    {"PhalanxHistoryShortened",   WARNING,  ITSELF, CAUSE,    0,   0, "peers",    "",                    findings__history_short},
    {"PhalanxDiskFills",          WARNING,  ITSELF, CAUSE,  600, 600, "peers",    "disk_full_in_ms",     findings__disk_fills},
    {"PhalanxFollowerBehind",     WARNING,  LEADER, EFFECT,  30,  10, "logs",     "log",                 findings__follower_behind},
    {"PhalanxLinkBroken",         WARNING,  LEADER, CAUSE,   30,   0, "matrix",   "rtt_ms",              findings__link_broken},
    {"PhalanxSlowCommits",        WARNING,  LEADER, EFFECT,  60,  60, "charts",   "commit_p99_ms",       findings__slow_commits},
    {"PhalanxRefusedRequests",    WARNING,  ITSELF, EFFECT,   0,  60, "peers",    "",                    findings__refused_requests},
    {"PhalanxElections",          WARNING,  LEADER, EFFECT,   0,   0, "timeline", "",                    findings__elections},
    {"PhalanxLateReader",         WARNING,  LEADER, EFFECT,   0,  60, "reads",    "",                    findings__late_reader},
    {"PhalanxConnectionsRefused", WARNING,  ITSELF, CAUSE,    0,   0, "peers",    "",                    findings__refused_connections},
    {"PhalanxCertificateFiles",   WARNING,  ITSELF, CAUSE,    0,   0, "peers",    "",                    findings__certificate_files},
    {"PhalanxKeyOptional",        WARNING,  ITSELF, CAUSE,    0,   0, "peers",    "",                    findings__key_optional},
    {"PhalanxProtectionDropped",  WARNING,  ITSELF, CAUSE,    0,   0, "peers",    "",                    findings__protection_dropped},
    {"PhalanxAuditLost",          WARNING,  ITSELF, CAUSE,    0,   0, "peers",    "",                    findings__audit_lost},
    {"PhalanxKeyRotation",        WARNING,  ITSELF, CAUSE,    0,   0, "peers",    "",                    findings__key_rotation},
    {"PhalanxClientCertificates", WARNING,  ITSELF, CAUSE,    0,   0, "peers",    "",                    findings__client_certificates},
    {"PhalanxCertificates",       WARNING,  ITSELF, CAUSE,    0,   0, "peers",    "certificates_end_ms", findings__certificates},
    {"PhalanxManySessions",       WARNING,  LEADER, CAUSE,   60,   0, "peers",    "",                    findings__sessions},
    {"PhalanxRefusedNodes",       WARNING,  ITSELF, CAUSE,    0,   0, "gossip",   "",                    findings__refused_nodes},
    {"PhalanxRefusedMessages",    WARNING,  ITSELF, CAUSE,    0,   0, "gossip",   "",                    findings__refused_messages},
    {"PhalanxRegionHoldsQuorum",  WARNING,  LEADER, CAUSE,   10,   0, "topology", "",                    findings__one_region},
    {"PhalanxLeaderMisplaced",    WARNING,  LEADER, EFFECT, 600,   0, "topology", "",                    findings__leader_misplaced},
    {"PhalanxClocks",             WARNING,  LEADER, CAUSE,   60,   0, "peers",    "",                    findings__clocks},
    {"PhalanxVersions",           WARNING,  LEADER, CAUSE,    0,   0, "peers",    "version",             findings__versions},
};
/* clang-format on */

const size_t findings__rule_count = sizeof findings__rules / sizeof findings__rules[0];
