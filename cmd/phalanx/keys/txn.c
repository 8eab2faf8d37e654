/* txn: a transaction from stdin or the arguments. */
#include "os/text_file.h"
#include "phalanx/client/caller.h"
#include "phalanx/commands.h"
#include "phalanx/keys/txn_parser.h"
#include "phalanx/line/argument.h"
#include "phalanx/line/consent.h"
#include "phalanx/output/output.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

/* The largest request that a server can be set to take, with every byte escaped. */
#define TEXT_BYTES_MAX (40 * MIB)

struct run {
    const struct cli_invocation *invocation;
    struct cli_txn txn;
};

/* ---- Answers ------------------------------------------------------------------------------- */

static void print_json_result(struct json *json, const struct cli_flags *flags,
                              const struct kv_result *result) {
    json_open(json, NULL, '{');
    if (result->kind == KV_OP_DELETE)
        json_i64(json, "deleted", result->count);
    if (result->kind == KV_OP_RANGE || result->item_count > 0) {
        json_open(json, "items", '[');
        for (size_t i = 0; i < result->item_count; i++)
            cli_json_item(json, &result->items[i], flags->encoding, true);
        json_close(json, ']');
    }
    json_close(json, '}');
}

static void print_json(const struct cli_flags *flags, const struct kv_result *txn) {
    struct json json = cli_json_begin();
    json_bool(&json, "succeeded", txn->is_success);
    json_i64(&json, "revision", txn->revision);
    json_open(&json, "responses", '[');
    for (size_t i = 0; i < txn->result_count; i++)
        print_json_result(&json, flags, &txn->results[i]);
    json_close(&json, ']');
    cli_json_end(&json);
}

static void print_text(const struct cli_flags *flags, const struct kv_result *txn) {
    printf("%s, revision %" PRId64 "\n", txn->is_success ? "success" : "failure", txn->revision);
    for (size_t i = 0; i < txn->result_count; i++) {
        const struct kv_result *result = &txn->results[i];
        if (result->kind == KV_OP_DELETE)
            printf("deleted %" PRId64 "\n", result->count);
        for (size_t j = 0; j < result->item_count; j++)
            cli_print_item(stdout, &result->items[j], flags->encoding, true);
    }
}

static enum cli_exit run_txn(void *context, struct cli_caller *caller) {
    const struct run *run = context;
    const struct cli_flags *flags = run->invocation->flags;
    const struct kv_request request = {.operation = KV_TXN};
    struct kv_response response;
    enum cli_exit end = cli_caller_etcd(caller, "txn", &request, &run->txn.txn, false, &response);
    if (end != CLI_EXIT_OK)
        return end;
    if (flags->is_json)
        print_json(flags, &response.result);
    else
        print_text(flags, &response.result);
    return response.result.is_success ? CLI_EXIT_OK : CLI_EXIT_PRECONDITION;
}

/* ---- Arguments ----------------------------------------------------------------------------- */

static void join_arguments(const struct cli_invocation *invocation, struct cli_argument *ret_text) {
    char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);
    CHECK(out != NULL);
    for (size_t i = 0; i < invocation->argument_count; i++)
        fprintf(out, "%s\n", invocation->arguments[i]);
    CHECK(fclose(out) == 0);
    *ret_text = (struct cli_argument){bytes_of(text, size), (uint8_t *)text};
}

static bool read_stdin(struct cli_argument *ret_text) {
    FILE *in = text_file_open(STDIN_FILENO);
    uint8_t *text = malloc(TEXT_BYTES_MAX);
    CHECK(text != NULL);
    size_t len = fread(text, 1, TEXT_BYTES_MAX, in);
    bool is_whole = !ferror(in) && len < TEXT_BYTES_MAX;
    if (is_whole) {
        *ret_text = (struct cli_argument){bytes_of(text, len), text};
    } else {
        cli_error("txn: cannot read stdin: %s", strerror(ferror(in) ? errno : EFBIG));
        free(text);
    }
    (void)fclose(in); /* it was only read */
    return is_whole;
}

/* An empty key with -prefix or -from-key gives this span. */
static bool deletes_all_keys(const struct kv_op *ops, size_t count) {
    for (size_t i = 0; i < count; i++)
        if (ops[i].kind == KV_OP_DELETE && kv_span_is_open(&ops[i].delete.span) &&
            bytes_equal(ops[i].delete.span.key, kv_smallest_key()))
            return true;
    return false;
}

static bool is_allowed(const struct cli_invocation *invocation, const struct kv_txn *txn) {
    return !(deletes_all_keys(txn->success, txn->success_count) ||
             deletes_all_keys(txn->failure, txn->failure_count)) ||
           cli_allows_all_keys(invocation, "delete");
}

enum cli_exit cli_run_txn(const struct cli_invocation *invocation) {
    struct run run = {.invocation = invocation};
    struct cli_argument text = {0};
    char error[192];
    enum cli_exit end = CLI_EXIT_USAGE;
    if (invocation->argument_count > 0)
        join_arguments(invocation, &text);
    else if (!read_stdin(&text))
        return end;
    if (!cli_txn_parse(text.bytes, invocation->flags->encoding, &run.txn, error, sizeof error))
        cli_error("txn: %s", error);
    else if (is_allowed(invocation, &run.txn.txn))
        end = cli_caller_run(invocation->flags, run_txn, &run);
    cli_txn_free(&run.txn);
    cli_argument_free(&text);
    return end;
}
