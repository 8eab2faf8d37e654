#include "phalanx/migration/items.h"

#include "os/text_file.h"
#include "phalanx/output/output.h"
#include "phalanx/shared/export_format.h"
#include "phalanx/shared/spool.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#define BLANKS " \t\n"

bool cli_items_next_line(struct cli_items *items) {
    ssize_t len = getline(&items->line, &items->capacity, items->in);
    if (items->error == 0 && (ferror(items->in) || (len < 0 && !feof(items->in))))
        items->error = errno;
    items->len = len > 0 && items->error == 0 ? (size_t)len : 0;
    items->line_number += items->len > 0;
    return items->len > 0;
}

enum cli_exit cli_items_refuse(const struct cli_items *items, const char *problem) {
    cli_error("import: line %" PRIu64 ": %s", items->line_number, problem);
    return CLI_EXIT_ERROR;
}

void cli_items_warn(const struct cli_items *items, const char *doubt) {
    cli_error("import: warning: line %" PRIu64 " %s", items->line_number, doubt);
}

/* ---- Lines --------------------------------------------------------------------------------- */

static bool is_quoted(const char *text) {
    size_t len = strlen(text);
    return len >= 2 && text[0] == '"' && text[len - 1] == '"';
}

/* Warns of what a spreadsheet or editor may have added. It may be data, so it is stored anyway. */
static void warn_of_doubts(struct cli_items *items, const char *key, const char *value) {
    bool is_first = items->batch->sent + items->batch->op_count == 0;
    const struct {
        bool applies;
        const char *text;
    } doubts[] = {
        {strchr(value, '\t') != NULL, "has more than two columns; all but the first are the value"},
        {is_first && strcasecmp(key, "key") == 0 && strcasecmp(value, "value") == 0,
         "looks like a header, and is imported as a key"},
        {key[0] == '#', "looks like a comment but has a tab, and is imported as a key"},
        {is_first && strchr("{[", key[0]) && (strstr(key, "\":") || strstr(value, "\":")),
         "looks like JSON but has a tab, and is imported as a key and a value"},
        {is_quoted(key) || (is_quoted(value) && strstr(value + 1, "\"\"")),
         "has quotes, which are imported as data"},
        {key[0] == ' ' || key[strlen(key) - 1] == ' ',
         "has spaces around the key, which are imported with it"},
        {strstr(key, "\xef\xbb\xbf") == key,
         "begins with a byte order mark, which is imported with the key"},
        {!text_is_utf8(bytes_of_text(key)) || !text_is_utf8(bytes_of_text(value)),
         "is not UTF-8; its bytes are imported unchanged"},
    };
    for (unsigned i = 0; i < sizeof doubts / sizeof doubts[0]; i++) {
        if (!doubts[i].applies || (items->warned & 1U << i))
            continue;
        items->warned |= 1U << i;
        cli_items_warn(items, doubts[i].text);
    }
}

/* Decodes in place, because the result is never longer than the text. */
static bool decode(enum cli_encoding encoding, char *text, struct bytes *ret_bytes) {
    uint8_t *data = (uint8_t *)text;
    ret_bytes->data = data;
    return encoding == CLI_RAW ? cli_unescape(bytes_of_text(text), data, &ret_bytes->len)
                               : cli_decode(encoding, text, data, &ret_bytes->len);
}

/* An empty line, an empty row of a spreadsheet, or a comment. A key may be a space or begin with
 * #. */
static bool has_no_item(const struct cli_items *items) {
    const char *line = items->line;
    size_t blanks = strspn(line, BLANKS);
    if (strchr(line, '\t'))
        return line[0] == '\t' && blanks == items->len;
    return blanks == items->len || line[blanks] == '#';
}

static enum cli_exit take_line(struct cli_items *items) {
    static const char *const encoding_problems[] = {
        [CLI_RAW] = "a backslash must begin \\\\, \\n, \\t or \\xHH",
        [CLI_HEX] = "not valid hexadecimal",
        [CLI_BASE64] = "not valid base64",
    };
    struct kv_op op = {.kind = KV_OP_PUT};
    char *value = items->line;
    if (strlen(value) != items->len)
        return cli_items_refuse(items, "has a zero byte: save the file as UTF-8, or write \\x00");
    if (has_no_item(items))
        return CLI_EXIT_OK;
    if (value[items->len - 1] != '\n')
        cli_items_warn(items,
                       "has no line feed, so its value may be truncated; it is imported as it is");
    value[strcspn(value, "\n")] = '\0';
    char *key = strsep(&value, "\t");
    if (!value)
        return cli_items_refuse(
            items,
            "must be a key, a tab and a value as `phalanx export` writes them, but has no tab");
    if (key[0] == '\0')
        return cli_items_refuse(items, "the key is empty");
    bool is_exported = strstr(key, "\\x") || strstr(value, "\\x"); /* spreadsheets write no \x */
    if (items->encoding == CLI_RAW && !is_exported)
        warn_of_doubts(items, key, value);
    if (!decode(items->encoding, key, &op.put.key) ||
        !decode(items->encoding, value, &op.put.value))
        return cli_items_refuse(items, encoding_problems[items->encoding]);
    return cli_batch_add(items->batch, &op, 1);
}

/* A key may begin with a bracket, but then a tab follows it. */
static bool is_json(const char *line) {
    line += strspn(line, " ");
    return (line[0] == '{' || line[0] == '[') && !strchr(line, '\t');
}

