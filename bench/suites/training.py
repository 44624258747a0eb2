"""How many simulated accelerators a mount feeds, cold and cached, beside a local disk."""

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

from harness.cluster import Directory
from harness.fixture import Fixture
from harness.host import MIB, parallel, progress, require
from harness.options import Parser

SMOKE = "--only=retinanet --retinanet-files=48 --latency-millis=0"
BLOCK = random.Random(1).randbytes(4 * MIB)
BATCHES_AHEAD_PER_WORKER = 2  # as in PyTorch's DataLoader
PROCESSES = multiprocessing.get_context("fork")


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


class Loader:
    """The worker processes of one accelerator."""

    def __init__(self, model: Model, files: list[Path], start: Barrier) -> None:
        self.model, self.ready = model, PROCESSES.Semaphore(0)
        self.room = PROCESSES.Semaphore(BATCHES_AHEAD_PER_WORKER * model.workers * model.batch_files)
        shares = [files[i :: model.workers] for i in range(model.workers)]
        self.workers = [PROCESSES.Process(target=self.work, args=(share, start)) for share in shares]

    def work(self, files: list[Path], start: Barrier) -> None:
        signal.signal(signal.SIGINT, signal.SIG_DFL)
        piece = bytearray(min(MIB, self.model.file_bytes))
        start.wait()
        for path in files:
            self.room.acquire()
            read_sample(path, self.model.file_bytes, piece)
            self.ready.release()

    def take_batch(self, deadline: float) -> None:
        for _ in range(self.model.batch_files):
            while not self.ready.acquire(timeout=1):
                require(not any(worker.exitcode for worker in self.workers), "a worker process failed")
                require(time.monotonic() < deadline, "the epoch exceeded --timeout")
            self.room.release()


def epoch(bench: Fixture, system: Directory, row: str, model: Model, files: list[Path], accelerators: int) -> float:
    """Returns the utilization of the accelerators, which take each step together."""
    steps = len(files) // model.batch_files // accelerators
    order = random.Random(bench.round).sample(files, steps * model.batch_files * accelerators)
    start = PROCESSES.Barrier(accelerators * model.workers + 1)
    loaders = [Loader(model, order[i::accelerators], start) for i in range(accelerators)]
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
            run |= {"utilization": utilization, "cold": row.endswith("cold") and bool(system.commands)}
    return utilization


def measure(bench: Fixture, system: Directory, name: str, state: str, files: list[Path]) -> None:
    """Doubles the accelerators until they wait too long or the dataset has no batch for each."""
    model, directory, accelerators, fed = MODELS[name], files[0].parent, 1, 0.0
    if state == "cached":
        system.cache("warm", directory)
    while accelerators * model.batch_files <= len(files):
        bench.expire_attributes()
        if state == "cold":
            system.cache("evict", directory)
        bench.drop_page_cache(directory)
        utilization = epoch(bench, system, f"{name}, {state}", model, files, accelerators)
        fed = max(fed, accelerators * utilization)
        if utilization < model.utilization_min:
            break
        accelerators *= 2
    else:
        progress(f"warning: {system.name} may feed more accelerators: raise --{name}-files")
    bench.record(system, f"{name}, {state}", "accelerators fed", fed)


def add_options(parser: Parser) -> None:
    parser.set_defaults(rounds=1)
    parser.peers()
    parser.parts(*MODELS)
    for name, files in ("unet3d", 28), ("retinanet", 3840):
        parser.count(f"--{name}-files", files, f"files of {MODELS[name].file_bytes:,} bytes", MODELS[name].batch_files)


def write_dataset(options: Namespace, system: Directory, name: str) -> list[Path]:
    progress(f"writing the {name} dataset of {system.name}")
    (system.root / name).mkdir()
    files = [system.root / name / f"sample-{i}" for i in range(getattr(options, f"{name}_files"))]
    parallel(lambda path: write_sample(path, MODELS[name].file_bytes), files, 8)
    return files


def run(bench: Fixture) -> None:
    systems = [*bench.systems(), Directory("local disk", bench.host, bench.host.directory("local"))]
    for name in bench.options.only:
        with bench.store.undelayed():
            datasets = {system: write_dataset(bench.options, system, name) for system in systems}
        for system in bench.turns(systems):
            for state in "cold", "cached":
                measure(bench, system, name, state, datasets[system])
        for system in systems:
            system.cache("evict", system.root / name)
            shutil.rmtree(system.root / name)
