/* What a program says about its own build. */
#ifndef PHALANX_ABOUT_H
#define PHALANX_ABOUT_H

/* Prints `program`, its version and its commit, then `separator` and the libraries. The separator
 * differs because scripts parse the server's first line, and every line of the CLI's. */
void about_print_version(const char *program, char separator);

#endif
