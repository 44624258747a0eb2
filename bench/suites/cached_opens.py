"""The rate of cached opens, and with --baseline the slowdown against another build, with its standard error.

The builds take short alternating turns, on a new pair of mounts in each round.
"""

import math
import random
import statistics
import time
from collections import defaultdict

from harness.cluster import Mount
from harness.fixture import Fixture
from harness.options import Parser
from harness.workloads import Item, Load

SMOKE = "--opens=64 --seconds=0"
FILES = 256
FILE_BYTES = 4096
ROWS = {"1 thread": 1, "4 threads": 4}


def add_options(parser: Parser) -> None:
    parser.set_defaults(rounds=8)
    parser.count("--opens", 8000, "files that are opened and closed in one turn of a mount")
    parser.count("--seconds", 6, "duration of a row in each round", 0)


def alternate(load: Load, mounts: list[Mount], seconds: float) -> list[list[float]]:
    """Returns the durations of each mount's turns. The turns are short, so that drift affects all mounts alike."""
    durations: list[list[float]] = [[] for _ in mounts]
    order, end = list(enumerate(mounts)), time.monotonic() + seconds
    while not durations[0] or time.monotonic() < end:
        for index, mount in order:
            durations[index].append(load.run("open", mount.root)["seconds"])
        order.reverse()
    return durations


def run(bench: Fixture) -> None:
    options = bench.options
    files = [Item(str(i), FILE_BYTES, i) for i in range(FILES)]
    opens = random.Random(1).choices(files, k=options.opens)
    loads = {row: Load(bench.host, opens, threads) for row, threads in ROWS.items()}
    clusters = [bench.cluster(build) for build in bench.builds]
    for cluster in clusters:
        writer = cluster.mount()
        Load(bench.host, files, 16).run("create", writer.root)
        writer.unmount()
    slowdowns: defaultdict[str, list[float]] = defaultdict(list)
    for _ in bench.turns([clusters]):
        mounts = [cluster.mount("ro,open_cache=600") for cluster in clusters]  # no two JVMs compile to the same code
        alternate(loads["4 threads"], mounts, options.seconds / 2)
        for row, load in loads.items():
            durations = alternate(load, mounts, options.seconds)
            for mount, seconds in zip(mounts, durations, strict=True):
                bench.record(mount, row, "ops/s", load.count / statistics.median(seconds))
            if options.baseline:
                slowdowns[row].append(statistics.median(100 * (new / old - 1) for new, old in zip(*durations, strict=True)))
        for mount in mounts:
            mount.unmount()
    for row, percents in slowdowns.items():
        bench.record(clusters[0], f"{row}: time", "% of baseline", 100 + statistics.mean(percents))
        if len(percents) > 1:
            bench.record(clusters[0], f"{row}: standard error", "%", statistics.stdev(percents) / math.sqrt(len(percents)))
