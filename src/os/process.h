/* What this process uses of its machine, and how it restarts itself. */
#ifndef PHALANX_PROCESS_H
#define PHALANX_PROCESS_H

#include <stdbool.h>
#include <stdint.h>

struct process_use {
    uint64_t memory_bytes;  /* resident */
    uint64_t virtual_bytes; /* mapped */
    uint64_t cpu_ms;        /* as process_cpu_ms() */
    uint64_t polling_cpu_ms;
    uint64_t open_files; /* and other descriptors */
    uint64_t open_files_max;
    uint64_t start_unix_ms; /* when the process started */
};

/* Resident memory only; takes microseconds. 0: it cannot be read. */
uint64_t process_memory_bytes(void);

/* CPU time since the start, on all cores, as `top` counts it. */
uint64_t process_cpu_ms(void);

/* Likewise, without the time of polling (busy_poll.h). */
uint64_t process_work_cpu_ms(void);

/* Read all of it. Counting the open files takes longer the more there are. What cannot be read is
 * 0. */
void process_read(struct process_use *ret_use);

/* Raise the limit of open files up to `count`, as far as the system allows. Never lowers it.
 * Returns the limit that is now in force. */
uint64_t process_raise_files(uint64_t count);

/* No core dump gets this process's memory, with its keys and passwords. Children inherit that. */
void process_forbid_core_dumps(void);

/* Remember the program's arguments for process_start_again(). Copies them. */
void process_remember(char **arguments);

/* Whether process_start_again() began this process. */
bool process_is_started_again(void);

/* Replace this process by a new start of the remembered program, with the same process id. Like a
 * kill, it finishes nothing and notifies nobody. A signal handler may call it. If it fails, the
 * process exits with status 1. */
_Noreturn void process_start_again(void);

/* The process was asked to stop. From now on process_start_again() exits with status 0 instead. */
void process_stay_ended(void);

#endif
