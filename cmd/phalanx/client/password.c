#include "phalanx/client/password.h"

#include "os/text_file.h"
#include "phalanx/line/ignored_signal.h"
#include "phalanx/output/output.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

/* One line, without its end. It fails at the first control character, and reads no further. */
static bool read_line(FILE *from, char *ret_line, size_t size) {
    size_t len = 0;
    int next = getc(from);
    for (; next >= ' ' && len + 1 < size; next = getc(from))
        ret_line[len++] = (char)next;
    ret_line[len] = '\0';
    return len > 0 && (next == '\n' || next == '\r' || feof(from));
}

/* ---- The terminal ---------------------------------------------------------------------------- */

/* A prompt that one of these signals ends must not leave the terminal without its echo. */
static const int ending_signals[] = {SIGINT, SIGTERM, SIGHUP, SIGQUIT};
#define ENDING_SIGNAL_COUNT (sizeof ending_signals / sizeof ending_signals[0])

/* What the prompt has changed. */
static struct {
    int fd;
    struct termios modes;
    struct sigaction actions[ENDING_SIGNAL_COUNT];
} saved;

static void restore_terminal(void) {
    (void)tcsetattr(saved.fd, TCSAFLUSH, &saved.modes); /* the terminal may be gone */
    for (size_t i = 0; i < ENDING_SIGNAL_COUNT; i++)
        (void)sigaction(ending_signals[i], &saved.actions[i], NULL);
}

static void end_by_signal(int number) {
    restore_terminal();
    (void)raise(number);
}

/* Turns the echo off. Ctrl-C and Ctrl-\ then end the line at once, as control characters. */
static bool hide_input(int fd) {
    const struct sigaction action = {.sa_handler = end_by_signal};
    saved.fd = fd;
    if (tcgetattr(fd, &saved.modes) != 0)
        return false;
    for (size_t i = 0; i < ENDING_SIGNAL_COUNT; i++)
        CHECK(sigaction(ending_signals[i], NULL, &saved.actions[i]) == 0);
    for (size_t i = 0; i < ENDING_SIGNAL_COUNT; i++)
        if (!cli_signal_is_ignored(ending_signals[i]))
            CHECK(sigaction(ending_signals[i], &action, NULL) == 0);
    struct termios hidden = saved.modes;
    hidden.c_lflag &= ~(tcflag_t)(ECHO | ISIG);
    hidden.c_cc[VEOL] = hidden.c_cc[VINTR];
    hidden.c_cc[VEOL2] = hidden.c_cc[VQUIT];
    (void)tcsetattr(fd, TCSAFLUSH, &hidden);
    return true;
}

/* The prompt is printed last, because hiding the input discards what was typed before. */
static bool read_hidden(FILE *terminal, const char *what, const char *owner, char *ret_line,
                        size_t size) {
    if (!hide_input(fileno(terminal)))
        return false;
    fprintf(stderr, "%s of %s: ", what, owner);
    bool is_read = read_line(terminal, ret_line, size);
    restore_terminal();
    fputc('\n', stderr);
    return is_read;
}

/* ---- Passwords ------------------------------------------------------------------------------- */

static bool ask(const char *what, const char *user,
                char ret_password[static CLI_PASSWORD_BYTES_MAX]) {
    FILE *terminal = fopen("/dev/tty", "r");
    if (terminal == NULL) {
        cli_error("cannot prompt for the password of %s: there is no terminal", user);
        return false;
    }
    bool is_read = read_hidden(terminal, what, user, ret_password, CLI_PASSWORD_BYTES_MAX);
    fclose(terminal);
    if (!is_read)
        cli_error("no password");
    return is_read;
}

bool cli_password_ask(const char *user, char ret_password[static CLI_PASSWORD_BYTES_MAX]) {
    return ask("Password", user, ret_password);
}

static bool read_stdin(char ret_password[static CLI_PASSWORD_BYTES_MAX]) {
    FILE *in = text_file_open(STDIN_FILENO);
    bool is_read = read_line(in, ret_password, CLI_PASSWORD_BYTES_MAX);
    (void)fclose(in); /* it was only read */
    if (!is_read)
        cli_error("no password: it is read from the first line of stdin");
    return is_read;
}

bool cli_password_read(const char *user, char ret_password[static CLI_PASSWORD_BYTES_MAX]) {
    return isatty(STDIN_FILENO) ? cli_password_ask(user, ret_password) : read_stdin(ret_password);
}

bool cli_password_read_new(const char *user, char ret_password[static CLI_PASSWORD_BYTES_MAX]) {
    char again[CLI_PASSWORD_BYTES_MAX];
    if (!isatty(STDIN_FILENO))
        return read_stdin(ret_password);
    if (!ask("New password", user, ret_password) || !ask("Repeat the new password", user, again))
        return false;
    bool is_same = strcmp(ret_password, again) == 0;
    if (!is_same)
        cli_error("the passwords do not match");
    return is_same;
}

bool cli_password_read_value(const char *key, char ret_value[static CLI_TYPED_VALUE_BYTES_MAX]) {
    char again[CLI_TYPED_VALUE_BYTES_MAX];
    bool is_read = read_hidden(stdin, "Value", key, ret_value, sizeof again) &&
                   read_hidden(stdin, "Repeat the value", key, again, sizeof again) &&
                   strcmp(ret_value, again) == 0;
    explicit_bzero(again, sizeof again);
    if (!is_read)
        cli_error("put: nothing was written: type the same line twice, of at most %zu bytes. For "
                  "other values, use `phalanx edit KEY` or `phalanx put KEY - <FILE`",
                  sizeof again - 1);
    return is_read;
}
