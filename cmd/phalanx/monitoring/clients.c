/* clients: the load of each user and address, added up over all members. */
#include "base/date.h"
#include "phalanx/client/caller.h"
#include "phalanx/commands.h"
#include "phalanx/output/output.h"
#include "phalanx/shared/member_survey.h"
#include "pki/pki.h"

#include <inttypes.h>
#include <stdlib.h>

/* Unless -timeout is given, an unreachable member holds up the others for this long. */
#define ASK_MS 2000

#define USER_WIDTH_MAX 32

struct client {
    struct node_client_row sum;
    uint32_t members; /* one bit for each member that the client uses */
    double share;     /* sum of the client's fractions of each metric's total */
};
_Static_assert(MEMBERS_MAX <= 32, "a bit for each");

struct survey {
    struct cli_member_survey asking;
    struct node_clients response;
    struct client *clients;
    size_t count;
    struct node_client_certificate *certificates;
    size_t certificate_count;
};

/* ---- Asking ---------------------------------------------------------------------------------- */

static void attempt_clients(void *context, struct rpc_client *client, uint64_t timeout_ms,
                            struct rpc_outcome *ret_outcome) {
    struct survey *s = context;
    rpc_client_clients(client, least(timeout_ms, s->asking.flags.timeout_ms), &s->response,
                       ret_outcome);
}

static struct bytes user_of(const struct node_client_row *row) {
    return bytes_of(row->user, row->user_len);
}

static int by_name(const struct node_client_row *a, const struct node_client_row *b) {
    int order = bytes_compare(user_of(a), user_of(b));
    return order != 0 ? order : strcmp(a->address, b->address);
}

static void add_row(struct survey *s, const struct node_client_row *row, size_t member) {
    struct client *client = s->clients;
    while (client < s->clients + s->count && by_name(&client->sum, row) != 0)
        client++;
    if (client == s->clients + s->count)
        s->clients[s->count++].sum = *row;
    else
        for (size_t i = 0; i < NODE_MEASURES; i++)
            client->sum.measures[i] += row->measures[i];
    client->members |= 1U << member;
}

/* The first to expire comes first. */
static int by_expiry(const void *left, const void *right) {
    const struct node_client_certificate *a = left, *b = right;
    uint64_t a_s = a->certificate.expires_at_s, b_s = b->certificate.expires_at_s;
    int order =
        a_s != b_s ? (a_s > b_s) - (a_s < b_s) : strcmp(a->certificate.user, b->certificate.user);
    order = order != 0 ? order : strcmp(a->address, b->address);
    return order != 0 ? order : strcmp(a->certificate.issuer, b->certificate.issuer);
}

static void add_certificate(struct survey *s, const struct node_client_certificate *added) {
    struct node_client_certificate *known = s->certificates;
    while (known < s->certificates + s->certificate_count && by_expiry(known, added) != 0)
        known++;
    if (known == s->certificates + s->certificate_count)
        s->certificates[s->certificate_count++] = *added;
    else
        known->connections += added->connections;
}

static void take_clients(void *context, size_t member) {
    struct survey *s = context;
    for (size_t i = 0; i < s->response.count; i++)
        add_row(s, &s->response.rows[i], member);
    for (size_t i = 0; i < s->response.certificate_count; i++)
        add_certificate(s, &s->response.certificates[i]);
}

/* ---- Order ----------------------------------------------------------------------------------- */

static int by_share(const void *left, const void *right) {
    const struct client *a = left;
    const struct client *b = right;
    int order = (a->share < b->share) - (a->share > b->share);
    return order != 0 ? order : by_name(&a->sum, &b->sum);
}

