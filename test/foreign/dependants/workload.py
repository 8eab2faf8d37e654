"""What the applications' scripts share. Each repeats a step until the file `stop` appears, and then checks that
nothing is lost. A step may fail while the store is unavailable, but a failed assertion ends the script."""

import contextlib
import itertools
import os
import sys

ADDRESSES = sys.argv[1].split(",")
# Timeouts grow by this factor on a busy machine.
SLOWNESS = int(os.environ["SLOWNESS"])


def numbers():
    return itertools.takewhile(lambda _: not os.path.exists("stop"), itertools.count())


@contextlib.contextmanager
def step():
    try:
        yield
        print("\nstep ok", flush=True)
    except AssertionError:
        raise
    except Exception as error:
        print(f"\nstep failed: {error!r:.200}", flush=True)
