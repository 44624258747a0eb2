"""Throughput of saving and loading checkpoints, and of reading shards and samples.

The datasets are a checkpoint of 1 GiB, 8 shards of 128 MiB, 64 tars of 32 MiB and 2,000 samples. A
tar is read as a data loader does, with a pause of 5 ms after every 112 KB. The second epoch follows
a complete first one.

--model FILE adds safetensors load_file, and --scaling saves, loads and warms one 4 GiB file at 30
ms and at 200 ms. --limit DIR adds a mount of bench/far-fuse.c, a minimal C program that moves the
same blocks. Its first lines say how to start it.
"""

import mmap
import os
import random
import shutil
import sys
import tempfile
import time
from argparse import Namespace
from collections.abc import Callable
from dataclasses import replace
from functools import cached_property, partial
from pathlib import Path
from typing import NamedTuple

from harness.cluster import Directory, Mount
from harness.fixture import Fixture
from harness.host import MIB, install, parallel, require
from harness.options import Parser, assignment
from harness.report import Json
from harness.workloads import fio

SMOKE = "--mib=32 --samples=64"
BLOCK = random.Random(1).randbytes(8 * MIB)
SAMPLE = BLOCK[:112_000]
RECORD_BYTES = 256 << 10
LIMIT = "C program"
LOAD_MODEL = """import sys, time, safetensors.numpy
begun = time.monotonic()
assert safetensors.numpy.load_file(sys.argv[1])
print(time.monotonic() - begun)"""


class Row(NamedTuple):
    name: str
    dataset: str
    work: Callable[[Workloads, Path], Json]
    # Before the row, the dataset is 'absent', 'cold', 'warmed', 'read' once, or 'uncached' on a second mount.
    state: str = "cold"
    unit: str = "MB/s"


