/* Decides which hosts apply a change next. It is pure: turns.h reads and writes the keys, and
 * test/turns searches the orders of events.
 *
 * Each folder has one record, which says how its newest change has fared:
 *
 *     any state --CLAIM--> TRYING --PASS--> PASSED
 *                            |                |
 *                            +----REJECT------+--> REJECTED
 *
 * The host that writes TRYING goes first, and alone. That record has the host's lease, so a crash
 * deletes it. PASSED divides the hosts into lanes, and one host of each lane goes at a time.
 *
 * Every host holds a leased key of its own during its turn. It looks only at the record and at the
 * keys of its lane, so its work does not depend on the number of hosts. */
#ifndef PHALANX_CLI_TURN_CHOICE_H
#define PHALANX_CLI_TURN_CHOICE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define TURN_HOST_NAME_BYTES 256 /* a longer name is cut in messages */

enum turn_state { TURN_NO_RECORD, TURN_TRYING, TURN_PASSED, TURN_REJECTED, TURN_NOT_UNDERSTOOD };

/* A version is a hash that names the content of a folder. It is made from revisions, and so reveals
 * nothing about the values. */
struct turn_record {
    enum turn_state state;
    uint64_t version;     /* that the record is about */
    uint64_t group;       /* of the host that wrote it */
    uint64_t combination; /* of the versions of all its folders */
    uint64_t lane_count;  /* if PASSED */
    /* What that host ran before, for hosts that have nothing to run. */
    uint64_t good_version;
    int64_t good_revision;
    char host[TURN_HOST_NAME_BYTES];
};

enum turn_write { TURN_KEEP, TURN_CLAIM, TURN_PASS, TURN_REJECT, TURN_DELETE };

struct turn_folder {
    uint64_t newest;  /* the version in the cluster */
    uint64_t running; /* the version that this host uses; 0: unknown */
    struct turn_record record;
    bool owns_record;  /* it is TRYING, with this host's lease */
    bool has_key;      /* this host's key exists, with its lease */
    bool is_lane_busy; /* turn_lane() contains another key */
    /* The plan, from turn_choose(). */
    enum turn_write write;
    bool wants_key;
};

enum turn_condition {
    TURN_HOST_UP,   /* a turn interrupts its service */
    TURN_HOST_DOWN, /* it is starting, and has values to return to */
    TURN_HOST_NEW,  /* it is starting, and has none, so a failure would prove nothing */
};

enum turn_verdict {
    TURN_NO_VERDICT, /* also after a turn in which the previous values failed too */
    TURN_GOOD,
    TURN_BAD,
};

struct turn_host {
    struct turn_folder *folders;
    size_t folder_count;
    uint64_t group; /* equal for hosts that follow the same folders */
    enum turn_condition condition;
    bool is_settled;           /* the folders have stopped changing */
    bool is_resting;           /* after a turn without a verdict, the others go first */
    enum turn_verdict verdict; /* of the last turn, until turn_choose() finds it written */
    uint64_t tried;            /* the combination of that turn */
    /* From turn_choose(): the folder whose record holds this host back, or NULL. */
    const struct turn_folder *obstacle;
};

enum turn_step {
    TURN_DONE,  /* the host runs the newest versions */
    TURN_WAIT,  /* until a record, a lane, a folder or one of the host's own flags changes */
    TURN_SKIP,  /* likewise, but because the newest versions are rejected */
    TURN_WRITE, /* carry out the plan, and look again */
    TURN_GO,    /* apply the newest versions, and set the verdict */
};

/* A plan is one transaction. It requires that the records and the keys that it deletes are
 * unchanged, and that the lane of each new key is empty. No record may be newer than the host's
 * read of the folders. */
enum turn_step turn_choose(struct turn_host *host);

/* Of the newest versions. */
uint64_t turn_combination(const struct turn_host *host);

/* The record that TURN_CLAIM, TURN_PASS or TURN_REJECT writes, without the host's name, its good
 * revision and the number of lanes. */
struct turn_record turn_new_record(const struct turn_host *host, const struct turn_folder *folder);

/* A quarter of the hosts, and at least one. */
uint64_t turn_lane_count(size_t host_count);

/* A host's key is a number, such as a hash of its name. A lane is a range of them. */
struct turn_lane {
    uint32_t first;
    uint32_t last;
};

/* The keys that must be absent before this host takes its own. */
struct turn_lane turn_lane(const struct turn_folder *folder, uint32_t key);

#endif
