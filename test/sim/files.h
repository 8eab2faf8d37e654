/* The disk under a node's files. The real stores write real files, in memory; this stands between
 * them and the kernel (it defines pwrite(), fdatasync() and so on for the whole program) and knows
 * what was synced. So a process can be killed at any of its writes, and a loss of power takes what
 * was not synced: all of it, or any sectors of it.
 *
 * A sync that fails leaves in the page cache, clean, what the disk never got, as Linux does: no
 * later sync brings it there, only another write. Lengths and allocated blocks are durable at once.
 * Names are durable once their folder is synced (names.h). */
#ifndef PHALANX_SIM_FILES_H
#define PHALANX_SIM_FILES_H

#include "sim/names.h"
#include "sim/random.h"

#include <bsd/sys/queue.h>
#include <stdbool.h>
#include <stdint.h>

struct sim_extent; /* bytes that were written and not synced */
TAILQ_HEAD(sim_extents, sim_extent);

struct sim_files {
    struct sim_extents unsynced; /* oldest first */
    struct sim_names names;      /* those that are durable */
    struct sim_random random;    /* the kernel's: getrandom() */
    uint64_t calls;              /* writes, syncs and unlinks, ever */
    uint64_t calls_until_kill;   /* the process is killed at that one: none has any effect */
    bool is_full;                /* no further blocks */
    bool is_failing;             /* the next sync fails */
};

void sim_files_open(struct sim_files *files, const char *root, uint64_t seed);
void sim_files_close(struct sim_files *files);

/* Whose calls the process makes from now on; NULL: its own, which go to the kernel. */
void sim_files_use(struct sim_files *files);

/* The process is killed so many `calls` from now; 0: at the next one. It lives again. */
void sim_files_kill(struct sim_files *files, uint64_t calls);
void sim_files_revive(struct sim_files *files);

/* The power goes: for a process that was killed, with none of its files open. */
enum sim_power_loss {
    SIM_LOSES_ALL,  /* that was not synced */
    SIM_LOSES_SOME, /* any sectors and names */
};
void sim_files_lose_power(struct sim_files *files, enum sim_power_loss loss);

/* Whether the disk has what the files show. Of LMDB's files, what was written without a sync
 * counts; pages whose sync failed it writes again before it refers to them. */
bool sim_files_are_durable(const struct sim_files *files);

#endif
