"""The copy to a replaced disk, a backup and fsck, on three metaservers with millions of files.

Each size gets a new cluster, whose tree consists of clones of up to 25,000 files of 100 bytes. The
suite then kills one metaserver, deletes its data directory and starts it again. The copy lasts from
that start until the server has applied what each of its groups had committed at the previous poll.
The cluster must then become healthy.

From before the kill until then, four writers each save a file of 16 KiB, read an earlier one back
and read one of the clones, 20 ms apart. Their longest call includes the elections after the kill.
A second mount finally verifies every file that they wrote. A failed call ends the run.

A backup to the bucket and fsck follow. Costs are given for each file, and are compared with those
at the smallest size. The CPU time is that of the three metaservers and the command, which includes
the start of its JVM. Memory is the peak resident size of one metaserver, on average, or of the command.
The metaservers use the compilers of a large host, unless CURVEFS_JAVA_FLAGS is set.
"""

import contextlib
import os
import random
import re
import shutil
import threading
import time
from argparse import Namespace
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness.cluster import FILE_SYSTEM, Cluster, metrics_page
from harness.fixture import Fixture, charge
from harness.host import MIB, BenchError, parallel, progress, require
from harness.options import Parser, at_least
from harness.report import Json
from harness.workloads import dataset_file_name

from suites.recovery import build_tree

SMOKE = "--files=100"
METASERVERS, WRITERS, FILE_BYTES, PAUSE_SECONDS = 3, 4, 16 << 10, 0.02
DISK_BYTES_PER_FILE, DISK_BYTES_SPARE = 600, 3 << 30


def add_options(parser: Parser) -> None:
    def sizes(text: str) -> list[int]:
        return sorted(map(at_least(1), text.split(",")))

    parser.set_defaults(rounds=1, metaservers=METASERVERS)
    parser.add_argument("--files", type=sizes, default="2000000,20000000", metavar="N,...", help="sizes (%(default)s)")


def check_options(options: Namespace) -> str | None:
    return None if options.metaservers == METASERVERS else f"this suite needs {METASERVERS} metaservers"


def content(writer: int, number: int) -> bytes:
    return random.Random(f"{writer}/{number}").randbytes(FILE_BYTES)


class Job:
    """Writers that verify what they read, and time each system call."""

    def __init__(self, root: Path, name: str) -> None:
        self.root, self.name, self.done = root, name, threading.Event()
        self.written, self.call_seconds = [0] * WRITERS, list[float]()

    def timed[T](self, call: Callable[..., T], *arguments: object) -> T:
        begun = time.monotonic()
        result = call(*arguments)
        self.call_seconds.append(time.monotonic() - begun)
        return result

    def check(self, path: Path, expected: bytes) -> None:
        descriptor = self.timed(os.open, path, os.O_RDONLY)
        found = self.timed(os.read, descriptor, FILE_BYTES + 1)
        self.timed(os.close, descriptor)
        require(found == expected, f"{path} has wrong data")

    def write(self, writer: int) -> None:
        directory, choice = self.root / f"{self.name}-{writer}", random.Random(writer)
        directory.mkdir()
        units = [unit.name for unit in (self.root / "data").iterdir()]
        while not self.done.wait(PAUSE_SECONDS):
            number = self.written[writer]
            descriptor = self.timed(os.open, directory / str(number), os.O_WRONLY | os.O_CREAT | os.O_EXCL)
            self.timed(os.write, descriptor, content(writer, number))
            self.timed(os.close, descriptor)
            self.written[writer] += 1
            earlier = choice.randint(0, number)
            self.check(directory / str(earlier), content(writer, earlier))
            self.check(self.root / "data" / choice.choice(units) / "0" / dataset_file_name(0), b"x" * 100)

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        with ThreadPoolExecutor(WRITERS) as pool:
            writers = [pool.submit(self.write, writer) for writer in range(WRITERS)]
            try:
                while not all(self.written) and not any(writer.done() for writer in writers):
                    time.sleep(PAUSE_SECONDS)
                yield
            finally:
                self.done.set()
            for writer in writers:
                writer.result()

    def verify(self, root: Path) -> None:
        def is_right(file: tuple[int, int]) -> bool:
            return (root / f"{self.name}-{file[0]}" / str(file[1])).read_bytes() == content(*file)

        files = [(writer, number) for writer, count in enumerate(self.written) for number in range(count)]
        require(all(parallel(is_right, files, 32)), "a second mount reads wrong data from the job's files")


