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

static void print_hunks(struct bytes output) {
    size_t at = 0;
    for (size_t header_count = 0; at < output.len && header_count < 2; at++)
        header_count += output.data[at] == '\n';
    cli_print_text(stdout, bytes_of(output.data + at, output.len - at));
}

static bool is_line_or_empty(struct bytes text) {
    return text.len == 0 || memchr(text.data, '\n', text.len) == text.data + text.len - 1;
}

/* Each side is one line, or empty. */
static void print_line_hunk(struct bytes before, struct bytes after) {
    if (bytes_equal(before, after))
        return;
    printf("@@ -%s +%s @@\n", before.len > 0 ? "1" : "0,0", after.len > 0 ? "1" : "0,0");
    (void)fputs(before.len > 0 ? "-" : "", stdout);
    cli_print_text(stdout, before);
    (void)fputs(after.len > 0 ? "+" : "", stdout);
    cli_print_text(stdout, after);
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
    /* Most settings are one line, and a process for each would take most of the time. */
    bool is_short = is_line_or_empty(old_text) && is_line_or_empty(new_text);
    bool is_compared = is_short || run_diff(command, old_text, new_text, &arena, &output);
    if (is_compared) {
        print_header("--- ", before);
        print_header("+++ ", after);
        if (is_short)
            print_line_hunk(old_text, new_text);
        else
            print_hunks(output);
    }
    arena_close(&arena);
    return is_compared;
}

void cli_diff_json(struct json *json, const struct cli_diff_side *before,
                   const struct cli_diff_side *after) {
    if (before->exists)
        cli_json_bytes(json, "old_value", before->value, CLI_RAW);
    if (after->exists)
        cli_json_bytes(json, "value", after->value, CLI_RAW);
}
