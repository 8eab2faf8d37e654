/* The caretaker: a thread that checks files which others may change. It is a thread of its own, as
 * looking at a file may wait for the disk.
 *
 * - The data directory must stay in its place. If it was moved, removed or replaced, the next
 *   start would not find what is written now, so the server stops.
 * - Certificates expire. While one is near its end, the log warns at the start and once a day. It
 *   also reports each reload, and warns while the files are invalid.
 * - The disk fills up.
 * - A CPU limit or the hypervisor may deny the node the CPU. */
#ifndef PHALANX_SERVER_CARETAKER_H
#define PHALANX_SERVER_CARETAKER_H

#include "node/node_report.h"
#include "server/credentials.h"
#include "store/store.h"

struct caretaker;

/* Borrows both until caretaker_free(). */
enum status caretaker_new(const struct credentials *credentials, struct store_directory *directory,
                          struct caretaker **ret_caretaker);
void caretaker_free(struct caretaker *caretaker);

/* Repeat the warnings about certificates now. Any thread; does not wait. */
void caretaker_hurry(struct caretaker *caretaker);

/* Fill in what was found last of the disk and the certificates. Any thread; does not wait. */
void caretaker_read(const struct caretaker *caretaker, struct node_resources *resources);

/* As in node_report. Any thread. */
uint64_t caretaker_certificates_near_end_s(const struct caretaker *caretaker);

/* The CPU shortage as of the last sample. Any thread. */
struct node_cpu caretaker_cpu(struct caretaker *caretaker);

/* Whether TLS files are invalid, or peers would refuse their certificate. Any thread. */
bool caretaker_has_invalid_certificates(const struct caretaker *caretaker);

/* Whether the data directory is not where it was. Any thread. */
bool caretaker_misses_directory(const struct caretaker *caretaker);

#endif
