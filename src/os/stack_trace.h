/* The calling thread's stack, for the log of a crash. */
#ifndef PHALANX_STACK_TRACE_H
#define PHALANX_STACK_TRACE_H

/* Load the unwinder, which a signal handler must not do. Call it once, at the start. */
void stack_trace_prepare(void);

/* Log one line per frame, innermost first: the module, the offset in it as addr2line takes it, and
 * the module's build ID. It allocates nothing, so a handler of a fatal signal may call it. */
void stack_trace_log(void);

#endif
