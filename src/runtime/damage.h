/* Damage that a running node finds in its data. The process starts again, as after a kill, and that
 * start checks the data: a damaged state is replaced; a damaged log is refused or given up
 * (src/lifecycle/open.c). */
#ifndef PHALANX_RUNTIME_DAMAGE_H
#define PHALANX_RUNTIME_DAMAGE_H

/* Call before any thread is started. Faults inside the stores, and LMDB's assertions on a corrupt
 * file, then restart this process; any other ends it. Both log a line first. */
void damage_watch(void);

/* Restart this process. Log the reason first. Waits a second, so that damage found again at once
 * does not keep the processor busy. May be called in a signal handler. */
_Noreturn void damage_start_again(void);

#endif
