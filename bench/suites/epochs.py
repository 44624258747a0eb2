"""Shuffled epochs from the store, memcached, the disk cache and the page cache, beside a local directory.

Eight threads read and verify shuffled epochs. The files are 20,000 files of 4 to 200 KiB. Four
files of 256 MiB are read as records of 128 KiB to 1 MiB, and whole as shards. The mounts have the
options for an immutable dataset, and the store's link carries 256 MiB/s. Only the warm and local
epochs are repeated in rounds.

  cold              Nothing is cached by the mount, its host or memcached.
  s3_alone          There is no mount. A minimal client in Python fetches the same objects with the
                    concurrency of a warmup.
  warmup_ahead      As cold, but curvefs warmup add --detached has just been started for the same
                    order.
  second_host       The second mount has nothing cached, and memcached has everything.
  warm_disk         The disk cache has everything. The memory tier and the kernel's pages of the
                    mount and of the cache files are dropped; metadata stays cached.
  warm_page_cache   The state that the warm_disk epoch left.
  local_disk        The same files in a local directory. Their pages are dropped; metadata stays
                    cached.
  local_page_cache  The state that the local_disk epoch left.
"""

import contextlib
import itertools
import os
import random
import re
import socket
from argparse import Namespace

from harness.cluster import Build, Directory, Mount, System
from harness.fixture import Fixture
from harness.host import MIB, parallel, progress, require
from harness.options import Parser, size
from harness.report import Json
from harness.store import Store
from harness.workloads import Item, Load, make_parents

SMOKE = "--files=30 --large-files=1 --large-size=2M"
SAMPLE_BYTES_MIN, SAMPLE_BYTES_MAX = 4 << 10, 200 << 10
IMMUTABLE = "ro,attr_timeout=3600,entry_timeout=3600,open_cache=3600"
REFERENCES = {"warmup_ahead": "s3_alone", "second_host": "cold", "warm_disk": "local_disk", "warm_page_cache": "local_page_cache"}


def add_options(parser: Parser) -> None:
    add = parser.add_argument
    kernel = [int(part) for part in re.findall(r"\d+", os.uname().release)]
    fastest = f"{'passthrough' if kernel >= [6, 9] else 'no_open'},{IMMUTABLE}"
    parser.flag("--short", "4000 small files, and large files of 128 MiB")
    parser.count("--files", None, "number of small files (20000)")
    parser.count("--large-files", 4, "number of large files", 0)
    add("--large-size", type=size, metavar="SIZE", help="size of each large file (256M)")
    parser.count("--readers", 8, "threads that read an epoch")
    parser.count("--warmup-threads", 16, "threads of a warmup, and of the bare S3 client")
    add("--s3-bandwidth", type=size, default="256M", metavar="SIZE", help="of the store's link; 0: no limit (256M)")
    add("--mount-options", default=fastest, metavar="OPTIONS", help="of the readers (%(default)s)")
    add("--seed", type=int, default=1, help="of the sizes, contents and orders (1)")


def check_options(options: Namespace) -> str | None:
    options.files = options.files or (4000 if options.short else 20_000)
    if options.large_size is None:
        options.large_size = (128 if options.short else 256) * MIB
    return "--large-size must be at least 1M" if options.large_size < MIB else None


def dataset(options: Namespace) -> dict[str, list[Item]]:
    """Returns small files of log-uniform sizes, the records of the large files, and the large files."""
    rng, records = random.Random(options.seed), []
    seeds = itertools.count(rng.randrange(1 << 30))
    sizes = (SAMPLE_BYTES_MIN * (SAMPLE_BYTES_MAX / SAMPLE_BYTES_MIN) ** rng.random() for _ in range(options.files))
    files = [Item(f"class-{100 * i // options.files}/{i}", int(length), next(seeds)) for i, length in enumerate(sizes)]
    shards = [Item(f"shards/{i}", options.large_size, next(seeds)) for i in range(options.large_files)]
    for shard in shards:
        offset = 0
        while length := min(rng.randrange(128 << 10, MIB + 1, 4096), shard.length - offset):
            records.append(shard._replace(offset=offset, length=length))
            offset += length
    return {"files": files, "records": records, "shards": shards}


