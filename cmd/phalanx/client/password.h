/* Passwords that a user types. */
#ifndef PHALANX_CLI_PASSWORD_H
#define PHALANX_CLI_PASSWORD_H

#include "base/check.h"

#include <stdbool.h>
#include <stddef.h>

#define CLI_PASSWORD_BYTES_MAX ((size_t)256) /* with a zero at the end */

/* Ask for the password of a user, on the terminal even if stdin is something else. False: there is
 * no terminal, or nothing was typed; a line on stderr says so. */
MUST_USE bool cli_password_ask(const char *user, char ret_password[static CLI_PASSWORD_BYTES_MAX]);

/* The same; but if stdin is no terminal, its first line is the password. */
MUST_USE bool cli_password_read(const char *user, char ret_password[static CLI_PASSWORD_BYTES_MAX]);

/* A new one. It is asked for twice, so that nobody is locked out by a slip. */
MUST_USE bool cli_password_read_new(const char *user,
                                    char ret_password[static CLI_PASSWORD_BYTES_MAX]);

/* With a zero at the end. A terminal silently cuts its lines at 4095 characters. */
#define CLI_TYPED_VALUE_BYTES_MAX ((size_t)4095)

/* Asks for a key's value as for a new password, because it may be one. Stdin must be a terminal.
 * A paste of several lines fails, as its second line differs from the first. */
MUST_USE bool cli_password_read_value(const char *key,
                                      char ret_value[static CLI_TYPED_VALUE_BYTES_MAX]);

#endif
