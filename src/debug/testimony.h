/* What one member contributes to /debug/cluster, and its encoding between members. */
#ifndef PHALANX_DEBUG_TESTIMONY_H
#define PHALANX_DEBUG_TESTIMONY_H

#include "base/wire.h"
#include "incidents/incidents.h"

/* Of more, the newest are sent. A restart takes three changes. */
#define TESTIMONY_CHANGES_MAX ((size_t)1024)
#define TESTIMONY_FACTS_MAX ((size_t)256)

#define TESTIMONY_METHOD_BYTES_MAX ((size_t)96)

struct testimony {
    size_t change_count;
    struct incidents_change changes[TESTIMONY_CHANGES_MAX];
    size_t fact_count;
    struct incidents_fact facts[TESTIMONY_FACTS_MAX];
    bool is_cut; /* older facts or changes of the requested time are omitted */
    struct incidents_contacts contacts;
    struct node_load load;
    bool has_pages; /* false: the member's debug port does not show `load`, so no other may */
    /* After decoding, the names of methods in `load` point here. */
    char methods[NODE_METHODS_MAX + NODE_FAILURES_MAX][TESTIMONY_METHOD_BYTES_MAX];
};

/* No field takes more bytes when it is encoded. */
#define TESTIMONY_BYTES_MAX sizeof(struct testimony)

/* Add to the lists, the oldest first. If one is full, its older half gives way. A change replaces
 * those that were recorded at later times, before the clock was set back. */
void testimony_add_change(struct testimony *testimony, struct incidents_change change);
void testimony_add_fact(struct testimony *testimony, const struct incidents_fact *fact);

/* A change as the history file and other members get it. */
void testimony_put_change(struct wire_writer *w, struct incidents_change change);
struct incidents_change testimony_get_change(struct wire_reader *r);

/* Version 3.1 stores and sends no contacts: at the end of its bytes, the list is empty. */
void testimony_put_contacts(struct wire_writer *w, const struct incidents_contacts *contacts);
void testimony_get_contacts(struct wire_reader *r, int64_t ahead_ms,
                            struct incidents_contacts *ret_contacts);

/* A fact as other members get it. `ahead_ms` is as for testimony_get(). */
void testimony_put_fact(struct wire_writer *w, const struct incidents_fact *fact);
void testimony_get_fact(struct wire_reader *r, int64_t ahead_ms, struct incidents_fact *fact);

/* Omits the key prefixes that the load hides. A later version only appends. */
void testimony_put(struct wire_writer *w, const struct testimony *testimony);

/* Reads into a zeroed testimony, and converts its times from a clock that is `ahead_ms` ahead of
 * this node's. Sets `r->has_failed` if the bytes are invalid. */
void testimony_get(struct wire_reader *r, int64_t ahead_ms, struct testimony *testimony);

/* Reads a note that debug__print_past_finding() has written. False: it is invalid. */
bool testimony_parse_fact(struct bytes json, struct incidents_fact *ret_fact);

#endif