class Epochs:
    """A cluster with memcached, and two mounts that act as two hosts."""

    def __init__(self, bench: Fixture, build: Build, files: list[Item]) -> None:
        self.bench, self.options, self.cluster = bench, bench.options, bench.cluster(build)
        self.rng = random.Random(self.options.seed)
        load = Load(bench.host, files, self.options.readers)
        bench.results["dataset_bytes"] = load.bytes
        self.memcached = self.cluster.add_memcached([["-m", max(128, load.bytes * 3 // 4 // MIB)]] * 2)
        self.local, writer = Directory(build.name, bench.host, bench.host.directory("local")), self.cluster.mount()
        progress("writing the dataset")
        with bench.store.undelayed():
            for target in writer, self.local:
                make_parents(target.root, files)
                load.run("create", target.root)
            writer.unmount()
            self.first, self.second = (self.cluster.mount(self.options.mount_options) for _ in range(2))
            jit_warmup = Load(bench.host, files[:2000] + files[-1:], self.options.readers)
            for mount in [self.first, self.second] * min(6, len(files) // 500):
                for only_memory in False, True:
                    mount.drop_caches(only_memory)
                    jit_warmup.run("read", mount.root)

    def row(self, system: System, part: str, step: str) -> contextlib.AbstractContextManager[Json]:
        name, reference = (f"{part}: {text.replace('_', ' ')}" for text in (step, REFERENCES.get(step, step)))
        fields = {"part": part, "step": step, "reference": reference if step in REFERENCES else ""}
        return self.bench.measure(system, name, "ops/s" if part == "files" else "MiB/s", **fields)

    def epoch(self, system: Directory, part: str, items: list[Item], step: str) -> None:
        order = self.rng.sample(items, len(items))
        load = Load(self.bench.host, order, self.options.readers)
        with self.row(system, part, step) as run:
            job = self.warm(order, "disk", "--detached") if step == "warmup_ahead" else ""
            run |= load.run("record" if part == "records" else "read", system.root)
        if job:
            self.cluster.curvefs("warmup", "status", job, "--watch", "--mount", system.root)

    def warm(self, items: list[Item], tier: str, *more: str) -> str:
        paths = self.cluster.directory / "paths"
        paths.write_text("".join(dict.fromkeys(f"{self.first.root}/{item.path}\n" for item in items)))
        options = "--filelist", paths, "--storage", tier, "--threads", self.options.warmup_threads
        return self.cluster.curvefs("warmup", "add", *options, *more).output.strip()

    def make_cold(self, mount: Mount, memcached: bool) -> None:
        for port in self.memcached if memcached else []:
            with socket.create_connection(("127.0.0.1", port), timeout=10) as server:
                server.sendall(b"flush_all\r\n")
                require(server.recv(16) == b"OK\r\n", "memcached refused flush_all")
        mount.drop_caches()
        # A remount drops the kernel's entries. The variable selects the system call that accepts FUSE's options.
        self.bench.host.run("env", "LIBMOUNT_FORCE_MOUNT2=always", "mount", "-i", "-o", "remount", mount.root)
        self.bench.expire_attributes()

    def store_alone(self, part: str) -> None:
        store, bucket, threads = self.bench.store, self.cluster.bucket, self.options.warmup_threads
        blocks = {key: length for key, length in store.objects(bucket).items() if "/data/" in key}
        keys = [key for key, length in blocks.items() if (length <= SAMPLE_BYTES_MAX) == (part == "files")]
        connections = [Store(store.url) for _ in range(threads)]
        parallel(Store.control, connections, threads)  # connects them

        def fetch(thread: int) -> int:
            return sum(len(connections[thread].request("GET", f"{bucket}/{key}")) for key in keys[thread::threads])

        with self.row(self.local, part, "s3_alone") as run:
            run |= {"operations": len(keys), "bytes": sum(parallel(fetch, range(threads), threads))}

    def cold_epochs(self, part: str, items: list[Item]) -> None:
        self.store_alone(part)
        for step in "cold", "warmup_ahead":
            self.make_cold(self.first, memcached=True)
            self.epoch(self.first, part, items, step)
        self.warm(items, "memcached")
        self.make_cold(self.second, memcached=False)
        self.epoch(self.second, part, items, "second_host")
        self.warm(items, "disk")

    def warm_epochs(self, system: Directory, part: str, items: list[Item]) -> None:
        self.bench.drop_page_cache(system.root, only_files=True)
        if isinstance(system, Mount):
            system.drop_caches(only_memory=True)
            self.bench.drop_page_cache(system.cache_dir, only_files=True)
            self.bench.expire_attributes()
        for tier in "disk", "page_cache":
            self.epoch(system, part, items, f"{'local' if system is self.local else 'warm'}_{tier}")


def run(bench: Fixture) -> None:
    parts = dataset(bench.options)
    setups = [Epochs(bench, build, parts["files"] + parts["shards"]) for build in bench.builds]
    with bench.store.settings(link=bench.options.s3_bandwidth):
        for part in filter(parts.get, parts):
            for setup in setups:
                setup.cold_epochs(part, parts[part])
            for setup, system in bench.turns([(each, system) for each in setups for system in (each.local, each.first)]):
                setup.warm_epochs(system, part, parts[part])
