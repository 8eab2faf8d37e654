/* Reads a text file as editors save it: UTF-8, or UTF-16 with a byte order mark, with any of the
 * three line endings. */
#ifndef PHALANX_TEXT_FILE_H
#define PHALANX_TEXT_FILE_H

#include <stdio.h>

/* A stream of the text in `fd`, without a byte order mark, in UTF-8, with "\n" for "\r\n" and "\r".
 * Other bytes pass unchanged. Invalid UTF-16 is the read error EILSEQ. Never NULL. Borrows `fd`:
 * fclose() leaves it open. */
FILE *text_file_open(int fd);

#endif
