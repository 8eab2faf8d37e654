/* What a start finds in the data directory before it opens the stores. src/recovery reads it, and
 * src/lifecycle decides by it. */
#ifndef PHALANX_NODE_STARTUP_H
#define PHALANX_NODE_STARTUP_H

#include "node/node_conversion.h"

/* The one-time flags, as bits. The values are stored. */
enum node_flag {
    NODE_FLAG_REJOIN = 1,
    NODE_FLAG_FORCE_NEW_CLUSTER = 2,
    NODE_FLAG_ADOPT = 4,
    NODE_FLAG_RESET_BOOTSTRAP = 8,
};

/* Which clusters a blank node may help to create. The values are stored. */
enum node_founding {
    NODE_FOUNDS_ANY,
    NODE_FOUNDS_RESTORED, /* after --rejoin: only a cluster that starts from another node's data */
    NODE_FOUNDS_NONE, /* the node gave up its data by itself, and may have forgotten a promise */
};

/* The start-up record. It is outside the stores, so it stays when they are set aside. A directory
 * without a record has all zeros. */
struct node_record {
    unsigned obeyed_flags; /* flags that have acted, and that every start has had since */
    enum node_founding founding;
    uint64_t fingerprint;      /* of the member/ that this node converted or ignores; 0: none */
    struct node_etcd_log etcd; /* what was converted, if etcd had other members */
    bool is_converting;        /* a conversion has begun, and has not reached its commit point */
    bool is_member_deleted;    /* member/ was deleted, and the node has had no leader since */
    uint64_t names_hash;       /* of --initial-cluster at the last start; 0: unknown */
    uint64_t forced_id;        /* the cluster that --force-new-cluster last started; 0: none */
};

/* What the directory holds under the name `member`, compared with the record. */
enum node_member_folder {
    NODE_MEMBER_GUARD, /* the empty file that keeps etcd out */
    NODE_MEMBER_ABSENT,
    NODE_MEMBER_KNOWN,    /* the data of etcd that the record describes */
    NODE_MEMBER_RESTORED, /* new output of `etcdutl snapshot restore` */
    NODE_MEMBER_OTHER,    /* any other data of etcd, readable or not */
};

struct node_directory {
    struct node_record record;
    enum node_member_folder member;
    uint64_t fingerprint; /* of member/; 0: it has no data */
    bool has_stores;
    bool has_aside;
    bool has_unfinished_aside;
    bool has_unfinished_restore;
    /* The log is read only for a one-time flag or a conversion. Otherwise these are zero. */
    uint64_t last_index; /* 0: blank; UINT64_MAX: unreadable */
    bool has_entries;    /* also set if the log is unreadable */
    bool is_sole_member;
};

#endif
