"""Round trips and bytes of a job on a mount that is far from the metaservers and the store.

A nearby mount writes the datasets. For each distance, a new mount then starts in a network
namespace, from which a relay reaches the metaservers and the store. The relay adds the round-trip
time to the store's own latency, and has no bandwidth limit, loss or TCP slow start. The mount
belongs to a site with one memcached server. With --no-site, and for a --baseline, it has neither.
The default is one round.

  epochs       A listing of 2,000 samples of 112 KB, and two shuffled epochs with 16 threads. At a
               site, also the first epoch of a second host
  warmup       A warmup of another such dataset, and an epoch 12 s later (--quiet-seconds)
  numpy        import numpy, cold and again
  checkpoint   Eight threads write shards of 1 MiB, and their directory is renamed
  log, create  50 times open, append and close; 50 small files, one at a time

Each run has millis, requests by operation, link_bytes_sent, link_bytes_received and round_trips.
Round trips are sequential: everything that the site sends within one round-trip time counts as one.
A busy machine therefore hardly changes the count of a program that does one thing at a time.
Heartbeats and lease polls are left out of requests, but add a round trip if the link is otherwise
idle.
"""

import contextlib
import os
import random
import shutil
import sys
import time
import zipfile
from argparse import Namespace
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

from harness.cluster import LIVENESS, Build, Mount, server_counters
from harness.fixture import Fixture
from harness.host import HOME, MIB, Host, Process, install, parallel, progress, require
from harness.link import Link
from harness.options import Parser, at_least
from harness.report import Json
from harness.workloads import numpy_wheel

SMOKE = "--millis=20 --files=40 --writes=5 --quiet-seconds=0"
SAMPLES = [random.Random(seed).randbytes(112_000) for seed in range(7)]
DIRECTORIES = 20
READERS = 16
SHARDS = 8
DATASETS = {"epochs": "cold", "warmup": "warmed"}


def sample_path(dataset: Path, number: int) -> Path:
    return dataset / str(number % DIRECTORIES) / str(number)


def install_numpy(host: Host) -> Path:
    """Returns a local directory with numpy and its bytecode, without its tests."""
    directory = host.directory("numpy")
    with zipfile.ZipFile(numpy_wheel(host)) as wheel:
        wheel.extractall(directory, [name for name in wheel.namelist() if "/tests/" not in name and not name.endswith(".pyi")])
    host.run(sys.executable, "-m", "compileall", "-q", directory)
    return directory


class Home:
    """A cluster whose datasets a nearby mount has written."""

    def __init__(self, bench: Fixture, build: Build, numpy: Path | None) -> None:
        self.bench, self.options, self.cluster = bench, bench.options, bench.cluster(build)
        self.has_sites = build.home == HOME and not self.options.no_site
        mount = self.cluster.mount("cache_size=0")
        progress(f"writing the datasets of {build.name}")
        for name in filter(None, map(DATASETS.get, self.options.only)):
            self.write_dataset(mount.root / name)
        if numpy:
            copies: list[tuple[str, str]] = []
            shutil.copytree(numpy, mount.root / "env", copy_function=lambda *pair: copies.append(pair))
            parallel(lambda pair: shutil.copy2(*pair), copies, 32)
        for number in range(1, self.options.rounds + 1):
            for millis in self.options.millis:
                (mount.root / f"site-{number}-{millis}").mkdir()
        self.written_at = time.monotonic()
        mount.unmount()

    def write_dataset(self, dataset: Path) -> None:
        for number in range(DIRECTORIES):
            (dataset / str(number)).mkdir(parents=True)
        parallel(lambda n: sample_path(dataset, n).write_bytes(SAMPLES[n % len(SAMPLES)]), range(self.options.files), 32)


