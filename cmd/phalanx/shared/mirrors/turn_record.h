/* The record of a folder's turns, as one line of text. */
#ifndef PHALANX_CLI_TURN_RECORD_H
#define PHALANX_CLI_TURN_RECORD_H

#include "base/bytes.h"
#include "phalanx/shared/mirrors/turn_choice.h"

#define TURN_RECORD_BYTES_MAX (256 + TURN_HOST_NAME_BYTES)

struct bytes turn_record_encode(const struct turn_record *record,
                                char memory[static TURN_RECORD_BYTES_MAX]);

/* Accepts any bytes. What is not a record has the state TURN_NOT_UNDERSTOOD. */
struct turn_record turn_record_decode(struct bytes value);

#endif
