/* What a program says about its own build. */
#ifndef PHALANX_ABOUT_H
#define PHALANX_ABOUT_H

/* Prints the line of --version to standard output: `program`, its version, its commit in
 * parentheses, and the libraries. Scripts split this one line at spaces. */
void about_print_version(const char *program);

#endif
