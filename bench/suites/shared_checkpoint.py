"""Several hosts save their own ranges of one checkpoint.

Each mount has one writer. All writers open the same empty file, write their range in pieces of 1 MiB,
and call fsync and close. A row is the time until the last one has finished:

  O_WRONLY, aligned  the ranges start at multiples of 1 MiB
  O_RDWR, unaligned  neighbours share a page, as the ranks of MPI-IO and HDF5 do

The last mount then verifies the whole file. The JSON document also has each row's metadata requests.
"""

import functools
import os
import random
import timeit
from collections import Counter
from dataclasses import dataclass

from harness.cluster import Build, Mount, System, server_counters
from harness.fixture import Fixture
from harness.host import MIB, parallel, require
from harness.options import Parser

SMOKE = "--hosts=2 --mib=2"
ROWS = {"O_WRONLY, aligned": (os.O_WRONLY, 0), "O_RDWR, unaligned": (os.O_RDWR, 1234)}


@dataclass(eq=False)
class Ranks(System):
    mounts: list[Mount]

    def processes(self) -> dict[str, list[int]]:
        pids = [pid for mount in self.mounts for pid in mount.processes()["mount"]]
        return self.mounts[0].processes() | {"mount": pids}


def add_options(parser: Parser) -> None:
    parser.count("--hosts", 8, "number of mounts")
    parser.count("--mib", 64, "size of each host's range")


def mount_ranks(bench: Fixture, build: Build) -> Ranks:
    cluster = bench.cluster(build)
    return Ranks(build.name, [cluster.mount() for _ in range(bench.options.hosts)])


@functools.cache
def checkpoint(hosts: int, size: int) -> bytes:
    generator = random.Random(0)
    return b"".join(generator.randbytes(size) for _ in range(hosts))


def measure(bench: Fixture, ranks: Ranks, row: str) -> None:
    (flags, extra_bytes), hosts = ROWS[row], len(ranks.mounts)
    size, name = bench.options.mib * MIB + extra_bytes, f"{bench.round}-{flags}"
    data = memoryview(checkpoint(hosts, size))
    first, last = ranks.mounts[0], ranks.mounts[-1]

    def save(rank: int) -> None:
        file, end = os.open(ranks.mounts[rank].root / name, flags), (rank + 1) * size
        for at in range(rank * size, end, MIB):
            os.pwrite(file, data[at : min(at + MIB, end)], at)
        os.fsync(file)
        os.close(file)

    def counters() -> Counter[str]:
        return sum(map(server_counters, first.cluster.metrics_ports), Counter())

    (first.root / name).touch()
    with bench.measure(ranks, row, "s") as run:
        before = counters()
        run["seconds"] = timeit.timeit(lambda: parallel(save, range(hosts), hosts), number=1)
        run["requests"] = counters() - before
    require((last.root / name).read_bytes() == data.obj, f"{ranks.name} returned wrong data in '{row}'")
    (last.root / name).unlink()


def run(bench: Fixture) -> None:
    for ranks in bench.turns([mount_ranks(bench, build) for build in bench.builds], warmups=2):
        for row in ROWS:
            measure(bench, ranks, row)
