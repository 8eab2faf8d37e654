/* A file in the temporary directory that holds values before they are written. On a full store,
 * writing them back compacts the history that they are read from. */
#ifndef PHALANX_CLI_SPOOL_H
#define PHALANX_CLI_SPOOL_H

#include <stdbool.h>
#include <stdio.h>

/* TMPDIR, or else a directory whose files survive a reboot. */
const char *cli_spool_directory(void);

/* Create the one spool of this process, for writing and reading. A signal that ends the process
 * deletes it, until cli_spool_keep(). NULL: a line on stderr says why. */
FILE *cli_spool_create(const char *command);

/* Open the spool that an earlier run has kept under this name. NULL: there is none. */
FILE *cli_spool_open(const char *name);

/* Flush and rewind the spool. False: it is incomplete, and a line on stderr says why. */
bool cli_spool_rewind(FILE *spool, const char *command);

/* Keep the file after exit, renamed to `name` unless that is NULL. False: stderr says why. */
bool cli_spool_keep(FILE *spool, const char *command, const char *name);

const char *cli_spool_path(void);
void cli_spool_close(FILE *spool, bool deletes);

#endif