/* Sorts by share of the load. Each total has a floor, so a few watches cannot outrank a flood. */
static void sort(struct survey *s) {
    uint64_t totals[NODE_MEASURES] = {
        [NODE_CALLS] = 1000,       [NODE_MESSAGES] = 10000, [NODE_BYTES] = 10 * MIB,
        [NODE_WAIT_US] = 10000000, [NODE_STREAMS] = 1000,   [NODE_WATCHES] = 1000};
    for (size_t measure = 0; measure < NODE_MEASURES; measure++) {
        for (size_t i = 0; i < s->count; i++)
            totals[measure] += s->clients[i].sum.measures[measure];
        for (size_t i = 0; i < s->count; i++)
            s->clients[i].share +=
                (double)s->clients[i].sum.measures[measure] / (double)totals[measure];
    }
    qsort(s->clients, s->count, sizeof *s->clients, by_share);
    qsort(s->certificates, s->certificate_count, sizeof *s->certificates, by_expiry);
}

/* ---- Output ---------------------------------------------------------------------------------- */

static void print_json_client(struct json *json, const struct survey *s,
                              const struct client *client) {
    static const char *const names[NODE_MEASURES] = {
        [NODE_CALLS] = "calls",     [NODE_MESSAGES] = "messages", [NODE_BYTES] = "bytes",
        [NODE_WAIT_US] = "wait_us", [NODE_STREAMS] = "streams",   [NODE_WATCHES] = "watches"};
    json_open(json, NULL, '{');
    json_bytes(json, "user", user_of(&client->sum));
    json_text(json, "address", client->sum.address);
    for (size_t i = 0; i < NODE_MEASURES; i++)
        json_u64(json, names[i], client->sum.measures[i]);
    json_open(json, "members", '[');
    for (size_t i = 0; i < s->asking.members.count; i++)
        if (client->members >> i & 1)
            json_text(json, NULL, s->asking.members.members[i].name);
    json_close(json, ']');
    json_close(json, '}');
}

static const char *print_expiry(char text[static DATE_TEXT_BYTES], uint64_t at_s) {
    return at_s < PKI_NEVER ? date_print(text, 1000 * at_s) : "never";
}

static void print_json_certificates(struct json *json, const struct survey *s) {
    char expiry[DATE_TEXT_BYTES];
    json_open(json, "certificates", '[');
    for (size_t i = 0; i < s->certificate_count; i++) {
        const struct node_certificate *certificate = &s->certificates[i].certificate;
        json_open(json, NULL, '{');
        json_bytes(json, "user", bytes_of_text(certificate->user));
        json_text(json, "address", s->certificates[i].address);
        json_bytes(json, "issuer", bytes_of_text(certificate->issuer));
        json_text(json, "serial", certificate->serial);
        json_text(json, "expires_at", print_expiry(expiry, certificate->expires_at_s));
        json_u64(json, "connections", s->certificates[i].connections);
        json_close(json, '}');
    }
    json_close(json, ']');
}

static void print_json(const struct survey *s) {
    struct json json = cli_json_begin();
    json_u64(&json, "window_ms", NODE_LOAD_WINDOW_MS);
    json_open(&json, "clients", '[');
    for (size_t i = 0; i < s->count; i++)
        print_json_client(&json, s, &s->clients[i]);
    json_close(&json, ']');
    print_json_certificates(&json, s);
    cli_member_survey_print_missing(&s->asking, &json);
    cli_json_end(&json);
}

static void print_row(const struct survey *s, const struct client *client, int user_width,
                      int address_width) {
    const struct node_client_row *sum = &client->sum;
    const uint64_t *measures = sum->measures;
    char size[TEXT_SIZE_BYTES];
    char wait[TEXT_DURATION_BYTES];
    struct bytes user = sum->user_len > 0 ? user_of(sum) : bytes_of_text("-");
    cli_print_escaped(stdout, user);
    printf("%*s  %-*s %9" PRIu64 " %9" PRIu64 " %8s %8" PRIu64 " %8s ",
           user_width - (int)least(user.len, (size_t)user_width), "", address_width,
           sum->address[0] != '\0' ? sum->address : "(others)", measures[NODE_CALLS],
           measures[NODE_MESSAGES], text_print_size(size, measures[NODE_BYTES]),
           measures[NODE_WATCHES], text_print_latency(wait, measures[NODE_WAIT_US]));
    const char *separator = " ";
    for (size_t i = 0; i < s->asking.members.count; i++) {
        if ((client->members >> i & 1) == 0)
            continue;
        printf("%s%s", separator, s->asking.members.members[i].name);
        separator = ",";
    }
    putchar('\n');
}

