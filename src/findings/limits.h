/* The limits. deploy/alerts.yaml has the same, with their names behind them; deploy_test.py
 * compares the two. */
#ifndef PHALANX_FINDINGS_LIMITS_H
#define PHALANX_FINDINGS_LIMITS_H

/* A synced write of the log, on average. A busy disk of a laptop stays below. */
#define LIMIT_SYNC_MS 100

/* A commit takes a round trip to the nearest majority, and synced writes there. Twice the round
 * trip and this much more are allowed, on average. */
#define LIMIT_COMMIT_TRIPS 2
#define LIMIT_COMMIT_MS 100

/* Of the scheduler's periods, a cgroup's CPU limit throttled the node. A node well within a small
 * limit also exceeds it in some periods. */
#define LIMIT_THROTTLED_PERCENT 50

/* Steal time, as the mean of all CPUs. One starved CPU of two stays just below 50. */
#define LIMIT_STEAL_PERCENT 30

/* A member lacks entries that are so old. */
#define LIMIT_BEHIND_S 30

/* Of the time, writes waited for a member that has a read lease and answers late. */
#define LIMIT_LATE_PERCENT 1

/* Failovers in half an hour. Transfers of leadership do not count. */
#define LIMIT_LEADER_CHANGES 3

/* Of SESSIONS_MAX. */
#define LIMIT_SESSIONS_PERCENT 75

/* A certificate that is near its end (node_certificate.h) becomes critical this long before it. */
#define LIMIT_CERTIFICATE_HOURS 24

/* Of STATE_MAX_MB, without the history that gives way. */
#define LIMIT_QUOTA_PERCENT 80

/* Of the volume is in use, and less than this is free. */
#define LIMIT_DISK_PERCENT 90
#define LIMIT_DISK_FREE_GB 5

/* Until the disk is full. */
#define LIMIT_DISK_HOURS 24

/* Messages of nodes, and requests of clients, that a node refuses. */
#define LIMIT_REFUSED_PER_S 1

/* Of its requests, a node must also refuse more than this. A busy node always has a few clients
 * whose deadlines are too short. */
#define LIMIT_REFUSED_PER_MILLE 1

/* The age of the oldest write that is not in the backup. */
#define LIMIT_BACKUP_LAG_S 10

/* A clock, beside those of the other members. */
#define LIMIT_CLOCK_S 5

/* Members of different versions, as during an upgrade. */
#define LIMIT_VERSIONS_HOURS 24

#endif
