/* Reads many keys in order, all as they were at one revision, in pages of about 1 MiB. */
#ifndef PHALANX_CLI_PAGER_H
#define PHALANX_CLI_PAGER_H

#include "phalanx/client/caller.h"

/* The bounds of the first page, for Phalanx and for etcd. */
constexpr size_t CLI_FIRST_PAGE_BYTES = 128 * KIB;
constexpr int64_t CLI_FIRST_PAGE_ITEMS = 4;

struct cli_pager {
    struct cli_caller *caller;
    const char *command;
    struct kv_request request; /* for the next page */
    struct kv_span next_span;  /* is read after the first one, unless its key is empty */
    size_t page_bytes_max;     /* halved by each page that times out */
    size_t read_count;         /* of items, in all pages */
    uint8_t *start;            /* of the next page, if it is not the first */
    struct kv_response page;   /* the newest */
    size_t taken;              /* items of it that cli_pager_next() has returned */
    bool is_at_end;
};

/* `revision` 0: the newest; then request.range.revision is the one that is read, after the first
 * page. Borrows the span, and the caller: its next answer replaces the page. */
void cli_pager_init(struct cli_pager *pager, struct cli_caller *caller, const char *command,
                    const struct kv_span *span, int64_t revision);
/* The same for a KV_SCAN, which can list folders, but reads each page at the newest revision. Its
 * items are in `page.result` too. */
void cli_pager_init_scan(struct cli_pager *pager, struct cli_caller *caller, const char *command,
                         const struct kv_request *scan);
void cli_pager_close(struct cli_pager *pager);

/* Read the next page; there is one unless the pager is at its end. As cli_caller_etcd(). */
enum cli_exit cli_pager_read(struct cli_pager *pager);

/* In place of the first read: borrows a page that was read at the pager's revision. */
void cli_pager_begin_with(struct cli_pager *pager, const struct kv_result *page,
                          uint64_t cluster_id);

/* A scan leaves out the keys before this one, and never moves back. Empty: all further keys. */
void cli_pager_skip_to(struct cli_pager *pager, struct bytes key);

/* The next item, borrowed until the next call; NULL: there is none. */
enum cli_exit cli_pager_next(struct cli_pager *pager, const struct kv_item **ret_item);

#endif
