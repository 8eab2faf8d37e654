/* What this node knows of its cluster (node_report.h). Once a second the loop makes a report, sends
 * this node's part of it to the peers, and publishes it for the debug page and the command line. */
#ifndef PHALANX_SERVER_REPORT_H
#define PHALANX_SERVER_REPORT_H

#include "findings/findings.h"
#include "monitor/monitor.h"
#include "node/node_report.h"
#include "rpc/server/server.h"
#include "series/call_rates.h"
#include "series/disk_trend.h"

#include <pthread.h>

/* Time between two reports; and how many of them the window of the quantiles spans. */
#define REPORT_MS 1000
#define REPORT_WINDOW 10

struct server;

/* Durations as each of the last reports read them: a ring. */
struct report_window {
    struct durations_copy past[REPORT_WINDOW];
    struct durations_copy now;
};

struct reporter {
    uint64_t due_ms;     /* when the next report is to be made, on the loop's clock */
    uint64_t reports;    /* made */
    uint64_t counted_ms; /* when the following were taken */
    uint64_t writes;
    uint64_t reads;
    uint64_t cpu_ms;
    uint64_t errors;
    struct rpc_demand demand;
    struct call_rates call_rates;
    struct disk_trend disk_trend;
    struct report_window commits;
    struct report_window syncs;
    struct report_window applies;
    uint64_t failovers_total;
    char peer_problem[sizeof((struct node_status *)0)->peer_problem]; /* under status_mutex */
    struct findings findings;
    struct monitor *monitor;   /* NULL: there is no MONITOR_URL */
    struct node_findings own;  /* what this node judges and tells the others */
    struct node_report report; /* being made */
    pthread_mutex_t mutex;
    struct node_report published; /* under `mutex` */
};

void reporter_init(struct reporter *reporter);
void reporter_close(struct reporter *reporter);

/* Collect the facts of the next report, and publish them with their findings. Neither changes how
 * the node serves. Publishing also drives the requests to MONITOR_URL. On the loop. */
struct node_report *reporter_measure(struct server *s, uint64_t now_ms);
void reporter_publish(struct server *s, uint64_t now_ms);

/* Any thread. */
void reporter_read(struct reporter *reporter, struct node_report *ret_report);

#endif