class Workloads:
    """The datasets of one system, and the work on them."""

    def __init__(self, bench: Fixture, system: Directory) -> None:
        self.bench, self.system, self.options = bench, system, bench.options
        total = self.options.mib * MIB
        self.shapes = {"checkpoint": (1, total), "shards": (8, total // 8), "tars": (64, total // 32)}
        self.shapes["samples"] = self.options.samples, len(SAMPLE)
        self.written: dict[str, Path] = {}

    def each_file(self, directory: Path, work: Callable[[Path, int], int]) -> Json:
        """Calls the work with each file and its size, in shuffled order. It returns the bytes that it moved."""
        files, size = self.shapes[directory.name]
        moved = sum(parallel(lambda i: work(directory / str(i), size), random.Random(2).sample(range(files), files), 64))
        verify(moved == files * size, directory)
        return {"bytes": moved, "operations": files}

    def save(self, directory: Path) -> Json:
        def write(path: Path, size: int) -> int:
            with path.open("wb") as file:
                file.writelines(memoryview(BLOCK)[: size - at] for at in range(0, size, len(BLOCK)))
                file.flush()
                os.fsync(file.fileno())
            return size

        if directory.name == "model":
            shutil.copyfile(self.options.model, directory / "0")
            return {}
        return self.each_file(directory, write)

    def load(self, directory: Path, piece_bytes: int = len(BLOCK), decode_seconds: float = 0) -> Json:
        def read(path: Path, size: int) -> int:
            piece, total = bytearray(min(size, piece_bytes)), 0
            with path.open("rb", buffering=0) as file:
                while count := file.readinto(piece):
                    for at in 0, count - 16:
                        verify(BLOCK.startswith(piece[at : at + 16], (total + at) % len(BLOCK)), path)
                    total += count
                    if decode_seconds:
                        time.sleep(decode_seconds)
            return total

        return self.each_file(directory, read)

    def stream(self, directory: Path) -> Json:
        return self.load(directory, len(SAMPLE), decode_seconds=0.005)

    def map(self, directory: Path, shuffled: bool = False) -> Json:
        tensors = list(range(0, self.options.mib * MIB, len(BLOCK)))
        if shuffled:
            tensors = random.Random(2).sample(tensors, len(tensors) // 4)
        with (directory / "0").open("rb") as file, mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ) as mapping:
            for at in tensors:
                verify(mapping[at : at + len(BLOCK)].endswith(BLOCK[-4096:]), directory)
        return {"bytes": len(tensors) * len(BLOCK)}

    def load_model(self, directory: Path) -> Json:
        seconds = self.bench.host.run(self.options.python, "-c", LOAD_MODEL, directory / "0").output
        return {"bytes": self.options.model.stat().st_size, "seconds": float(seconds)}

    def records(self, directory: Path) -> Json:
        def read(record: int) -> None:
            at = record // 8 * RECORD_BYTES
            with (directory / str(record % 8)).open("rb", buffering=0) as file:
                data = os.pread(file.fileno(), RECORD_BYTES, at)
            verify(len(data) == RECORD_BYTES and BLOCK.startswith(data, at % len(BLOCK)), directory)

        records = random.Random(2).sample(range(self.options.mib * MIB // RECORD_BYTES), min(600, self.options.mib))
        parallel(read, records, 16)
        return {"bytes": len(records) * RECORD_BYTES, "operations": len(records)}

    def direct_reads(self, directory: Path) -> Json:
        job = "--readonly", "--rw=randread", "--bs=4k", "--direct=1", "--iodepth=32", "--ioengine=libaio"
        return fio(self.bench.host, *job, f"--filename={directory}/0", f"--io_size={8 * self.options.mib}k")

    def warm(self, directory: Path) -> Json:
        self.system.cache("warm", directory)
        files, size = self.shapes[directory.name]
        return {"bytes": files * size}

    @cached_property
    def uncached(self) -> Directory | None:
        if isinstance(self.system, Mount):
            return self.system.cluster.mount("cache_size=0")
        parent = dict(self.options.uncached).get(self.system.name)
        return replace(self.system, root=Path(parent, self.system.root.name).resolve()) if parent else None

    def measure(self, row: Row, name: str, reference: str = "") -> None:
        system = self.uncached if row.state == "uncached" else self.system
        if not system or ((row.state == "warmed" or row.work is Workloads.warm) and not system.commands["warm"]):
            return
        if system.name == LIMIT and (row.unit != "MB/s" or row.state == "read"):
            return
        replaced = self.written.pop(row.dataset, None) if row.state == "absent" else None
        if row.dataset not in self.written:
            self.written[row.dataset] = Path(tempfile.mkdtemp(dir=self.system.root), row.dataset)
            self.written[row.dataset].mkdir()
            if row.state != "absent":
                self.save(self.written[row.dataset])
        directory = system.root / self.written[row.dataset].relative_to(self.system.root)
        if row.state != "absent":
            self.bench.expire_attributes()  # meanwhile, the previous row's writes to the disk cache end
            system.cache("evict", directory)
        if row.state in ("warmed", "read"):
            self.bench.drop_page_cache(directory)
            (Workloads.warm if row.state == "warmed" else row.work)(self, directory)
        self.bench.drop_page_cache(directory)
        cold = row.state in ("cold", "uncached")
        with self.bench.measure(system, name, row.unit, step=row.name, reference=reference, cold=cold) as run:
            run |= row.work(self, directory)
        if replaced:  # It is not removed, because its objects would be deleted during a later row.
            system.cache("evict", replaced)


ROWS = [
    Row("save a checkpoint", "checkpoint", Workloads.save, "absent"),
    Row("load a checkpoint", "checkpoint", Workloads.load),
    Row("load a checkpoint from the disk cache", "checkpoint", Workloads.load, "warmed"),
    Row("mmap a checkpoint, in order", "checkpoint", Workloads.map),
    Row("mmap a checkpoint, shuffled", "checkpoint", partial(Workloads.map, shuffled=True)),
    Row("safetensors load_file", "model", Workloads.load_model),
    Row("fio direct random reads, depth 32", "checkpoint", Workloads.direct_reads, unit="ops/s"),
    Row("save 8 shards", "shards", Workloads.save, "absent"),
    Row("load 8 shards", "shards", Workloads.load),
    Row("random 256 KiB records, 16 readers", "shards", Workloads.records, unit="ops/s"),
    Row("stream 64 tars, cold", "tars", Workloads.stream),
    Row("stream 64 tars, second epoch", "tars", Workloads.stream, "read"),
    Row("stream 64 tars, no disk cache", "tars", Workloads.stream, "uncached"),
    Row("warm up 64 tars", "tars", Workloads.warm),
    Row("shuffled 112 KB samples, 64 threads", "samples", Workloads.load, unit="ops/s"),
]


def verify(condition: bool, path: Path) -> None:
    require(condition, f"wrong data in {path}")


def selected(options: Namespace) -> list[Row]:
    rows = [*ROWS[:2], Row("warm up a checkpoint", "checkpoint", Workloads.warm)] if options.scaling else ROWS
    rows = [row for row in rows if options.model or row.dataset != "model"]
    return [row for row in rows if any(word.strip() in row.name for word in options.only.split(","))]


def add_options(parser: Parser) -> None:
    add = parser.add_argument
    parser.peers()
    add("--uncached", type=assignment, action="append", default=[], metavar="NAME=DIR", help="a peer without its cache")
    add("--limit", type=Path, metavar="DIR", help="a mount of far-fuse.c, which shows this machine's limit")
    add("--model", type=Path, metavar="FILE", help="a .safetensors file to load")
    add("--python", default=sys.executable, help="an interpreter with numpy and safetensors, for --model")
    parser.count("--mib", None, "size of the checkpoint, all shards, and half the tars (1024; with --scaling 4096)")
    parser.count("--samples", 2000, "number of small files")
    add("--only", default="", metavar="WORDS", help="only the rows that contain one of these, separated by commas")
    parser.flag("--scaling", "save, load and warm one file at latencies of 30 and 200 ms")


def check_options(options: Namespace) -> str | None:
    options.mib = options.mib or (4096 if options.scaling else 1024)
    for path in options.model, options.limit, *dict(options.uncached).values():
        if path and not Path(path).exists():
            return f"{path} does not exist"
    if options.mib % 32:
        return "--mib must be a multiple of 32"
    if options.peers_only and not options.s3:
        return "name the peers' store with --s3"
    return None if selected(options) else "no row matches --only; the safetensors row needs --model"


def run(bench: Fixture) -> None:
    install("fio:fio")
    systems = bench.systems() + ([bench.peer(LIMIT, bench.options.limit.resolve())] if bench.options.limit else [])
    for workloads in bench.turns([Workloads(bench, system) for system in systems]):
        for row in selected(bench.options):
            if not bench.options.scaling:
                workloads.measure(row, row.name)
                continue
            for millis in (30, 200) if bench.round % 2 else (200, 30):
                with bench.store.settings(latency=f"{millis}ms"):
                    workloads.measure(row, f"{row.name} at {millis} ms", f"{row.name} at 30 ms")
    require(bench.results["runs"], "no selected row applies to these peers: add --warm or --uncached")
