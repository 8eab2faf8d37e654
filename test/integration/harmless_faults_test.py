"""One seed of `make harmless-faults`."""

import subprocess

from support import Skip, expect, main, test
from support.die_with_parent import DIE_WITH_THE_TEST
from support.story import ROOT, SKIPPED


@test
def a_cluster_recovers_by_itself_from_overlapping_faults(story):
    """With this seed, a healthy member could be taken for an older copy."""
    options = ["--driver=harmless", "--seed=56", "--rounds=1", "--seconds=70", "--clients=2"]
    done = subprocess.run([*DIE_WITH_THE_TEST, ROOT / "scripts/chaos.sh", *options], capture_output=True, text=True)
    if done.returncode == SKIPPED:
        raise Skip(done.stdout)
    expect(done.returncode == 0 and "0 violations" in done.stdout, done.stdout, done.stderr)


if __name__ == "__main__":
    main()
