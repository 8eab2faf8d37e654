/* Lists, copies and removes the folders of simulated nodes. */
#ifndef PHALANX_SIM_FOLDERS_H
#define PHALANX_SIM_FOLDERS_H

#define SIM_PATH_BYTES 512

typedef void sim_path_visit(void *context, const char *path);

/* Visits each entry of a folder. A file or a missing folder has none. */
void sim_folder_each(const char *folder, sim_path_visit *visit, void *context);

/* These take a file, or a folder with its contents. A copy keeps the holes of sparse files. */
void sim_path_copy(const char *path, const char *copy);
void sim_path_remove(const char *path);

#endif
