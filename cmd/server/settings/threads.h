/* GRPC_THREADS=auto. */
#ifndef PHALANX_SETTINGS_THREADS_H
#define PHALANX_SETTINGS_THREADS_H

#include <stdint.h>

/* The number of gRPC threads for a process with these resources. `cores` is 0 if unknown. */
uint64_t settings__auto_threads(uint64_t cores, uint64_t memory_bytes);

#endif
