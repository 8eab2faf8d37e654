#include "phalanx/client/password.h"

#include "os/text_file.h"
#include "phalanx/output/output.h"

#include <stdio.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

#define CTRL_C '\003'

static bool has_no_controls(const char *text) {
    for (; *text != '\0'; text++)
        if ((unsigned char)*text < ' ')
            return false;
    return true;
}

/* One line, without its end. */
static bool read_line(FILE *from, char ret_line[static CLI_PASSWORD_BYTES_MAX]) {
    if (fgets(ret_line, (int)CLI_PASSWORD_BYTES_MAX, from) == NULL)
        return false;
    size_t len = strcspn(ret_line, "\r\n");
    bool is_whole = ret_line[len] != '\0' || feof(from);
    ret_line[len] = '\0';
    return is_whole && len > 0 && has_no_controls(ret_line);
}

/* Without showing it. Keys such as Ctrl-C are read instead of ending the program, which would leave
 * a terminal behind that shows nothing. The question comes last: what was typed before is thrown
 * away. */
static bool read_hidden(FILE *terminal, const char *what, const char *user,
                        char ret_line[static CLI_PASSWORD_BYTES_MAX]) {
    struct termios before;
    if (tcgetattr(fileno(terminal), &before) != 0)
        return false;
    struct termios hidden = before;
    hidden.c_lflag &= ~(tcflag_t)(ECHO | ISIG);
    hidden.c_cc[VEOL] = CTRL_C; /* ends the line at once */
    (void)tcsetattr(fileno(terminal), TCSAFLUSH, &hidden);
    fprintf(stderr, "%s of %s: ", what, user);
    bool is_read = read_line(terminal, ret_line);
    (void)tcsetattr(fileno(terminal), TCSAFLUSH, &before);
    return is_read;
}

static bool ask(const char *what, const char *user,
                char ret_password[static CLI_PASSWORD_BYTES_MAX]) {
    FILE *terminal = fopen("/dev/tty", "r");
    if (terminal == NULL) {
        cli_error("cannot prompt for the password of %s: there is no terminal", user);
        return false;
    }
    bool is_read = read_hidden(terminal, what, user, ret_password);
    fputc('\n', stderr);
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
    bool is_read = read_line(in, ret_password);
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
