"""The memory of idle mounts, the CPU time of idle metaservers and of commands, and a new mount's first save.

Each round starts new processes, which take about 1 GiB for each build until the end.
"""

import os
import random
import tempfile
import time
from pathlib import Path
from typing import NamedTuple

from harness import usage
from harness.cluster import Build, Cluster, Mount
from harness.fixture import Fixture
from harness.host import MIB, parallel, progress, require
from harness.options import Parser

SMOKE = "--mib=8 --files=4 --idle-seconds=9"
BLOCK = random.Random(1).randbytes(MIB)
SMALL_BYTES = 16 << 10
THREADS = 8
G1_FLAG = "-XX:ActiveProcessorCount=8"
LATER_SAVE = "third save"


class Turn(NamedTuple):
    round: int
    cluster: Cluster
    mounts: dict[str, int]  # process ids by row


def add_options(parser: Parser) -> None:
    parser.count("--mib", 1024, "size of each save")
    parser.count("--files", 400, "small files that each mount writes and reads")
    parser.count("--idle-seconds", 70, "the wait after the last work; the metaservers are measured in its last third")


def write(path: Path, size: int) -> None:
    with path.open("wb") as file:
        file.writelines(memoryview(BLOCK)[: size - at] for at in range(0, size, MIB))
        file.flush()
        os.fsync(file.fileno())


def save(bench: Fixture, mount: Mount) -> None:
    size = bench.options.mib * MIB
    for row in "first save", "second save", LATER_SAVE:
        with bench.measure(mount, row, "MB/s", bytes=size, reference=LATER_SAVE):
            write(mount.root / row, size)


def work(bench: Fixture, mount: Mount) -> None:
    """Writes small files and shards in parallel, and reads them back from the store."""
    directory = Path(tempfile.mkdtemp(dir=mount.root))
    sizes = [bench.options.mib * MIB // 4 // THREADS] * THREADS + [SMALL_BYTES] * bench.options.files
    parallel(lambda i: write(directory / str(i), sizes[i]), range(len(sizes)), THREADS)
    mount.drop_caches()
    bench.drop_page_cache(directory, only_files=True)
    read = parallel(lambda i: len((directory / str(i)).read_bytes()), range(len(sizes)), THREADS)
    require(read == sizes, f"wrong data in {directory}")


def start(bench: Fixture, build: Build) -> Turn:
    cluster = bench.cluster(build)
    default = cluster.mount()
    save(bench, default)
    work(bench, default)
    for command in "--version", "cluster":
        bench.record(cluster, f"curvefs {command}", "CPU s", cluster.curvefs(command).cpu_seconds)
    cluster.env = cluster.env | {"CURVEFS_JAVA_FLAGS": f"{cluster.env.get('CURVEFS_JAVA_FLAGS', '')} {G1_FLAG}"}
    large = cluster.mount()
    work(bench, large)
    mounts = {"idle mount": default, "idle mount, as on 8 cores (G1)": large}
    return Turn(bench.round, cluster, {row: mount.processes()["mount"][0] for row, mount in mounts.items()})


def server_cpu_seconds(turn: Turn) -> float:
    return sum(usage.cpu_seconds(server.pid) for server in turn.cluster.servers) / len(turn.cluster.servers)


def run(bench: Fixture) -> None:
    turns = [start(bench, build) for build in bench.turns(bench.builds)]  # all keep running, and share one wait
    progress(f"waiting {bench.options.idle_seconds} s")
    seconds = bench.options.idle_seconds / 3
    time.sleep(2 * seconds)
    before = [server_cpu_seconds(turn) for turn in turns]
    time.sleep(seconds)
    shares = [100 * (server_cpu_seconds(turn) - used) / seconds for turn, used in zip(turns, before, strict=True)]
    for turn, share in zip(turns, shares, strict=True):
        bench.round = turn.round
        for row, pid in turn.mounts.items():
            bench.record(turn.cluster, row, "MiB", usage.resident_mib(pid))
        bench.record(turn.cluster, "idle metaserver", "% of a core", share)
