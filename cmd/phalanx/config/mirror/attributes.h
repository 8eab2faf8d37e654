/* The owner, mode, ACLs and other attributes of files and directories that come and go. If they
 * differ from those of a new one, an empty copy in the state directory keeps them until the name
 * returns. `parent` is the open directory that holds `name`. After a failure, errno says why. */
#ifndef PHALANX_CLI_MIRROR_ATTRIBUTES_H
#define PHALANX_CLI_MIRROR_ATTRIBUTES_H

#include <stdbool.h>

/* Call it before the file or directory is deleted. */
bool mirror_attributes_save(int root, int state, const char *name, bool is_directory);

/* Gives a staged file the saved attributes, or else those that it would inherit from `parent`. */
bool mirror_attributes_restore(int state, int parent, const char *name, const char *staged);

/* As mirror_parent_open(), but first creates missing directories, with their saved attributes. */
int mirror_parent_create(int root, int state, const char *name);

/* As mirror_remove() for an empty directory, but first saves the attributes. */
bool mirror_directory_remove(int root, int state, const char *name, bool syncs);

#endif
