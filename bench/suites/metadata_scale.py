"""Time and memory per file of tree commands, restarts and opens, as a dataset grows to millions of files.

Each size gets a new cluster, and the largest needs 10 GiB of disk space. --only selects parts.

  tree     500,000 and 5 million, 1,000 in a directory: clone of one half of the tree, which creates
           the other half; restart after SIGKILL, until the metaserver leads every group; summary;
           backup; find -type f on a new mount; remove
  flat     100,000 and a million empty files in one directory: The same rows as for tree. clone
           copies the whole directory, so restart and backup cover twice as many files.
  opens    100,000 and 1.3 million: Two epochs on a new mount, in which 8 threads open and close
           every file in shuffled order
  latency  1.3 million: Creates on a second mount, 5 ms apart: when idle, and while the first mount
           removes the tree

Trees are clones of 10,000 files of 100 bytes. Times include the start of the command's JVM. Ratios
compare a row with the same row at the smallest size, or with the idle value.
"""

import contextlib
import itertools
import json
import random
import re
import shutil
import tempfile
import time
from argparse import Namespace
from collections.abc import Callable
from functools import partial
from pathlib import Path

from harness.cluster import DATA_GROUPS, FILE_SYSTEM, Cluster, System
from harness.fixture import Fixture, charge
from harness.host import progress, require
from harness.options import Parser, at_least
from harness.report import Json
from harness.workloads import Item, Load, create_in_bulk, dataset_file_name, latencies_during

SMOKE = "--per-directory=5 --tree=300 --flat=100 --opens=100 --idle=0.2"
DIRECTORIES_PER_UNIT = 10
DISK_BYTES_PER_FILE, DISK_BYTES_SPARE = 1500, 3 << 30


def add_options(parser: Parser) -> None:
    def sizes(text: str) -> list[int]:
        return sorted(map(at_least(1), text.split(",")))

    parser.set_defaults(rounds=1)
    parser.parts("tree", "flat", "opens", "latency")
    for part, default in ("tree", "500000,5000000"), ("flat", "100000,1000000"), ("opens", "100000,1300000"):
        parser.add_argument(f"--{part}", type=sizes, default=default, metavar="FILES,...", help="sizes (%(default)s)")
    parser.count("--per-directory", 1000, "files in a directory of a tree")
    parser.count("--bytes", 100, "size of the files in trees", 0)
    parser.count("--epochs", 2, "epochs of opens")
    parser.add_argument("--idle", type=float, default=10, metavar="SECONDS", help="duration of the idle creates (10)")


def check_options(options: Namespace) -> str | None:
    step = 2 * DIRECTORIES_PER_UNIT * options.per_directory
    uneven = any(files % step for files in options.tree + options.opens)
    return f"the sizes of --tree and --opens must be multiples of {step}" if uneven else None


