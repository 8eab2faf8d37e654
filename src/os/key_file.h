/* Files that hold secret keys, one per line. */
#ifndef PHALANX_KEY_FILE_H
#define PHALANX_KEY_FILE_H

#include "base/check.h"

#include <stdbool.h>
#include <stddef.h>

/* The lines of the file with commas between them, without blanks, quotes, empty lines and comments.
 * False: it cannot be read or is too long, and errno says which. */
MUST_USE bool key_file_read(const char *path, char *ret_keys, size_t capacity);

/* Whether every user can read the file. The warning is the setting's name and KEY_FILE_EXPOSED. */
bool key_file_is_exposed(const char *path);
#define KEY_FILE_EXPOSED "names a file that every user can read: restrict it with chmod 600"

#endif
