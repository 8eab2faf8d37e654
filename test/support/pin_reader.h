/* Reads from a pin as the server's reader threads do, but collects the items. */
#ifndef PHALANX_TEST_PIN_READER_H
#define PHALANX_TEST_PIN_READER_H

#include "base/arena.h"
#include "kv/pin.h"

/* The response borrows from the pin and from `memory`. Aborts unless the items have exactly the
 * size that was announced. */
struct kv_response pin_read_all(struct kv_pin *pin, struct arena *memory);

#endif
