/* What /debug/status says of the clients: what they call and why it fails, which keys they ask for,
 * and who asks the most. */
#include "debug/pages.h"
#include "node/client_sums.h"

/* So many of each kind are shown: the most frequent ones. */
#define SHOWN_MAX ((size_t)12)

static void put_call(struct json *j, const struct node_call_rate *call) {
    json_open(j, NULL, '{');
    json_text(j, "method", call->method);
    json_thousandths(j, "per_s", call->per_1000s);
    json_thousandths(j, "mean_ms", call->mean_us);
    json_close(j, '}');
}

static void put_failure(struct json *j, const struct node_failure *failure) {
    json_open(j, NULL, '{');
    json_text(j, "method", failure->method);
    json_text(j, "code", node_code_name(failure->code));
    json_text(j, "reason", failure->reason);
    json_u64(j, "recent", failure->recent);
    json_u64(j, "total", failure->total);
    json_u64(j, "age_ms", failure->age_ms);
    json_close(j, '}');
}

static void put_prefixes(struct json *j, const char *key, const struct node_prefix *prefixes,
                         size_t count, bool hides_prefixes) {
    json_open(j, key, '[');
    for (size_t i = 0; i < count; i++) {
        json_open(j, NULL, '{');
        if (hides_prefixes)
            json_null(j, "prefix");
        else
            json_bytes(j, "prefix", bytes_of(prefixes[i].prefix, prefixes[i].prefix_len));
        json_thousandths(j, "per_s", prefixes[i].per_1000s);
        json_close(j, '}');
    }
    json_close(j, ']');
}

static void put_client(struct json *j, const struct node_client *client) {
    json_open(j, NULL, '{');
    json_text(j, "address", client->address);
    json_thousandths(j, "per_s", client->per_1000s);
    json_u64(j, "bytes_per_s", client->bytes_per_s);
    json_u64(j, "streams", client->streams);
    json_close(j, '}');
}

static void put_addresses(struct json *j, struct node_load load) {
    node_load_merge_users(&load);
    for (size_t i = 0; i < load.client_count; i++)
        put_client(j, &load.clients[i]);
}

void debug__put_load(struct json *j, const struct node_load *load) {
    json_open(j, "load", '{');
    json_u64(j, "window_ms", NODE_LOAD_WINDOW_MS);
    json_open(j, "calls", '[');
    for (size_t i = 0; i < least(load->call_count, SHOWN_MAX); i++)
        put_call(j, &load->calls[i]);
    json_close(j, ']');
    json_open(j, "errors", '[');
    for (size_t i = 0; i < least(load->failure_count, SHOWN_MAX); i++)
        put_failure(j, &load->failures[i]);
    json_close(j, ']');
    put_prefixes(j, "reads", load->reads, load->read_count, load->hides_prefixes);
    put_prefixes(j, "writes", load->writes, load->write_count, load->hides_prefixes);
    json_open(j, "clients", '[');
    put_addresses(j, *load);
    json_close(j, ']');
    json_close(j, '}');
}

/* Of the past the first few of each kind will do. Names of keys are left out: by then it may be
 * that nobody may see them. */
#define PAST_MAX ((size_t)4)

void debug__print_past_load(const struct node_report *report, struct text_writer *w) {
    struct json j = {.w = w};
    struct node_load load = report->load;
    load.call_count = least(load.call_count, PAST_MAX);
    load.failure_count = least(load.failure_count, PAST_MAX);
    load.client_count = least(load.client_count, PAST_MAX);
    load.read_count = load.write_count = 0;
    json_open(&j, NULL, '{');
    json_u64(&j, "at_ms", report->unix_ms);
    debug__put_load(&j, &load);
    json_close(&j, '}');
}
