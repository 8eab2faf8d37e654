/* Writes a file of bbolt as a stream, from the first byte to the last. The file begins with the
 * place of its root, which is known only at the end. So everything is put twice: the first writer
 * has no plan, writes nothing and makes the plan for the second one.
 *
 * Pages are filled one after the other and branches above them as they come, so a writer needs
 * memory for one page of each level, whatever the file's size. */
#ifndef PHALANX_BOLT_WRITER_H
#define PHALANX_BOLT_WRITER_H

#include "base/bytes.h"
#include "base/check.h"
#include "base/status.h"

#include <stdint.h>

struct bolt_plan {
    uint64_t root; /* page of the outermost bucket */
    uint64_t page_count;
};

/* Takes the next bytes of the file, borrowed. A status that is not STATUS_OK ends the writer. */
typedef enum status bolt_sink(void *context, struct bytes bytes);

struct bolt_writer;

/* `plan` NULL: make one, and do not call `sink`. STATUS_NO_MEMORY, or what the sink returned,
 * here and below. */
enum status bolt_writer_new(const struct bolt_plan *plan, bolt_sink *sink, void *context,
                            struct bolt_writer **ret_writer);
void bolt_writer_free(struct bolt_writer *writer);

/* Begin a bucket, and end the one before it. `name` is borrowed until the end; 16 buckets at
 * most, in any order. */
enum status bolt_writer_bucket(struct bolt_writer *writer, const char *name);

/* Put a key that is greater than all others of the bucket. */
enum status bolt_writer_put(struct bolt_writer *writer, struct bytes key, struct bytes value);

/* The last bytes. STATUS_CORRUPT: not the same was put as for the plan. */
enum status bolt_writer_finish(struct bolt_writer *writer, struct bolt_plan *ret_plan);

#endif
