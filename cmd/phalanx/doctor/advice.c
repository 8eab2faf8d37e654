/* The first step for each alert. docs/monitoring.md has the whole runbook. */
#include "phalanx/doctor/doctor.h"

static const char *const advice[][2] = {
    {"NoLeader", "start or reconnect a quorum of the voters"},
    {"DiskFull", "extend the volume, or delete keys and compact; `phalanx du` lists the largest"},
    {"Damage", "let the node repair itself, and replace the disk if the corruption recurs"},
    {"StartedEmpty", "stop the clients, and restore the older cluster from the backup"},
    {"Sealed", "start each node once with --rejoin, or keep this data with `phalanx recover`"},
    {"ArchiveShared", "stop one of the two clusters, or give it another BACKUP_URL"},
    {"RestoreAtRisk", "check that the store is reachable, and compare its clusters with `phalanx "
                      "backup list`"},
    {"VotersMissing", "start the other nodes; if they run, use `phalanx member add` and `promote`"},
    {"NoFailureLeft", "restart or replace the unreachable voters now"},
    {"CertificatesEnd", "renew the certificate now; no restart is needed"},
    {"OneWay", "check the routes and firewalls of both nodes"},
    {"VoterAway", "start it, check its network, or run `phalanx member replace`"},
    {"NotReady", "read its /ready page, which says what it waits for"},
    {"Backup", "correct the cause that the message names; the backup then resumes by itself"},
    {"SlowDisk", "look for a busy or failing disk"},
    {"HistoryShortened", "add disk space or raise STATE_MAX_MB"},
    {"Quota", "delete keys and compact, or raise STATE_MAX_MB; `phalanx du` lists the largest"},
    {"DiskLow", "extend the volume, remove other files from it, or delete keys and defragment; "
                "`phalanx du` lists the largest"},
    {"DiskFills", "find what grows with `phalanx du`, or extend the volume"},
    {"FollowerBehind", "check its disk, CPU and network"},
    {"LinkBroken", "check the network between the two nodes"},
    {"SlowCommits", "look for a slow disk or an overloaded node in `phalanx status -all`"},
    {"RefusedRequests", "throttle the client that sends most, or look for a lack of space"},
    {"Elections", "look for a slow disk, link or machine, or raise ELECTION on every member"},
    {"LateReader", "check its disk and network, or exclude it with `phalanx reads set`"},
    {"ConnectionsRefused", "find the client responsible, or raise MEMORY_MB or `ulimit -n`"},
    {"CertificateFiles", "fix the file that its log names, before the node restarts"},
    {"KeyOptional", "remove `none` from CLUSTER_KEY or GOSSIP_KEY on every member"},
    {"ProtectionDropped", "restore the setting; if the change is intended, delete the file "
                          "protection.NAME in its data directory and restart it"},
    {"AuditLost", "fix the reader of its standard error, or the client whose audit lines have "
                  "`suppressed`"},
    {"KeyRotation", "finish the rotation, so that every member lists only the new key"},
    {"ClientCertificates", "renew the certificate that `phalanx clients` lists first"},
    {"Certificates", "renew the certificate; no restart is needed"},
    {"ManySessions", "find the client that does not reuse its client_id"},
    {"RefusedNodes", "shut down the nodes that are no longer used"},
    {"RefusedMessages", "shut down the sender that its log names"},
    {"RegionHoldsQuorum", "move voters to other regions, or set NODE_REGION to the zone"},
    {"LeaderMisplaced", "run `phalanx leader`, which says why the leader cannot move"},
    {"Clocks", "synchronize the clocks with NTP, for example with chronyd"},
    {"Versions", "finish the upgrade, one member at a time"},
};

const char *doctor_advice(const char *alert) {
    size_t len = strlen("Phalanx");
    for (size_t i = 0; i < sizeof advice / sizeof *advice; i++)
        if (strncmp(alert, "Phalanx", len) == 0 && strcmp(alert + len, advice[i][0]) == 0)
            return advice[i][1];
    return NULL;
}
