"""Runs several tests of a script at once, each in its own process. Most long tests wait more than they compute."""

import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor


def run_together(names, seed, jobs):
    """Prints each test's output when it has ended, and returns the exit statuses."""
    environment = {**os.environ, "PHALANX_SEED": seed, "PHALANX_JOBS": "1"}

    def run(name):
        done = subprocess.run(["setpriv", "--pdeathsig=TERM", sys.executable, "-B", sys.argv[0], name], env=environment,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, errors="replace", check=False)
        ending = f"FAILED {name}: signal {-done.returncode}\n" if done.returncode < 0 else ""
        print(done.stdout + ending, end="", flush=True)
        return done.returncode

    with ThreadPoolExecutor(jobs) as pool:
        return list(pool.map(run, names))
