#include "phalanx/shared/process/capture.h"

#include "base/bounds.h"
#include "phalanx/shared/process/job.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <unistd.h>

static void append(struct cli_tail *tail, const char *data, size_t len) {
    char text[2 * CLI_TAIL_BYTES_MAX + 1];
    char *end = stpcpy(text, tail->text);
    for (size_t i = len - least(len, CLI_TAIL_BYTES_MAX); i < len; i++)
        if (data[i] != '\0')
            *end++ = data[i];
    *end = '\0';
    const char *start = end;
    for (size_t lines = 1; start > text && end - start < CLI_TAIL_BYTES_MAX; start--)
        if (start[-1] == '\n' && start != end && ++lines > CLI_TAIL_LINES_MAX)
            break;
    memcpy(tail->text, start, (size_t)(end - start) + 1);
}

void cli_tail_add_line(struct cli_tail *tail, const char *text) {
    size_t len = strlen(tail->text);
    if (len > 0 && tail->text[len - 1] != '\n')
        append(tail, "\n", 1);
    append(tail, text, strlen(text));
}

bool cli_capture_open(struct cli_capture *capture, struct cli_tail *tail) {
    *capture = (struct cli_capture){.tail = tail};
    if (tail == NULL)
        return true;
    tail->text[0] = '\0';
    for (int ends[2]; capture->count < 2 && pipe2(ends, O_CLOEXEC) == 0; capture->count++) {
        capture->read_ends[capture->count] = (struct pollfd){.fd = ends[0], .events = POLLIN};
        capture->write_ends[capture->count] = ends[1];
    }
    return capture->count == 2;
}

/* Reads only what is in the pipe now, so that a command that never stops writing can time out. */
static void relay(struct cli_capture *capture, size_t index) {
    char block[16 * KIB];
    FILE *out = index == 0 ? stdout : stderr;
    int fd = capture->read_ends[index].fd, left = 0;
    (void)ioctl(fd, FIONREAD, &left);
    for (ssize_t len; left > 0 && (len = read(fd, block, sizeof block)) > 0; left -= (int)len) {
        append(capture->tail, block, (size_t)len);
        (void)fwrite(block, 1, (size_t)len, out); /* a broken log does not fail the command */
        (void)fflush(out);
    }
}

void cli_capture_relay(struct cli_capture *capture, int wait_ms) {
    (void)poll(capture->read_ends, capture->count, wait_ms);
    for (size_t i = 0; i < capture->count; i++)
        relay(capture, i);
}

/* A daemon that has inherited the pipe would die of SIGPIPE without a reader. This reader lives as
 * long as the daemon, also beyond the CLI. */
static void leave_reader(int from, int to) {
    char **environment = cli_environment_new((char *const[]){NULL}, 0);
    struct cli_job *job = cli_job_start(&(struct cli_job_options){
        .words = (const char *const[]){"/bin/sh", "-c", "trap '' HUP; exec 3<&0; cat <&3 &", NULL},
        .environment = environment,
        .kill_at_ms = UINT64_MAX,
        .is_hook = true,
        .streams = {from, to, to},
    });
    if (job != NULL)
        (void)cli_job_finish(job);
    free(environment);
}

void cli_capture_close(struct cli_capture *capture) {
    for (size_t i = 0; i < capture->count; i++)
        (void)close(capture->write_ends[i]);
    cli_capture_relay(capture, 0);
    for (size_t i = 0; i < capture->count; i++) {
        if (!(capture->read_ends[i].revents & POLLHUP))
            leave_reader(capture->read_ends[i].fd, i == 0 ? STDOUT_FILENO : STDERR_FILENO);
        (void)close(capture->read_ends[i].fd);
    }
}
