/* Decodes the escapes of a URL. */
#ifndef PHALANX_BASE_PERCENT_H
#define PHALANX_BASE_PERCENT_H

#include <stdbool.h>

/* Replaces each %XX by its byte, in place. Any other percent sign is literal. False: `text` is
 * unchanged, because it has %00, which would cut it short. */
bool percent_decode(char *text);

#endif
