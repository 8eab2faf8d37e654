"""Plans a round of harmless faults. The seed alone decides the plan; hosts.py carries it out."""

import copy
import dataclasses

# From less than an election timeout to more than the longest timeout: a server closes a silent connection after 40 s.
DURATIONS_S = ((0.2, 1), (2, 6), (10, 25), (45, 70))

# How often each kind is drawn. A round leaves some kinds out, so that the others meet more often.
WEIGHTS = {"restart": 6, "stop": 2, "kill": 2, "pause": 4, "cut": 6, "slow disk": 2, "dns": 1, "bucket": 1}

VARIANTS = {
    "restart": ("SIGTERM", "SIGKILL"),
    "stop": ("SIGTERM",),
    "kill": ("SIGKILL",),
    "pause": ("SIGSTOP",),
    "cut": ("with resets", "both ways", "one way"),
    "slow disk": (30, 300, 3000, 100_000),  # milliseconds for each sync
    "throttled CPU": (5, 10, 40),  # milliseconds in every 80 in which the server runs
    "dns": ("SILENT", "SERVFAIL", "NXDOMAIN", "REFUSED"),
    "bucket": ("hangs", "refuses", "loses responses"),
}


@dataclasses.dataclass(frozen=True)
class Fault:
    kind: str
    variant: str | int
    begins_at_s: float
    lasts_s: float
    members: list[str]
    others: list[str]  # the far side of a cut

    def is_active_at(self, now_s):
        return 0 <= now_s - self.begins_at_s < self.lasts_s

    def __str__(self):
        words = [self.kind, *self.members, *(["from", *self.others] if self.others else [])]
        return f"{' '.join(words)} ({self.variant}) for {self.lasts_s:.1f} s"


def _draw(chance, kind, names, begins_at_s):
    """Most faults hit one member. Some hit several or all members at the same moment."""
    names = chance.sample(names, len(names))
    count = 1 if chance.random() < 0.85 else chance.randint(2, len(names) - (kind == "cut"))
    members = [] if kind in ("dns", "bucket") else names[:count]
    others = names[count:chance.choice((count + 1, len(names)))] if kind == "cut" else []
    lasts_s = chance.uniform(*(DURATIONS_S[0] if kind == "restart" else chance.choice(DURATIONS_S)))
    return Fault(kind, chance.choice(VARIANTS[kind]), begins_at_s, lasts_s, members, others)


def plan(chance, names, seconds):
    """Returns faults that begin within `seconds`, on average one for each member in 20 s, and a throttled CPU.

    That one is drawn from a copy of `chance`, so that a seed that has found a bug keeps its other faults."""
    kinds = chance.sample(list(WEIGHTS), chance.randint(len(WEIGHTS) - 3, len(WEIGHTS)))
    drawn = chance.choices(kinds, [WEIGHTS[kind] for kind in kinds], k=1 + len(names) * seconds // 20)
    faults = [_draw(chance, kind, names, chance.uniform(0, seconds)) for kind in drawn]
    aside = copy.copy(chance)
    return [*faults, _draw(aside, "throttled CPU", names, aside.uniform(0, seconds))]
