"""The rate of cached opens, and with --baseline the slowdown against another build, with its standard error.

  opens  The builds take short alternating turns, on a new pair of mounts in each round.
  epoch  Four threads read --files files from the page cache of a default mount, first with every access time due,
         and then with none due. The reports start 2 s into the first epoch, so it must last longer to include their cost.
         Those that are left at its end have a row of their own. A baseline is taken to have no access times.
"""

import math
import os
import random
import statistics
import time
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness.cluster import Mount
from harness.fixture import Fixture
from harness.host import require
from harness.options import Parser
from harness.workloads import Item, Load, make_parents

SMOKE = "--opens=64 --seconds=0 --files=40"
FILES = 256
FILE_BYTES = 4096
CREATED_FILES = 5000  # the others are clones
OLD_ATIME = 1_000_000_000
QUIET_SECONDS = 12  # after a change, until files are leased and the kernel may cache their names
ROWS = {"1 thread": 1, "4 threads": 4}


def add_options(parser: Parser) -> None:
    parser.set_defaults(rounds=8)
    parser.parts("opens", "epoch")
    parser.count("--files", 40_000, "files of an epoch")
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


def make_due(path: Path) -> None:
    os.utime(path, (OLD_ATIME, OLD_ATIME))


def cache(path: Path) -> None:
    descriptor = os.open(path, os.O_RDONLY | os.O_NOATIME)
    os.read(descriptor, FILE_BYTES)
    os.close(descriptor)


def await_access_times(paths: list[Path]) -> None:
    end = time.monotonic() + 60
    for path in paths:
        while path.stat().st_atime == OLD_ATIME:
            require(time.monotonic() < end, f"the access time of {path} was not updated")
            time.sleep(0.1)


def epochs(bench: Fixture) -> None:
    places = [divmod(i, CREATED_FILES) for i in range(bench.options.files)]
    files = [Item(f"part{part}/d{i // 1000}/f{i}", FILE_BYTES, i) for part, i in places]
    order = random.Random(1).sample(files, len(files))
    load = Load(bench.host, order, 4)
    mounts = [bench.cluster(build).mount() for build in bench.builds]
    for mount in mounts:
        make_parents(mount.root, files[:CREATED_FILES])
        with bench.store.undelayed():
            Load(bench.host, files[:CREATED_FILES], 16).run("create", mount.root)
            for part in range(1, places[-1][0] + 1):
                mount.cluster.curvefs("clone", mount.root / "part0", mount.root / f"part{part}")
    time.sleep(0 if bench.options.smoke else QUIET_SECONDS)
    for mount in mounts:
        with bench.store.undelayed():
            for _ in range(3):  # compiles the code of an epoch
                load.run("read", mount.root)
    for mount in bench.turns(mounts):
        paths = [mount.root / file.path for file in files]
        if mount is mounts[0]:
            with ThreadPoolExecutor(16) as threads:
                list(threads.map(make_due, paths))
            time.sleep(0 if bench.options.smoke else QUIET_SECONDS)
        for path in paths:
            cache(path)
        for row in "epoch, every atime due", "epoch, no atime due":
            bench.expire_attributes()
            with bench.measure(mount, row, "ops/s") as run:
                run |= load.run("read", mount.root)
            if mount is mounts[0] and "every" in row:
                with bench.measure(mount, "reports after the epoch", "s"):
                    await_access_times([mount.root / file.path for file in order[-100:]])
                await_access_times(paths)


def cached_opens(bench: Fixture) -> None:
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


def run(bench: Fixture) -> None:
    if "opens" in bench.options.only:
        cached_opens(bench)
    if "epoch" in bench.options.only:
        epochs(bench)
