/* Judges how far a write has come, from the hosts' reports. It is pure: rollout.h reads the store,
 * and verdicts.h prints. */
#ifndef PHALANX_CLI_ROLLOUT_JUDGMENT_H
#define PHALANX_CLI_ROLLOUT_JUDGMENT_H

#include "phalanx/shared/folder/place.h"
#include "phalanx/shared/mirrors/tally.h"

/* A write, which may have changed nothing. */
struct rollout_change {
    struct cli_place place;
    uint64_t cluster_id;
    int64_t revision; /* at which all of it is in place */
};

/* ---- One host -------------------------------------------------------------------------------- */

enum rollout_reach {
    ROLLOUT_UNRELATED, /* the host follows other keys */
    ROLLOUT_LEFT_OUT,  /* the keys lie in the folder of its program, but cannot be variables */
    ROLLOUT_REACHED,
};

enum rollout_reach rollout_reach(const struct cli_place *place, const struct mirror_host *host);

/* The first host that is ROLLOUT_LEFT_OUT, or nullptr. */
const struct mirror_host *rollout_find_left_out(const struct cli_place *place,
                                                const struct mirror_hosts *all);

/* Whether a host of `run` has vanished before its turn, as in a scale-in. The change cannot have
 * been the cause, so the host no longer counts. */
[[nodiscard]] bool rollout_has_left_early(const struct rollout_change *change,
                                          const struct mirror_host *host);

/* What the caller must read before a report can be judged. It borrows from the host. */
struct rollout_question {
    int64_t later_revision; /* is the change still in place there? 0: no need to know */
    struct bytes prefix;    /* its content at the change's revision; empty: no need to know */
    struct bytes key;       /* likewise for one key */
};

struct rollout_question rollout_question(const struct rollout_change *change,
                                         const struct mirror_host *host);

/* The results of those reads. The others may hold anything. */
struct rollout_facts {
    bool is_still_in_place;
    struct mirror_content prefix;
    struct mirror_content key;
};

/* The successor of the host's `verdict`. MIRROR_PENDING: it has none on this change yet. */
enum mirror_state rollout_verdict(const struct rollout_change *change,
                                  const struct mirror_host *host,
                                  const struct rollout_facts *facts);

/* ---- All hosts ------------------------------------------------------------------------------- */

enum rollout_outcome {
    ROLLOUT_OPEN,    /* a host has no verdict yet, or is missing */
    ROLLOUT_FAILING, /* a host has failed, but it may return, or another has no verdict yet */
    ROLLOUT_FAILED,
    ROLLOUT_LOADED,
};

enum rollout_outcome rollout_outcome(const struct mirror_tally *tally);

/* A turn takes at most 150 s with the default -stop-timeout, -exec-timeout and -soak. */
constexpr uint64_t ROLLOUT_STUCK_MS = 600'000;

/* Sets `is_stuck` of the hosts that have been loading for ROLLOUT_STUCK_MS, or have waited as long
 * while no host of their folder began or ended a turn. `now_ms` is the Unix time. */
void rollout_find_stuck(struct mirror_hosts *all, uint64_t now_ms);

#endif
