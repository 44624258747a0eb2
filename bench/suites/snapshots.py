"""A snapshot of a large tree beside its clone, and how long each delays a writer on another mount."""

import contextlib
import itertools
import json
import os
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness.cluster import Build
from harness.fixture import Fixture, charge
from harness.host import Host, require
from harness.options import Parser
from harness.workloads import create_in_bulk

SMOKE = "--files=100"


def add_options(parser: Parser) -> None:
    parser.set_defaults(rounds=1)
    parser.count("--files", 1_000_000, "files of 100 bytes, 1,000 to a directory")


@contextlib.contextmanager
def changing(path: Path) -> Iterator[list[float]]:
    """Changes the mode of a file every 10 ms, and collects the duration of each call."""
    seconds: list[float] = []
    stop = threading.Event()

    def change() -> None:
        for mode in itertools.cycle((0o600, 0o644)):
            begun = time.monotonic()
            os.chmod(path, mode)
            seconds.append(time.monotonic() - begun)
            if stop.wait(0.01):
                return

    with ThreadPoolExecutor(1) as pool:
        writer = pool.submit(change)
        try:
            yield seconds
        finally:
            stop.set()
        writer.result()


def measure(bench: Fixture, build: Build, host: Host, row: str) -> None:
    """Uses a new cluster, because a second clone would find the files already marked as shared."""
    cluster, files = bench.cluster(build, host=host), bench.options.files
    mount, other = cluster.mount("cache_size=0"), cluster.mount("cache_size=0")
    tree = mount.root / "data"
    with bench.store.undelayed():
        create_in_bulk(cluster, tree, (f"{i // 1000}/{i % 1000}" for i in range(files)), 100)
    command = ("clone", tree, mount.root / "clone") if row == "clone" else ("snapshot", "create", tree, "v1", "--json")
    with changing(other.root / "data/0/0") as seconds, bench.measure(mount, row, "s", reference="clone") as run:
        output = charge(run, cluster.curvefs(*command))
    bench.record(mount, f"{row}: slowest change by another mount", "ms", max(seconds) * 1000)
    if row == "snapshot":
        result = json.loads(output)
        require(result["files"] == files, f"the snapshot lacks files: {output}")
        bench.record(mount, "snapshot: pause of the cluster", "ms", result["pause_seconds"] * 1000)


def run(bench: Fixture) -> None:
    for build in bench.turns(bench.builds):
        for row in "clone", "snapshot":
            with bench.host.scope() as host:
                measure(bench, build, host, row)
