/* The errors that peers, disks, clients and the system can cause. Every room uses these names. */
#ifndef PHALANX_STATUS_H
#define PHALANX_STATUS_H

/* A caller must use every status. To ignore one, write `(void)` and the reason. */
/* clang-format off */
enum [[nodiscard]] status {
    STATUS_OK,
    STATUS_INVALID,      /* the argument is not allowed */
    STATUS_NOT_FOUND,    /* no such thing */
    STATUS_PRECONDITION, /* compare-and-set did not match */
    STATUS_EXISTS,       /* it is there already, or is so already; nothing changed */
    STATUS_OVERLOAD,     /* a buffer is full; nothing changed */
    STATUS_DISK_FULL,    /* no space on the device; nothing changed */
    STATUS_CORRUPT,      /* a checksum or a format is wrong */
    STATUS_IO,           /* a read, write or sync failed */
    STATUS_NO_MEMORY,    /* an allocation failed; nothing changed */
    STATUS_STALE,        /* from an older term, batch or generation; ignored */
    STATUS_NOT_LEADER,   /* only a leader can; nothing changed */
    STATUS_ABORTED,      /* the outcome is unknown, or the session no longer has the response */
    STATUS_TIMEOUT,      /* the deadline passed; the outcome is unknown */
    STATUS_UNAVAILABLE,  /* nobody can serve it at the moment, as when there is no leader */
    STATUS_BUSY,         /* in use, often by another process */
    STATUS_UNSUPPORTED,  /* an unknown version or method */
    STATUS_COUNT,
};
/* clang-format on */

/* A short identifier for logs, such as "disk_full". */
const char *status_name(enum status status);

/* A sentence for people, without a full stop. */
const char *status_text(enum status status);

#endif
