"""Upper bounds for one mount on a host of 128 cores, 1 TiB and eight disks, calculated on any machine.

Each workload gets a new mount that sees such a host, with cache_size=30T and otherwise default options.
After a warm-up, it runs once. A row's figure is the lowest of three bounds:

Thread  The work divided by the CPU time of the busiest thread. A pool counts with its time divided by its
        size, and with its longest task.
Lock    The work divided by the CPU time for which the busiest lock of CurveFS or Caffeine was held.
Window  The store is slowed down, and the peak of its requests is divided by a request's time at
        --latency-millis and --mbps. Each memcached connection that has a block in flight at the peak
        counts as 5 Gbit/s, and each disk of the journal as 3 GiB/s. Cached reads have no window.

The bounds omit the kernel's and the JDK's locks, garbage collection, waits for disks, contention between
cores, and the metaservers. A window that grows with the link reaches only the size that the dataset and
this machine allow. With under 8 cores most code is compiled only by C1, unless CURVEFS_JAVA_FLAGS has
-XX:+TieredCompilation. The JSON key 'bounds' has the next busiest threads and locks too. It needs a JDK.
"""

import contextlib
import os
import random
import shutil
import socket
import threading
import uuid
from collections.abc import Callable, Iterator
from functools import cached_property
from pathlib import Path

from harness.cluster import FILE_SYSTEM, Cluster, Mount
from harness.fixture import Fixture
from harness.host import MIB, install, is_listening, progress, require, tool
from harness.large_host import LargeMount, build_agent, simulate_memory
from harness.options import Parser
from harness.report import Json, number
from harness.store import Store
from harness.workloads import Item, Load, dataset_file_name, make_parents

SMOKE = "--files=32 --reads=64 --threads=4 --mib=32 --save-mib=32 --shards=4 --blocks=2048"
GIB = 1 << 30
BLOCK_BYTES = 4 * MIB
FILE_BYTES = 80 << 10  # up to 64 KiB, a mount also asks the metaservers for a block whose GET is slow
RECORD_BYTES = 4096
DIRECTORIES = 16
STREAMS = 8
MEMCACHED_SERVERS = 8
FLOW_GIB_PER_SECOND = 5e9 / 8 / GIB  # the limit of one TCP connection in EC2
DISK_GIB_PER_SECOND = 3
SLOW_MEMCACHED = "500ms"  # a mount gives up on a server after 1 s
LINKS_PER_FILE = 50_000
SCANNERS = "scan|cache-(?!open)"  # omits the threads that load the classes
BOUNDS_KEPT = 5
TARGETS = {"GiB/s": 16, "files/s": 30_000, "reads/s": 500_000, "blocks/s": 50_000_000 / 60}


def add_options(parser: Parser) -> None:
    parser.set_defaults(rounds=1)
    parser.parts(*WORKLOADS)
    parser.count("--files", 8192, "number of small files")
    parser.count("--reads", 30_000, "reads of small files, and random reads")
    parser.count("--threads", 64, "number of readers for those")
    parser.count("--mib", 1024, "size of the large files that are read from caches", STREAMS)
    parser.count("--save-mib", 3072, "size of a save, and of the warmup of large files")
    parser.count("--shards", 32, "number of files in a save")
    parser.count("--blocks", 400_000, "blocks in the cache at a start")
    parser.count("--disks", 8, "number of cache directories")
    parser.count("--slow-millis", 2000, "latency of the slowed store; from 5000 on, mounts narrow their windows")
    parser.count("--slow-seconds", 20, "for how long the store or memcached is slowed")