static void print_text(const struct survey *s) {
    size_t user_width = strlen("USER");
    size_t address_width = strlen("(others)");
    for (size_t i = 0; i < s->count; i++) {
        const struct node_client_row *sum = &s->clients[i].sum;
        if (sum->user_len > user_width)
            user_width = least(sum->user_len, USER_WIDTH_MAX);
        if (strlen(sum->address) > address_width)
            address_width = strlen(sum->address);
    }
    printf("Totals of the last %d minutes, and the watches that are open now:\n",
           NODE_LOAD_WINDOW_MS / 60000);
    printf("%-*s  %-*s %9s %9s %8s %8s %8s  MEMBERS\n", (int)user_width, "USER", (int)address_width,
           "ADDRESS", "CALLS", "MESSAGES", "BYTES", "WATCHES", "WAITED");
    for (size_t i = 0; i < s->count; i++)
        print_row(s, &s->clients[i], (int)user_width, (int)address_width);
}

static void print_certificates(const struct survey *s) {
    static const char format[] = "%-20s  %-15s  %11s  ";
    char expiry[DATE_TEXT_BYTES], connections[24];
    printf("\nCertificates that are in use, or were in the last %d minutes:\n",
           NODE_LOAD_WINDOW_MS / 60000);
    printf(format, "EXPIRES", "ADDRESS", "CONNECTIONS");
    printf("%-24s  USER\n", "ISSUER");
    for (size_t i = 0; i < s->certificate_count; i++) {
        const struct node_certificate *certificate = &s->certificates[i].certificate;
        snprintf(connections, sizeof connections, "%" PRIu64, s->certificates[i].connections);
        printf(format, print_expiry(expiry, certificate->expires_at_s), s->certificates[i].address,
               connections);
        cli_print_escaped(stdout, bytes_of_text(certificate->issuer));
        printf("%*s  ", 24 - (int)least(strlen(certificate->issuer), 24), "");
        cli_print_escaped(stdout, bytes_of_text(certificate->user));
        putchar('\n');
    }
}

static enum cli_exit show(void *context, struct cli_caller *caller) {
    struct survey *s = context;
    enum cli_exit end = cli_caller_members(caller, "clients", &s->asking.members);
    if (end != CLI_EXIT_OK)
        return end;
    s->clients = calloc(s->asking.members.count * NODE_CLIENT_ROWS_MAX + 1, sizeof *s->clients);
    s->certificates =
        calloc(s->asking.members.count * NODE_CLIENT_ROWS_MAX + 1, sizeof *s->certificates);
    CHECK(s->clients != NULL && s->certificates != NULL);
    if (!cli_member_survey_run(&s->asking, caller))
        return CLI_EXIT_ERROR;
    sort(s);
    (s->asking.flags.is_json ? print_json : print_text)(s);
    if (!s->asking.flags.is_json && s->certificate_count > 0)
        print_certificates(s);
    return cli_member_survey_warn(&s->asking, "clients") ? CLI_EXIT_OK : CLI_EXIT_UNAVAILABLE;
}

enum cli_exit cli_run_clients(const struct cli_invocation *invocation) {
    struct survey *s = calloc(1, sizeof *s);
    CHECK(s != NULL);
    s->asking = (struct cli_member_survey){.command = "clients",
                                           .flags = *invocation->flags,
                                           .context = s,
                                           .attempt = attempt_clients,
                                           .responder = &s->response.member,
                                           .take = take_clients};
    if ((s->asking.flags.given & CLI_FLAG_BIT(CLI_FLAG_TIMEOUT)) == 0)
        s->asking.flags.timeout_ms = ASK_MS;
    enum cli_exit end = cli_caller_run(invocation->flags, show, s);
    free(s->clients);
    free(s->certificates);
    free(s);
    return end;
}