def log_indexes(port: int, kind: str) -> dict[str, float]:
    """Returns a server's committed or applied index by group, or nothing if it does not listen yet."""
    with contextlib.suppress(OSError):
        found = re.findall(rf'(?m)^curvefs_raft_{kind}_index{{\S*group="(\d+)"\S* (\d\S*)$', metrics_page(port))
        return {group: float(index) for group, index in found}
    return {}


def await_copy(cluster: Cluster, deadline: float) -> None:
    """Waits until the last metaserver has caught up in every group of the first one."""
    while True:
        committed = log_indexes(cluster.metrics_ports[0], "committed")
        time.sleep(0.5)
        applied = log_indexes(cluster.metrics_ports[-1], "applied")
        if committed and all(applied.get(group, -1) >= index for group, index in committed.items()):
            return
        require(cluster.servers[-1].poll() is None, f"the new metaserver exited:\n{cluster.servers[-1].logged()[-2000:]}")
        require(time.monotonic() < deadline, f"the copy exceeded --timeout: applied {applied} of {committed}")


def await_health(cluster: Cluster, deadline: float) -> None:
    while True:
        try:
            cluster.curvefs("cluster")
        except BenchError:
            if time.monotonic() > deadline:
                raise
        else:
            return


def disk_bytes(directory: Path) -> int:
    """Counts hard links once, and skips the files that RocksDB deletes meanwhile."""
    blocks: dict[int, int] = {}
    for parent, _, names in os.walk(directory):
        for name in names:
            with contextlib.suppress(FileNotFoundError):
                status = Path(parent, name).lstat()
                blocks[status.st_ino] = status.st_blocks
    return 512 * sum(blocks.values())


def measure(bench: Fixture, cluster: Cluster, size: int) -> None:
    def record(step: str, unit: str, value: float) -> None:
        row, smallest = (f"{count:,} files: {step}" for count in (size, bench.options.files[0]))
        bench.record(cluster, row, unit, value, reference=smallest)

    @contextlib.contextmanager
    def timed(step: str) -> Iterator[Json]:
        with bench.measure(cluster, f"{size:,} files: {step}", "s", operations=files, settle=False) as run:
            yield run
        record(f"{step}, for each file", "µs each", 1e6 * run["seconds"] / files)
        record(f"{step}, CPU for each file", "µs each", 1e6 * sum(run["cpu_seconds"].values()) / files)
        record(f"{step}, memory of a metaserver", "MiB", run["peak_mib"]["metaserver"] / METASERVERS)

    mount = cluster.mount("cache_size=0")
    files = build_tree(bench, mount, size)
    data, job = cluster.directory / str(METASERVERS), Job(mount.root, "copy")
    with job.running():
        deadline = time.monotonic() + bench.options.timeout
        cluster.servers[-1].stop()
        shutil.rmtree(data)
        cluster.servers[-1] = cluster.launch(cluster.commands[-1])
        with timed("copy"):
            await_copy(cluster, deadline)
        await_health(cluster, deadline)
    record("the job's longest call", "ms", 1e3 * max(job.call_seconds))
    record("files that the job wrote", "files", sum(job.written))
    record("rows and snapshots of a metaserver, for each file", "bytes", disk_bytes(cluster.directory / "1/groups") / files)
    record("data directory of a metaserver", "MiB", disk_bytes(cluster.directory / "1") / MIB)
    mount.unmount()
    mount = cluster.mount("cache_size=0")
    job.verify(mount.root)
    mount.unmount()
    with timed("backup") as run:
        charge(run, cluster.curvefs("fs", "backup", FILE_SYSTEM))
    with timed("fsck") as run:
        charge(run, cluster.curvefs("fsck", FILE_SYSTEM))
    record("fsck, memory of the command", "MiB", run["peak_mib"]["command"])


def run(bench: Fixture) -> None:
    os.environ.setdefault("CURVEFS_JAVA_FLAGS", "-XX:+TieredCompilation")
    needed = DISK_BYTES_SPARE + DISK_BYTES_PER_FILE * bench.options.files[-1] * METASERVERS
    require(shutil.disk_usage(bench.host.root).free > needed, f"--data needs {needed / 2**30:.0f} GiB of free space")
    for size in reversed(bench.options.files):
        for build in bench.turns(bench.builds):
            progress(f"{size:,} files on {build.name}")
            with bench.host.scope() as host:
                measure(bench, bench.cluster(build, host=host), size)
