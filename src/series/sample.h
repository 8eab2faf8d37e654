/* Samples as bytes, and several of them as one. */
#ifndef PHALANX_SERIES_SAMPLE_H
#define PHALANX_SERIES_SAMPLE_H

#include "base/wire.h"
#include "series/series.h"

/* A number is a varint, after a bit that says that it has changed. */
#define SAMPLE_NUMBERS_BYTES_MAX(count) (((count) + 1) * WIRE_VARINT_BYTES_MAX)
#define SAMPLE_BYTES_MAX \
    (2 * WIRE_VARINT_BYTES_MAX + SAMPLE_NUMBERS_BYTES_MAX(SERIES_FIGURES_MAX) + \
     SERIES_MEMBERS_MAX * (8 + NAME_BYTES_MAX + SHORT_NAME_BYTES_MAX + \
                           SAMPLE_NUMBERS_BYTES_MAX(SERIES_FIGURES_MAX) + \
                           SAMPLE_NUMBERS_BYTES_MAX(SERIES_MEMBERS_MAX)))

/* Encode what differs from the sample before it. With other members than that, or where `before`
 * has none, the sample stands for itself. SAMPLE_BYTES_MAX is always enough. */
size_t sample_encode(const struct series_sample *sample, const struct series_sample *before,
                     uint8_t *data, size_t capacity);

/* Turn the sample before it into the encoded one. False: it is none, and `sample` is spoilt. */
bool sample_decode(struct bytes bytes, struct series_sample *sample);

/* Let `sample` stand for `next` too, which is newer. If that has other members, it stands for that
 * alone. */
void sample_fold(struct series_sample *sample, const struct series_sample *next);

#endif
