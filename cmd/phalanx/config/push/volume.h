/* The directory in which Kubernetes has mounted a Secret, a ConfigMap or a projected volume:
 *
 *     ..2027_01_04_10_00_00.123/password    one version of the files
 *     ..data -> ..2027_01_04_10_00_00.123   an update replaces this link
 *     password -> ..data/password           one link for each file or folder at the top
 *
 * Kubernetes gives no file of the user's a name that begins with two dots. */
#ifndef PHALANX_CLI_PUSH_VOLUME_H
#define PHALANX_CLI_PUSH_VOLUME_H

#include <limits.h>

struct push_volume {
    bool is_volume;             /* or a copy of one, even if that has followed the links */
    char version[NAME_MAX + 1]; /* the target of `..data`; empty if that is no link */
};

/* Looks at the directory `path`, which is relative to the directory `fd`. */
struct push_volume push_volume_find(int fd, const char *path);

/* Whether a volume's entry of this name is its own, and none of the user's files. */
bool push_volume_reserves(const char *name);

#endif