class Site:
    """A new mount with empty caches, behind a link of its own."""

    def __init__(self, home: Home, millis: int) -> None:
        self.home, self.bench, self.options, self.cluster = home, home.bench, home.options, home.cluster
        self.millis, self.name = millis, f"site-{self.bench.round}-{millis}"
        addresses = *self.cluster.address.split(","), self.bench.store.url.rstrip("/")
        self.link = Link(self.bench.host, millis, [int(address.rpartition(":")[2]) for address in addresses])
        self.memcached = self.register() if home.has_sites else None
        self.mounts: list[Mount] = []
        self.mount = self.add_mount()
        self.work = self.mount.root / self.name
        time.sleep(max(0, home.written_at + self.options.quiet_seconds - time.monotonic()))

    def register(self) -> Process:
        """Adds the site to the file system, with a memcached server that can hold all datasets."""
        install("memcached:memcached")
        host, mib = self.bench.host, 256 + 3 * self.options.files * len(SAMPLES[0]) // MIB
        port = host.ports()
        server = host.start("memcached", *self.link.enter, "memcached", "-u", "root", "-l", "127.0.0.1", "-p", port, "-m", mib)
        server.wait_until(lambda: f":{port:04X} " in Path(f"/proc/{server.pid}/net/tcp").read_text())
        add = "cachecluster", "add", self.name, f"127.0.0.1:{port}"
        host.run(*self.link.enter, *self.cluster.command(*add), env=self.cluster.env)
        self.cluster.curvefs("site", "add", self.name, "--fs", self.cluster.file_system, "--cache-cluster", self.name)
        return server

    def add_mount(self) -> Mount:
        self.mounts.append(Mount(self.cluster, f"site={self.name}" if self.memcached else "", self.link.enter))
        return self.mounts[-1]

    def close(self) -> None:
        for mount in self.mounts:
            mount.unmount()
        for process in filter(None, [self.memcached, self.link.process]):
            process.stop()

    def requests(self) -> Counter[str]:
        counts = sum(map(server_counters, self.cluster.metrics_ports), Counter[str]())
        return Counter({kind: n for kind, n in counts.items() if kind.isupper() and kind not in (*LIVENESS, "SERVER_BEAT")})

    @contextlib.contextmanager
    def measure(self, row: str, mount: Mount | None = None, **fields: int) -> Iterator[Json]:
        with self.bench.measure(mount or self.mount, f"{row} at {self.millis} ms", "s", millis=self.millis, **fields) as run:
            requests, before, begun = self.requests(), self.link.counters(), time.monotonic()
            yield run
            run["seconds"] = time.monotonic() - begun
            run |= {name: count - before[name] for name, count in self.link.counters().items()}
            run["requests"] = dict(self.requests() - requests)
        progress(f"    {run['round_trips']} round trips, metadata requests: {run['requests']}")

    def epoch(self, row: str, mount: Mount, dataset: str) -> None:
        def read(number: int) -> None:
            path = sample_path(mount.root / dataset, number)
            require(path.read_bytes() == SAMPLES[number % len(SAMPLES)], f"wrong data in {path}")

        files = self.options.files
        with self.measure(row, mount, operations=files, bytes=files * len(SAMPLES[0])):
            parallel(read, random.Random(row).sample(range(files), files), READERS)

    def epochs(self) -> None:
        with self.measure("list the samples"):
            listed = sum(len(names) for _, _, names in os.walk(self.mount.root / "cold"))
        require(listed == self.options.files, f"the listing has {listed} of {self.options.files} files")
        self.epoch("cold epoch", self.mount, "cold")
        self.bench.expire_attributes()
        self.epoch("second epoch", self.mount, "cold")
        if self.memcached:
            self.epoch("first epoch of a second host", self.add_mount(), "cold")
            self.mounts.pop().unmount()

    def warmup(self) -> None:
        with self.measure("warmup", operations=self.options.files):
            self.mount.cache("warm", self.mount.root / "warmed")
        time.sleep(self.options.quiet_seconds)
        self.epoch("first epoch after the warmup", self.mount, "warmed")

    def numpy(self) -> None:
        environment = {"PYTHONPATH": str(self.mount.root / "env")}
        for state in "cold", "again":
            with self.measure(f"import numpy, {state}"):
                self.bench.host.run(sys.executable, "-B", "-S", "-c", "import numpy", env=environment)

    def checkpoint(self) -> None:
        partial, shard = self.work / "step.tmp", random.Random(1).randbytes(MIB)
        with self.measure(f"publish {SHARDS} shards of 1 MiB", bytes=SHARDS * MIB):
            partial.mkdir()
            parallel(lambda number: (partial / str(number)).write_bytes(shard), range(SHARDS), SHARDS)
            partial.rename(self.work / "step")

    def log(self) -> None:
        lines = [f"{step}\n" for step in range(self.options.writes)]
        with self.measure(f"{len(lines)} times open, append, close", operations=len(lines)):
            for line in lines:
                with (self.work / "log").open("a") as log:
                    log.write(line)
        require((self.work / "log").read_text() == "".join(lines), f"wrong data in {self.work}/log")

    def create(self) -> None:
        with self.measure(f"create {self.options.writes} small files", operations=self.options.writes):
            for number in range(self.options.writes):
                (self.work / f"small{number}").write_text("x")


def add_options(parser: Parser) -> None:
    def distances(text: str) -> list[int]:
        return list(dict.fromkeys(map(at_least(1), text.split(","))))

    parser.set_defaults(rounds=1)
    parser.add_argument("--millis", type=distances, default="60,200", metavar="N,...", help="round-trip times (60,200)")
    parser.parts("epochs", "warmup", "numpy", "checkpoint", "log", "create")
    parser.count("--files", 2000, "samples of 112 KB in each dataset")
    parser.count("--writes", 50, "number of appends, and of small files")
    parser.count("--quiet-seconds", 12, "pause after the datasets are written, and after the warmup", 0)
    parser.flag("--no-site", "mount without a site and its shared cache, as a baseline always does")


def check_options(options: Namespace) -> str | None:
    return "--s3 must be on 127.0.0.1, where the link ends" if options.s3 and "127.0.0.1:" not in options.s3 else None


def run(bench: Fixture) -> None:
    numpy = install_numpy(bench.host) if "numpy" in bench.options.only else None
    with bench.store.undelayed():
        homes = [Home(bench, build, numpy) for build in bench.builds]
    for home in bench.turns(homes):
        for millis in bench.options.millis:
            site = Site(home, millis)
            for part in bench.options.only:
                getattr(site, part)()
            site.close()
