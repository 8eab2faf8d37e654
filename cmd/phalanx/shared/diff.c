#include "phalanx/shared/diff.h"

#include "phalanx/output/output.h"
#include "phalanx/shared/process/tool.h"

#include <errno.h>

/* Returns the hunks, after two lines that name the inputs. */
static bool run_diff(const char *command, struct bytes before, struct bytes after,
                     struct arena *arena, struct bytes *ret_output) {
    const char *const words[] = {"diff", "-a", "-u", "-", CLI_TOOL_SECOND_INPUT, NULL};
    struct cli_tool tool = {words, before, .second_input = after};
    if (!cli_tool_run(&tool, arena)) {
        cli_error("%s: cannot run `diff`: %s; install diffutils, or get the values with -o json",
                  command, strerror(errno));
        return false;
    }
    if (tool.status != (bytes_equal(before, after) ? 0 : 1)) {
        cli_error("%s: `diff` has failed with status %d: %.*s", command, tool.status,
                  (int)tool.error.len, (const char *)tool.error.data);
        return false;
    }
    *ret_output = tool.output;
    return true;
}

bool cli_diff_is_available(const char *command) {
    struct arena arena = {0};
    struct bytes output;
    bool has_run = run_diff(command, bytes_of_text(""), bytes_of_text("\n"), &arena, &output);
    arena_close(&arena);
    return has_run;
}

static bool ends_line(struct bytes text) {
    return text.len > 0 && text.data[text.len - 1] == '\n';
}

static struct bytes with_newline(struct bytes text, struct arena *arena) {
    if (text.len == 0)
        return text;
    uint8_t *line = arena_take(arena, text.len + 1);
    CHECK(line != NULL);
    memcpy(line, text.data, text.len);
    line[text.len] = '\n';
    return bytes_of(line, text.len + 1);
}

static void print_header(const char *mark, const struct cli_diff_side *side) {
    (void)fputs(mark, stdout);
    cli_print_escaped(stdout, side->exists ? side->key : bytes_of_text("/dev/null"));
    if (side->exists && side->note != NULL) {
        putchar('\t');
        cli_print_escaped(stdout, bytes_of_text(side->note));
    }
    putchar('\n');
}

/* Tabs and backslashes stay, so that the diff of a text file reads as usual. */
static void print_hunks(struct bytes output) {
    for (size_t at = 0, line = 0; at < output.len;) {
        const struct bytes rest = bytes_of(output.data + at, output.len - at);
        size_t len = rest.data[0] == '\n' || rest.data[0] == '\t' ? 1 : cli_printable_length(rest);
        if (line >= 2 && len > 0)
            (void)fwrite(rest.data, 1, len, stdout);
        else if (line >= 2)
            printf("\\x%02x", rest.data[0]);
        line += rest.data[0] == '\n';
        at += len > 0 ? len : 1;
    }
}

bool cli_diff_print(const char *command, const struct cli_diff_side *before,
                    const struct cli_diff_side *after) {
    struct arena arena = {0};
    struct bytes old_text = before->exists ? before->value : bytes_of_text("");
    struct bytes new_text = after->exists ? after->value : bytes_of_text("");
    struct bytes output;
    /* Most values have no final newline. That is worth a remark only if the other has one. */
    if (!ends_line(old_text) && !ends_line(new_text)) {
        old_text = with_newline(old_text, &arena);
        new_text = with_newline(new_text, &arena);
    }
    bool has_run = run_diff(command, old_text, new_text, &arena, &output);
    if (has_run) {
        print_header("--- ", before);
        print_header("+++ ", after);
        print_hunks(output);
    }
    arena_close(&arena);
    return has_run;
}

void cli_diff_json(struct json *json, const struct cli_diff_side *before,
                   const struct cli_diff_side *after) {
    if (before->exists)
        cli_json_bytes(json, "old_value", before->value, CLI_RAW);
    if (after->exists)
        cli_json_bytes(json, "value", after->value, CLI_RAW);
}
