"""How many simulated accelerators a mount feeds, cold and cached, beside a local disk.

The suite borrows the parameters that MLPerf Storage (https://github.com/mlcommons/storage) gives
for a B200. Its figures are not MLPerf results: the datasets are small, the files have equal sizes,
and nothing is decoded.

Each simulated accelerator has its own worker processes, which read whole files in shuffled order.
All accelerators wait for a batch and then sleep for a step. The suite runs an epoch with 1, 2, 4
and more accelerators, until their utilization, the share of the time spent in steps, is below the
required one. "Accelerators fed" is the highest product of their number and utilization, so a figure
below 1 is the utilization of a single accelerator.

The page cache is dropped before each epoch. The local disk is the one under --data, which also
holds the cache. --states selects the epochs:

  cold (default)    From the store
  cached (default)  From the disk cache, after a warmup
  buffered          Like cached, with Python's default open and one read, as a user who does not own
                    the files
  snapshot          Like cached, through a snapshot. Other file systems repeat cached. Add -o
                    passthrough to measure that option

--limit adds a column for local-fuse.c, a minimal C program that serves the files of the local disk.
It needs libfuse3-dev. --retinanet-accelerators 8 skips the epochs with fewer accelerators, which
last longest. --volume-mbps adds a column for a file system on an NBD volume of that speed.
"""

import multiprocessing
import os
import random
import shutil
import signal
import time
from argparse import Namespace
from multiprocessing.synchronize import Barrier
from pathlib import Path
from typing import NamedTuple

from harness.cluster import FILE_SYSTEM, Directory, Mount, detach
from harness.fixture import Fixture
from harness.host import MIB, install, parallel, progress, require, tool
from harness.options import Parser

SMOKE = "--only=retinanet --retinanet-files=48 --latency-millis=0"
BLOCK = random.Random(1).randbytes(4 * MIB)
BATCHES_AHEAD_PER_WORKER = 2  # as in PyTorch's DataLoader
PROCESSES = multiprocessing.get_context("fork")
NOBODY = 65534
# The name of each state's rows.
STATES = {"cold": "cold", "cached": "cached", "buffered": "cached, buffered, another user", "snapshot": "cached, snapshot"}


class Model(NamedTuple):
    file_bytes: int
    batch_files: int
    step_seconds: float
    workers: int
    utilization_min: float


# The parameters of MLPerf Storage for a B200.
MODELS = {"unet3d": Model(146_600_628, 7, 0.162, 4, 0.90), "retinanet": Model(322_957, 24, 0.04755, 8, 0.85)}


def write_sample(path: Path, size: int) -> None:
    with path.open("wb") as file:
        file.writelines(memoryview(BLOCK)[: size - at] for at in range(0, size, len(BLOCK)))
        file.flush()
        os.fsync(file.fileno())


def read_sample(path: Path, size: int, piece: bytearray) -> None:
    total = 0
    with path.open("rb", buffering=0) as file:
        while count := file.readinto(piece):
            require(BLOCK.startswith(piece[: min(count, 16)], total % len(BLOCK)), f"wrong data in {path}")
            total += count
    require(total == size, f"{path} has {total} bytes instead of {size}")


def read_buffered(path: Path, size: int) -> None:
    """Reads as most data loaders do, with Python's defaults."""
    with path.open("rb") as file:
        data = file.read()
    require(len(data) == size and data.startswith(BLOCK[:16]), f"wrong data in {path}")


class Loader:
    """The worker processes of one accelerator."""

    def __init__(self, model: Model, files: list[Path], start: Barrier, is_buffered: bool) -> None:
        self.model, self.is_buffered, self.ready = model, is_buffered, PROCESSES.Semaphore(0)
        self.room = PROCESSES.Semaphore(BATCHES_AHEAD_PER_WORKER * model.workers * model.batch_files)
        shares = [files[i :: model.workers] for i in range(model.workers)]
        self.workers = [PROCESSES.Process(target=self.work, args=(share, start)) for share in shares]

    def work(self, files: list[Path], start: Barrier) -> None:
        signal.signal(signal.SIGINT, signal.SIG_DFL)
        piece = bytearray(min(MIB, self.model.file_bytes))
        if self.is_buffered:
            os.setgid(NOBODY)
            os.setuid(NOBODY)
        start.wait()
        for path in files:
            self.room.acquire()
            if self.is_buffered:
                read_buffered(path, self.model.file_bytes)
            else:
                read_sample(path, self.model.file_bytes, piece)
            self.ready.release()

    def take_batch(self, deadline: float) -> None:
        for _ in range(self.model.batch_files):
            while not self.ready.acquire(timeout=1):
                require(not any(worker.exitcode for worker in self.workers), "a worker process failed")
                require(time.monotonic() < deadline, "the epoch exceeded --timeout")
            self.room.release()


def epoch(bench: Fixture, system: Directory, name: str, state: str, files: list[Path], accelerators: int) -> float:
    """Returns the utilization of the accelerators, which take each step together."""
    model, row = MODELS[name], f"{name}, {STATES[state]}"
    steps = len(files) // model.batch_files // accelerators
    order = random.Random(bench.round).sample(files, steps * model.batch_files * accelerators)
    start = PROCESSES.Barrier(accelerators * model.workers + 1)
    loaders = [Loader(model, order[i::accelerators], start, state == "buffered") for i in range(accelerators)]
    with bench.host.scope() as host:
        for worker in (worker for loader in loaders for worker in loader.workers):
            worker.start()
            host.callback(worker.join)
            host.callback(worker.kill)
        with bench.measure(system, f"{row}, {accelerators} simulated", "MB/s", bytes=len(order) * model.file_bytes) as run:
            start.wait(host.timeout)
            begun = time.monotonic()
            for step in range(steps):
                # The last step is left out, because it would overlap the first batch of the next epoch.
                time.sleep(model.step_seconds if step else 0)
                for loader in loaders:
                    loader.take_batch(begun + host.timeout)
            utilization = min(1, steps * model.step_seconds / (time.monotonic() - begun))
            run |= {"utilization": utilization, "cold": state == "cold" and bool(system.commands)}
    return utilization