class Workloads:
    """The workloads of one build. Their datasets are created on first use."""

    def __init__(self, bench: Fixture, cluster: Cluster, agent: Path) -> None:
        self.bench, self.cluster, self.agent = bench, cluster, agent
        self.host, self.options = bench.host, bench.options
        self.files = [Item(f"{i % DIRECTORIES}/{dataset_file_name(i)}", FILE_BYTES, i) for i in range(self.options.files)]
        self.streams = self.large_files(STREAMS, self.options.mib)
        self.store_settings = bench.store.control()

    def large_files(self, count: int, mib: int) -> Load:
        """They are equal, so that the store holds only one."""
        return Load(self.host, [Item(str(i), max(1, mib // count) * MIB) for i in range(count)], min(count, 256))

    @cached_property
    def writer(self) -> Mount:
        return self.cluster.mount("cache_size=0,nomemcached,memory_budget=512M")

    def dataset(self, name: str, files: Load) -> str:
        if not (directory := self.writer.root / name).exists():
            directory.mkdir()
            with self.bench.store.undelayed():
                files.run("create", directory)
        return name

    def small_dataset(self) -> str:
        if not (directory := self.writer.root / "small").exists():
            local = self.host.directory("small")
            make_parents(local, self.files)
            Load(self.host, self.files, 2).run("create", local)
            with self.bench.store.undelayed():
                self.cluster.curvefs("copy", local, directory)
        return directory.name

    @contextlib.contextmanager
    def disks(self) -> Iterator[list[Path]]:
        parent = self.host.directory("disks")
        yield [parent / str(i) for i in range(self.options.disks)]
        shutil.rmtree(parent)

    @contextlib.contextmanager
    def mount(self, options: str = "nomemcached", disks: list[Path] | None = None) -> Iterator[LargeMount]:
        with contextlib.nullcontext(disks) if disks else self.disks() as directories:
            mount = LargeMount(self.cluster, self.agent, directories, options)
            progress(f"mounted {mount.name} as on a large host")
            yield mount
            mount.unmount()

    @contextlib.contextmanager
    def row(self, mount: LargeMount, name: str, unit: str, threads: str = "", settle: bool = True) -> Iterator[Json]:
        """The block sets 'bytes' or 'operations', and may set 'window' to a dictionary of one description and its bound."""
        with self.bench.measure(mount, name, unit, settle=settle, target_value=TARGETS[unit]) as run:
            yield run
            work = run["bytes"] / GIB if unit == "GiB/s" else run["operations"]
            run["bounds"] = {
                kind: {name: work / seconds for name, seconds in list(times.items())[:BOUNDS_KEPT]}
                for kind, times in mount.serial_seconds(threads).items()
            }
            run["bounds"]["window"] = run.pop("window", {})
            run["value"] = min(bound for bounds in run["bounds"].values() for bound in bounds.values())
        for kind, bounds in run["bounds"].items():
            if bounds:
                progress(f"  {kind}: " + "; ".join(f"{name}: {number(bound)}" for name, bound in bounds.items()))

    def end_warm_up(self, mount: LargeMount) -> None:
        mount.await_idle()
        progress("the warm-up has ended")
        mount.serial_seconds()

    @contextlib.contextmanager
    def slowed(self, restore: Callable[[], object]) -> Iterator[None]:
        """Calls 'restore' once, after --slow-seconds at the latest, because a small window would take too long."""
        is_done = threading.Event()

        def expire() -> None:
            is_done.wait(self.options.slow_seconds)
            restore()

        timer = threading.Thread(target=expire)
        timer.start()
        try:
            yield
        finally:
            is_done.set()
            timer.join()

    def slow_down_store(self) -> None:
        self.bench.store.control("set", latency=f"{self.options.slow_millis}ms", keep=1)

    @contextlib.contextmanager
    def store_window(self, run: Json, request_bytes: int, work_per_request: float, earlier_peak: float = 0) -> Iterator[None]:
        store, latency, mbps = self.bench.store, self.store_settings["latency_seconds"], self.store_settings["mbps"]
        self.slow_down_store()
        with self.slowed(lambda: Store(store.url).control("set", latency=f"{latency:f}s", keep=1)):
            yield
        peak = max(earlier_peak, store.control(keep=1)["peak"])
        if seconds := latency + (request_bytes / mbps / 1e6 if mbps else 0):
            run["window"] = {f"{peak} requests": peak * work_per_request / seconds}

    def warmup(self, name: str, unit: str, dataset: str, files: Load) -> None:
        request_bytes = min(BLOCK_BYTES, files.bytes // files.count)
        with self.mount() as mount:
            part = [mount.root / dataset / str(i) for i in range(1 + min(files.count, DIRECTORIES) // 8)]
            self.cluster.curvefs("warmup", "add", *part)
            mount.drop_caches()
            self.end_warm_up(mount)
            with self.row(mount, name, unit) as run:
                run |= {"bytes": files.bytes, "operations": files.count}
                with self.store_window(run, request_bytes, request_bytes / GIB if unit == "GiB/s" else 1):
                    mount.cache("warm", mount.root / dataset)
                require(self.bench.store.control(keep=1)["sent"] >= files.bytes, "the warmup found data in a cache")

    def small_warmup(self) -> None:
        self.warmup("warmup of small files", "files/s", self.small_dataset(), Load(self.host, self.files, 1))

    def large_warmup(self) -> None:
        shards = self.large_files(self.options.shards, self.options.save_mib)
        self.warmup("warmup of large files", "GiB/s", self.dataset("shards", shards), shards)

    def cached_reads(self, name: str, unit: str, dataset: str, load: Load, operation: str) -> None:
        with self.mount() as mount:
            directory = mount.root / dataset
            mount.cache("warm", directory)

            def drop_memory() -> None:
                mount.drop_caches(only_memory=True)
                self.bench.drop_page_cache(directory, only_files=True)

            drop_memory()
            load.run(operation, directory)
            drop_memory()
            self.end_warm_up(mount)
            with self.row(mount, name, unit) as run:
                run |= load.run(operation, directory)

    def small_reads(self) -> None:
        load = Load(self.host, random.Random(1).choices(self.files, k=self.options.reads), self.options.threads)
        self.cached_reads("cached small files", "files/s", self.small_dataset(), load, "reread")

    def large_reads(self) -> None:
        self.cached_reads("cached large files", "GiB/s", self.dataset("streams", self.streams), self.streams, "read")

    def random_reads(self) -> None:
        file = self.large_files(1, self.options.mib)
        offsets = range(0, file.bytes, RECORD_BYTES)
        chosen = random.Random(1).sample(offsets, min(len(offsets), self.options.reads))
        load = Load(self.host, [Item("0", RECORD_BYTES, offset=offset) for offset in chosen], self.options.threads)
        self.cached_reads("random 4 KiB reads of one file", "reads/s", self.dataset("records", file), load, "record")

    def save_shards(self, mount: LargeMount, mib: int) -> Json:
        directory = mount.root / uuid.uuid4().hex
        directory.mkdir()
        return self.large_files(self.options.shards, mib).run("create", directory)

    def save(self) -> None:
        with self.mount() as mount:
            self.save_shards(mount, self.options.save_mib // 6)
            self.end_warm_up(mount)
            with self.row(mount, "save", "GiB/s") as run, self.store_window(run, BLOCK_BYTES, BLOCK_BYTES / GIB):
                run |= self.save_shards(mount, self.options.save_mib)

    def writeback(self) -> None:
        """The store is slow during the save, so that most of the upload follows it."""
        with self.mount("nomemcached,writeback") as mount:
            self.save_shards(mount, self.options.save_mib // 6)
            self.cluster.curvefs("writeback", "wait", mount.root)
            self.end_warm_up(mount)
            with self.row(mount, "save with write-back", "GiB/s", settle=False) as save:
                self.slow_down_store()
                save |= self.save_shards(mount, self.options.save_mib)
                sizes = [journal_bytes(disk) for disk in mount.disks]
                disks = f"{sum(map(bool, sizes))} of {len(sizes)} disks"
                save["window"] = {disks: DISK_GIB_PER_SECOND * sum(sizes) / max(sizes)}
            with self.row(mount, "upload of the journal", "GiB/s", settle=False) as run:
                run["bytes"] = max(BLOCK_BYTES, save["bytes"] - save["store_bytes"])
                with self.store_window(run, BLOCK_BYTES, BLOCK_BYTES / GIB, save["peak_requests"]):
                    self.cluster.curvefs("writeback", "wait", mount.root)

    @cached_property
    def memcached_ports(self) -> tuple[int, int]:
        """Binds the file system to the servers of far-memcached.go. Returns its control port, and the real server's port."""
        install("memcached:memcached")
        control = self.host.ports(2 + MEMCACHED_SERVERS)
        addresses = [f"127.0.0.1:{control + i}" for i in range(2 + MEMCACHED_SERVERS)]
        arguments = "-u", "root", "-l", "127.0.0.1", "-p", control + 1, "-m", 2 * self.options.mib + 256
        self.host.start("memcached", "memcached", *arguments).wait_until(lambda: is_listening(control + 1))
        self.host.start("far-memcached", tool("far-memcached.go"), *addresses).wait_until(lambda: is_listening(control))
        self.cluster.curvefs("cachecluster", "add", "bench", ",".join(addresses[2:]))
        self.cluster.curvefs("cachecluster", "bind", "bench", "--fs", FILE_SYSTEM)
        return control, control + 1

    def memcached_row(self, mount: LargeMount, name: str, verb: str, transfer: Callable[[], Json]) -> None:
        relay, peaks = Store(f"127.0.0.1:{self.memcached_ports[0]}"), dict[str, float]()
        mount.drop_caches()
        self.end_warm_up(mount)
        with self.row(mount, name, "GiB/s") as run:
            relay.control("set", verb=verb, latency=SLOW_MEMCACHED)
            with self.slowed(lambda: peaks.update(relay.control("set"))):
                run |= transfer()
            require(peaks["peak_connections"], f"memcached received no {verb} of a block")
            window = f"{peaks['peak_connections']} connections, {peaks['peak_bytes'] // MIB} MiB"
            run["window"] = {window: peaks["peak_connections"] * FLOW_GIB_PER_SECOND}

    def memcached(self) -> None:
        dataset, port = self.dataset("streams", self.streams), self.memcached_ports[1]

        def fill() -> Json:
            with socket.create_connection(("127.0.0.1", port), 60) as server:
                server.sendall(b"flush_all\r\n")
                server.recv(100)
            self.cluster.curvefs("warmup", "add", "--storage", "memcached", mount.root / dataset)
            return {"bytes": self.streams.bytes}

        def read() -> Json:
            self.bench.drop_page_cache(mount.root / dataset, only_files=True)
            return self.streams.run("read", mount.root / dataset)

        for name, verb, transfer in ("filling memcached", "set", fill), ("reading memcached", "get", read):
            with self.mount("") as mount:  # a new one, because downloads from the store enlarge the window
                transfer()
                self.memcached_row(mount, name, verb, transfer)

    def start(self) -> None:
        with self.disks() as disks:
            self.cluster.mount(f"nomemcached,cache_dir={':'.join(map(str, disks))}").unmount()  # creates the directories
            for i, disk in enumerate(disks):
                add_blocks(next(disk.glob("*/blocks")), range(1 + i, 1 + self.options.blocks, len(disks)))
            with self.mount(disks=disks) as mount, self.row(mount, "start with a full cache", "blocks/s", SCANNERS) as run:
                mount.await_idle()
                run["operations"] = mount.counters()["curvefs.cache.blocks{tier=disk}"]
                require(run["operations"] == self.options.blocks, f"the mount found {run['operations']} blocks")


def journal_bytes(disk: Path) -> int:
    total = 0
    for path in disk.glob("writeback*/**/*"):
        with contextlib.suppress(FileNotFoundError):  # it was uploaded
            total += path.stat().st_size if path.is_file() else 0
    return total


def add_blocks(directory: Path, slices: range) -> None:
    """Adds blocks of one byte to a disk cache. Most are hard links, which are faster to create."""
    for shard in range(256):
        (directory / f"{shard:02x}").mkdir(0o700, exist_ok=True)
    original = ""
    for i, slice_id in enumerate(slices):
        index = (i - slice_id) % 256  # the sum of both selects the subdirectory
        path = f"{directory}/{i % 256:02x}/{slice_id}_{index}_1"
        if i % LINKS_PER_FILE:
            os.link(original, path)
        else:
            Path(original := path).write_bytes(b"x")


WORKLOADS = {
    "small-warmup": Workloads.small_warmup,
    "large-warmup": Workloads.large_warmup,
    "memcached": Workloads.memcached,
    "save": Workloads.save,
    "writeback": Workloads.writeback,
    "small-reads": Workloads.small_reads,
    "large-reads": Workloads.large_reads,
    "random-reads": Workloads.random_reads,
    "start": Workloads.start,
}


def run(bench: Fixture) -> None:
    clusters = [bench.cluster(build) for build in bench.builds]
    agent = build_agent(bench.host)
    simulate_memory(bench.host)
    systems = [Workloads(bench, cluster, agent) for cluster in clusters]
    for name in bench.options.only:
        for workloads in bench.turns(systems):
            WORKLOADS[name](workloads)
