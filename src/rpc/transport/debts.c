/* A connection's debt is the traffic that its delivered messages do not account for. */
#include "rpc/transport/debts.h"

#include "rpc/transport/connections.h"

/* Limit on the unused traffic allowance of earlier messages. It covers one request in flight. */
#define CREDIT_BYTES_MAX ((int64_t)REQUEST_BYTES_MAX)

/* By descriptor. */
static struct account {
    struct rpc__traffic marked;
    int64_t debt_bytes;
    uint64_t surge_bytes;
    bool is_open_client; /* at the last mark */
} accounts[OPEN_FILES_MAX];

/* Updates the debt of a connection, and returns what was read from it since the last mark. */
static uint64_t mark(struct account *account, struct rpc__traffic now) {
    struct rpc__traffic *marked = &account->marked;
    if (marked->cookie != now.cookie)
        *account = (struct account){.marked.cookie = now.cookie};
    uint64_t bytes = now.read_bytes - least(now.read_bytes, marked->read_bytes);
    uint64_t credit = now.explained_bytes - least(now.explained_bytes, marked->explained_bytes);
    int64_t debt = account->debt_bytes + (int64_t)bytes - (int64_t)credit;
    marked->read_bytes += bytes;
    marked->explained_bytes += credit;
    account->surge_bytes += bytes;
    account->debt_bytes = debt < -CREDIT_BYTES_MAX ? -CREDIT_BYTES_MAX : debt;
    return bytes;
}

struct rpc__debtor rpc__connections_mark(void) {
    struct rpc__debtor most = {0};
    size_t end = rpc__connections_end();
    for (size_t i = 0; i < end; i++) {
        struct rpc__traffic traffic;
        bool is_open_client = rpc__connection_traffic(i, &traffic);
        uint64_t bytes = is_open_client ? mark(&accounts[i], traffic) : 0;
        accounts[i].is_open_client = is_open_client;
        if (bytes > 0 && accounts[i].debt_bytes > (int64_t)most.debt_bytes)
            most = (struct rpc__debtor){i, (uint64_t)accounts[i].debt_bytes};
    }
    return most;
}

void rpc__connections_begin_surge(void) {
    size_t end = rpc__connections_end();
    for (size_t i = 0; i < end; i++)
        accounts[i].surge_bytes = 0;
}

uint64_t rpc__connections_surge_bytes(uint64_t each_bytes_max) {
    uint64_t bytes = 0;
    size_t end = rpc__connections_end();
    for (size_t i = 0; i < end; i++)
        bytes += least(accounts[i].surge_bytes, each_bytes_max);
    return bytes;
}

struct rpc__debtor rpc__connections_surge_debtor(uint64_t sent_bytes_min) {
    struct rpc__debtor most = {0};
    size_t end = rpc__connections_end();
    for (size_t i = 0; i < end; i++)
        if (accounts[i].is_open_client && accounts[i].surge_bytes >= sent_bytes_min &&
            accounts[i].debt_bytes > (int64_t)most.debt_bytes)
            most = (struct rpc__debtor){i, (uint64_t)accounts[i].debt_bytes};
    return most;
}

void rpc__connection_shed(size_t index) {
    struct rpc__traffic traffic;
    if (!rpc__connection_discard(index, &traffic))
        return;
    (void)mark(&accounts[index], traffic); /* so that the discarded data does not count later */
    accounts[index].surge_bytes = 0;
}