def measure(bench: Fixture, system: Directory, name: str, state: str, files: list[Path]) -> None:
    """Doubles the accelerators until they wait too long or the dataset has no batch for each."""
    model, directory, fed = MODELS[name], files[0].parent, 0.0
    accelerators = min(getattr(bench.options, f"{name}_accelerators"), len(files) // model.batch_files)
    while accelerators * model.batch_files <= len(files):
        bench.expire_attributes()
        if state == "cold":
            system.cache("evict", directory)
        bench.drop_page_cache(directory)
        utilization = epoch(bench, system, name, state, files, accelerators)
        fed = max(fed, accelerators * utilization)
        if utilization < model.utilization_min:
            break
        accelerators *= 2
    else:
        progress(f"warning: {system.name} may feed more accelerators: raise --{name}-files")
    bench.record(system, f"{name}, {STATES[state]}", "accelerators fed", fed)


def add_options(parser: Parser) -> None:
    parser.set_defaults(rounds=1)
    parser.peers()
    parser.parts(*MODELS)
    for name, files in ("unet3d", 28), ("retinanet", 3840):
        parser.count(f"--{name}-files", files, f"files of {MODELS[name].file_bytes:,} bytes", MODELS[name].batch_files)
        parser.count(f"--{name}-accelerators", 1, "accelerators in the first epoch")
    states_help = f"some of {', '.join(STATES)} (cold cached)"
    parser.add_argument("--states", nargs="+", choices=STATES, default=["cold", "cached"], metavar="STATE", help=states_help)
    parser.count("--volume-mbps", None, "also measure an NBD volume whose reads are limited to this many MB/s")
    parser.flag("--limit", "also serve the local files with local-fuse.c, which shows this machine's limit")


def write_dataset(options: Namespace, system: Directory, name: str) -> list[Path]:
    progress(f"writing the {name} dataset of {system.name}")
    (system.root / name).mkdir()
    files = [system.root / name / f"sample-{i}" for i in range(getattr(options, f"{name}_files"))]
    parallel(lambda path: write_sample(path, MODELS[name].file_bytes), files, 8)
    return files


def take_snapshot(system: Directory, files: list[Path]) -> list[Path]:
    """Returns the paths of the files in a new snapshot. Other systems than CurveFS keep their paths."""
    if not isinstance(system, Mount):
        return files
    system.cluster.curvefs("snapshot", "create", files[0].parent, "epoch")
    return [Path(f"{path.parent}.snapshots", "epoch", path.name) for path in files]


def mount_limit(bench: Fixture, local: Directory) -> Directory:
    require(Path("/usr/include/fuse3").exists(), "--limit needs the headers of libfuse 3: install libfuse3-dev")
    program, root = tool("local-fuse.c", "-I/usr/include/fuse3", "-lfuse3"), bench.host.directory("limit")
    process = bench.host.start("local-fuse", program, local.root, root)
    bench.host.callback(detach, root)
    process.wait_until(lambda: "mounted" in process.logged())
    return Directory("C program", bench.host, root)


def mount_volume(bench: Fixture, rate_file: Path) -> Mount:
    """The volume is limited to the bits per second in the file, where 0 is no limit."""
    install("nbdkit:nbdkit")
    image, socket = rate_file.with_name("image"), rate_file.with_name("socket")
    bench.host.run("truncate", "-s", "1T", image)
    plugin = "--filter=rate", "file", image, f"rate-file={rate_file}"
    bench.host.start("nbdkit", "nbdkit", "--foreground", "--unix", socket, *plugin).wait_until(socket.exists)
    cluster = bench.cluster(bench.builds[0], empty=True)
    cluster.name = "on a volume"
    cluster.curvefs("fs", "create", FILE_SYSTEM, "--volume", f"nbd+unix:///?socket={socket}")
    return cluster.mount()


def run(bench: Fixture) -> None:
    options, local = bench.options, Directory("local disk", bench.host, bench.host.directory("local"))
    writable, states = [*bench.systems(), local], [state for state in STATES if state in options.states]
    limits = [mount_limit(bench, local)] if options.limit else []
    rate_file = bench.host.directory("volume") / "rate"
    if options.volume_mbps:
        writable.insert(1, mount_volume(bench, rate_file))
    if "buffered" in states:
        os.umask(0o022)
        for system in writable:
            system.root.chmod(0o755)
    for name in options.only:
        rate_file.write_text("0")
        with bench.store.undelayed():
            datasets = {system: write_dataset(options, system, name) for system in writable}
        rate_file.write_text(str(8_000_000 * (options.volume_mbps or 0)))
        datasets |= {limit: [limit.root / name / path.name for path in datasets[local]] for limit in limits}
        snapshots = {system: take_snapshot(system, files) for system, files in datasets.items() if "snapshot" in states}
        warm: set[Directory] = set()
        for system in bench.turns([*datasets]):
            for state in states:
                if state == "cold":
                    warm.discard(system)
                elif system not in warm:
                    system.cache("warm", system.root / name)
                    warm.add(system)
                measure(bench, system, name, state, (snapshots if state == "snapshot" else datasets)[system])
        for system in writable:
            system.cache("evict", system.root / name)
            shutil.rmtree(system.root / name)