class Dataset:
    """One directory, or a tree HALF/UNIT/DIRECTORY/FILE in which one unit is written and the others are clones."""

    def __init__(self, bench: Fixture, cluster: Cluster, part: str, size: int) -> None:
        self.bench, self.cluster, self.part, self.size = bench, cluster, part, size
        self.mount = cluster.mount()
        self.root = self.mount.root / "data"
        names = [dataset_file_name(i) for i in range(bench.options.per_directory)]
        self.unit = [f"{directory}/{name}" for directory in range(DIRECTORIES_PER_UNIT) for name in names]
        self.units_per_half = size // 2 // len(self.unit)

    def build(self) -> tuple[Path, Path]:
        """Returns the arguments of the clone that completes the dataset."""
        progress(f"{self.part}: building {self.size:,} files")
        if self.part == "flat":
            create_in_bulk(self.cluster, self.root, map(dataset_file_name, range(self.size)), 0)
            return self.root, self.root.with_name("clone")
        half, copy, units = self.root / "0", self.root / "copy", 1
        half.mkdir(parents=True)
        create_in_bulk(self.cluster, half / "0", self.unit, self.bench.options.bytes)
        for bit in f"{self.units_per_half:b}"[1:]:
            self.cluster.curvefs("clone", half, copy)
            for unit in range(units):
                (copy / str(unit)).rename(half / str(units + unit))
            copy.rmdir()
            units *= 2
            if bit == "1":
                self.cluster.curvefs("clone", half / "0", half / str(units))
                units += 1
        return half, self.root / "1"

    def row(self, system: System, step: str, files: int) -> contextlib.AbstractContextManager[Json]:
        smallest = getattr(self.bench.options, self.part)[0]
        name, reference = (f"{self.part}, {size:,} files: {step}" for size in (self.size, smallest))
        fields = {"part": self.part, "size": self.size, "step": step, "files": files, "operations": files}
        unit = "ops/s" if self.part == "opens" else "µs each"
        return self.bench.measure(system, name, unit, reference=reference, **fields)

    def commands(self) -> None:
        """The restart follows the clone, when there is most to replay."""
        cluster, halves, stored = self.cluster, self.build(), self.size * (2 if self.part == "flat" else 1)
        with self.row(self.mount, "clone", stored // 2) as run:
            charge(run, cluster.curvefs("clone", *halves))
        self.mount.unmount()
        with self.row(cluster, "restart", stored):
            cluster.restart()
        with self.row(cluster, "summary", self.size) as run:
            summary = json.loads(charge(run, cluster.curvefs("summary", "--json", FILE_SYSTEM, "/data")))
            require(summary["files"] == self.size, f"summary counted {summary['files']} files")
        with self.row(cluster, "backup", stored) as run:
            charge(run, cluster.curvefs("backup", backup := cluster.directory / "backup"))
            run["bytes"] = backup.stat().st_size
        backup.unlink()
        mount = cluster.mount()
        with self.row(mount, "find", self.size) as run:
            found = len(charge(run, cluster.host.run("find", mount.root / "data", "-type", "f", "-printf", ".")))
            require(found == self.size, f"find listed {found} files")
        with self.row(mount, "remove", self.size) as run:
            charge(run, cluster.curvefs("remove", mount.root / "data"))
        require(not (mount.root / "data").exists(), "remove left the tree in place")

    def epochs(self) -> None:
        mount, counter = self.cluster.mount(), re.compile(r"curvefs\.meta\.requests\{operation=(\w+)}")
        paths = [f"{a}/{b}/{c}" for a, b, c in itertools.product(range(2), range(self.units_per_half), self.unit)]
        for epoch in range(1, self.bench.options.epochs + 1):
            random.Random(epoch).shuffle(paths)
            load = Load(self.cluster.host, map(Item, paths), threads=8)
            before, logged = mount.counters(), mount.gc_log.stat().st_size
            with self.row(mount, f"epoch {epoch}", self.size) as run:
                run |= load.run("open", mount.root / "data") | {"opens": self.size, "requests": {}}
                pauses = re.findall(r"Pause.* ([\d.]+)ms", mount.gc_log.read_text()[logged:])
                run["longest_pause_millis"] = max(map(float, pauses), default=0)
                for name, count in mount.counters().items():
                    if (match := counter.fullmatch(name)) and count > before.get(name, 0):
                        run["requests"][match[1]] = int(count - before.get(name, 0))
        mount.unmount()

    def create_latency(self) -> None:
        mount, idle = self.cluster.mount(), partial(time.sleep, self.bench.options.idle)

        def creates(action: Callable[[], object]) -> Json:
            """Uses several directories, because each belongs to one Raft group."""
            parents, begun = [tempfile.mkdtemp(dir=mount.root) for _ in range(DATA_GROUPS)], time.monotonic()
            took = latencies_during(action, lambda i: Path(parents[i % len(parents)], str(i)).touch(exist_ok=False), 0.005)
            ranks = {"median_millis": len(took) // 2, "p99_millis": len(took) * 99 // 100, "max_millis": -1}
            millis = {key: 1e3 * took[rank] for key, rank in ranks.items()}
            return {"part": "latency", "size": self.size, "creates": len(took), "seconds": time.monotonic() - begun} | millis

        creates(idle)  # warms up the JIT
        for step, action in ("idle", idle), ("during remove", partial(self.cluster.curvefs, "remove", self.root)):
            run: Json = creates(action) | {"step": step, "reference": "p99 of creates: idle"}
            self.bench.record(mount, f"p99 of creates: {step}", "ms", run["p99_millis"], **run)


def run(bench: Fixture) -> None:
    options = bench.options
    cases = [(part, size) for part in ("tree", "flat", "opens") if part in options.only for size in vars(options)[part]]
    latency = [("opens", options.opens[-1])] if "latency" in options.only else []
    stored = max(size * (2 if part == "flat" else 1) for part, size in cases + latency)
    needed = DISK_BYTES_SPARE + DISK_BYTES_PER_FILE * stored * options.metaservers
    require(shutil.disk_usage(bench.host.root).free > needed, f"--data needs {needed / 2**30:.0f} GiB of free space")
    for part, size in dict.fromkeys(cases + latency):
        for build in bench.turns(bench.builds):
            with bench.host.scope() as host:
                dataset = Dataset(bench, bench.cluster(build, host=host), part, size)
                if part != "opens":
                    dataset.commands()
                    continue
                dataset.cluster.curvefs("clone", *dataset.build())
                if (part, size) in cases:
                    dataset.epochs()
                if (part, size) in latency:
                    dataset.create_latency()
