/* Tells ThreadSanitizer that memory passes from one thread to another through gRPC, whose own
 * synchronization it cannot see. In other builds these do nothing. */
#ifndef PHALANX_RPC_TRANSPORT_HAND_OVER_H
#define PHALANX_RPC_TRANSPORT_HAND_OVER_H

#ifdef PHALANX_TSAN
#include <sanitizer/tsan_interface.h>
#endif

/* Call it before gRPC gets `object` as a tag, or as the context of a slice. */
static inline void rpc__hand_over(void *object) {
#ifdef PHALANX_TSAN
    __tsan_release(object);
#endif
    (void)object;
}

/* Call it when gRPC has given `object` back. */
static inline void rpc__take_over(void *object) {
#ifdef PHALANX_TSAN
    __tsan_acquire(object);
#endif
    (void)object;
}

#endif