static enum cli_exit read_items(struct cli_items *items) {
    while (cli_items_next_line(items) && has_no_item(items))
        continue;
    if (items->len == 0 && items->error == 0)
        cli_error(
            "import: warning: the input is empty; if it is an export, check that it succeeded");
    if (items->len > 0 && is_json(items->line))
        return cli_items_read_json(items);
    for (; items->len > 0; cli_items_next_line(items)) {
        enum cli_exit end = take_line(items);
        if (end != CLI_EXIT_OK)
            return end;
    }
    return CLI_EXIT_OK;
}

/* ---- The command --------------------------------------------------------------------------- */

struct import {
    const struct cli_flags *flags;
    const char *name; /* name of the input, for messages */
    int fd;
    bool is_unfinished; /* a request failed, and the writes may have forced a compaction */
};

static enum cli_exit import_items(void *context, struct cli_caller *caller) {
    struct import *import = context;
    struct cli_progress progress;
    cli_progress_init(&progress, "import", "keys", false);
    struct cli_items items = {.in = text_file_open(import->fd),
                              .encoding = import->flags->encoding,
                              .batch = cli_batch_new(caller, "import", &progress)};
    enum cli_exit end = read_items(&items);
    enum cli_exit last =
        end == CLI_EXIT_OK || end == CLI_EXIT_ERROR ? cli_batch_send(items.batch) : end;
    cli_progress_close(&progress);
    if (items.error != 0) {
        cli_error("import: cannot read %s after line %" PRIu64 ": %s", import->name,
                  items.line_number, strerror(items.error));
        end = CLI_EXIT_ERROR;
    }
    if (end == CLI_EXIT_OK)
        end = last;
    if (end == CLI_EXIT_OK)
        printf(import->flags->is_json ? "{\"imported\":%" PRIu64 "}\n" : "%" PRIu64 " keys\n",
               items.batch->sent);
    enum rpc_code code = cli_caller_code(caller);
    import->is_unfinished =
        code != RPC_OK && code != RPC_INVALID_ARGUMENT &&
        (items.batch->sent > 0 || code == RPC_RESOURCE_EXHAUSTED || end == CLI_EXIT_UNKNOWN);
    import->is_unfinished |= items.batch->has_changed_cluster;
    cli_batch_free(items.batch);
    free(items.line);
    (void)fclose(items.in); /* it was only read */
    return end;
}

static bool has_text(int fd, off_t at, const char *text) {
    char found[32] = "";
    return pread(fd, found, strlen(text), at) > 0 && strcmp(found, text) == 0;
}

static bool ends_with_line(int fd, const char *line) {
    struct stat info;
    off_t at = fstat(fd, &info) == 0 ? info.st_size - (off_t)strlen(line) : -1;
    return has_text(fd, at, line) && (at == 0 || has_text(fd, at - 1, "\n"));
}

static bool ends_with_failure(int fd) {
    bool has_failed =
        ends_with_line(fd, CLI_EXPORT_FAILURE_LINE) ||
        (has_text(fd, 0, CLI_EXPORT_OPENING_LINE) && !ends_with_line(fd, CLI_EXPORT_CLOSING_LINE));
    if (has_failed)
        cli_error("import: the export has failed or is truncated, so nothing is imported");
    return has_failed;
}

/* Spools the whole pipe before the first write. The input may be an export of history that the
 * writes force a full store to compact, and then the spool is the only copy. */
static enum cli_exit import_pipe(struct import *import, FILE *spool) {
    char piece[64 * KIB];
    ssize_t len;
    while ((len = read(import->fd, piece, sizeof piece)) > 0 &&
           fwrite(piece, (size_t)len, 1, spool) == 1)
        continue;
    if (len < 0)
        cli_error("import: cannot read %s: %s", import->name, strerror(errno));
    import->fd = fileno(spool);
    if (len < 0 || !cli_spool_rewind(spool, "import") || ends_with_failure(import->fd) ||
        !cli_spool_keep(spool, "import", NULL) || lseek(import->fd, 0, SEEK_SET) != 0)
        return CLI_EXIT_ERROR;
    enum cli_exit end = cli_caller_run(import->flags, import_items, import);
    if (import->is_unfinished)
        cli_error("import: not finished: the input is saved; to continue, import %s",
                  cli_spool_path());
    return end;
}

enum cli_exit cli_import_text(const struct cli_invocation *invocation) {
    struct import import = {.flags = invocation->flags, .name = "stdin", .fd = STDIN_FILENO};
    if (invocation->argument_count > 0 && strcmp(invocation->arguments[0], "-") != 0) {
        import.name = invocation->arguments[0];
        import.fd = open(import.name, O_RDONLY | O_CLOEXEC);
    }
    if (import.fd < 0) {
        cli_error("import: %s: %s", import.name, strerror(errno));
        return CLI_EXIT_ERROR;
    }
    const int fd = import.fd;
    enum cli_exit end = CLI_EXIT_ERROR;
    FILE *spool = NULL;
    if (lseek(fd, 0, SEEK_CUR) >= 0 || isatty(fd))
        end =
            ends_with_failure(fd) ? end : cli_caller_run(invocation->flags, import_items, &import);
    else if ((spool = cli_spool_create("import")) != NULL)
        end = import_pipe(&import, spool);
    cli_spool_close(spool, !import.is_unfinished);
    if (fd != STDIN_FILENO)
        close(fd);
    return end;
}

/* Databases and snapshots begin with runs of zeros. */
bool cli_import_is_text(const char *path) {
    static const uint8_t zeros[3];
    struct stat info;
    uint8_t head[64];
    if (strcmp(path, "-") == 0 || (stat(path, &info) == 0 && S_ISFIFO(info.st_mode)))
        return true;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    ssize_t len = read(fd, head, sizeof head);
    close(fd);
    return len >= 0 && !memmem(head, (size_t)len, zeros, sizeof zeros);
}
