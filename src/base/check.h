/* CHECK ends the process when a condition that our own code guarantees does not hold, in every
 * build.
 *
 * What a peer, a disk or a client does wrong is an `enum status`, never a CHECK. */
#ifndef PHALANX_CHECK_H
#define PHALANX_CHECK_H

/* Prints the condition and its place, then aborts. */
_Noreturn void check_failed(const char *condition, const char *file, int line);

#define CHECK(condition) ((condition) ? (void)0 : check_failed(#condition, __FILE__, __LINE__))

/* The caller must use the result. An `enum status` needs no such mark. */
#define MUST_USE __attribute__((warn_unused_result))

#endif
