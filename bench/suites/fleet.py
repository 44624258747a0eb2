"""Requests, Raft entries and server CPU for each phase of one training job on many hosts, without FUSE.

  bench/run fleet --hosts 125 --only log --log-seconds 600    # 1,000 logs for ten minutes

The suite plays a training job with 8 ranks a host against three metaservers. Each host is a client
with its own session, connections, caches and data path, which the driver calls in place of the
kernel. The hosts of a JVM (--per-process) share one client of the object store. They have no kernel
caches, disk cache or memcached, and only the metadata options of -o apply.

The defaults are for a machine with two cores: no TLS, only the C1 compiler, and 50 hosts at work at
a time while the others keep their sessions and leases. All hosts act at once in mkdir, lock and
host-loss, and while they append to their logs. On a large machine, add --tls --jit c2 --active
1000.

  import       One rank of each host reads --modules small files.
  dataset      All ranks list a directory of --samples files.
  atime        Each host opens all these files from its cache, on the day when their access times are
               due. The phase lasts until every host sees the new times. A baseline omits it.
  mkdir        All ranks create the same directory unless it exists.
  log          Each rank appends a line a second to its own file. The extents of each log are
               counted every 10 s.
  shared-log   Each host appends a line a second to the same file, and half of them reopen it for
               each line. The run fails unless each line is there once, whole and in order.
  checkpoint   Each rank writes a shard of 2 kB, and then lists all shards. It writes a second
               checkpoint and removes its first shard.
  lock         Each host takes and releases the same exclusive lock.
  shared-lock  All ranks hold a shared lock on one file.
  host-loss    A host with a lease on a directory disconnects. Each other host creates a file there.
  leader-loss  The metaserver that leads the most groups is killed. After 10 s, each host imports
               again and writes a file.

The metaservers count the requests, so retries are included. Heartbeats, open-file reports and lease
polls are reported separately, as liveness requests a second. The requests of a listing are divided
by the directory's pages of 2,048 entries. Bytes are those of the RPC connections that are open at
the end of the phase, without Raft replication.

Counts per host are followed by their ratio to the smallest job. The run fails if a call fails or a
live host's session expires. Each phase reports the longest gap between the heartbeats that a host
sent: 4 s is normal, and a session lasts 20 s. A gap near that means that the driver was starved,
unless the host was registering a new session.
Clients and servers share the machine's cores, so the times do not predict those of a cluster.
"""

import contextlib
import math
import os
import re
import select
import socket
import time
from argparse import Namespace
from collections import Counter
from collections.abc import Iterator

from harness.cluster import FILE_SYSTEM, LIVENESS, Build, Cluster, System, server_counters
from harness.fixture import Fixture
from harness.host import BenchError, Host, install, require
from harness.options import Parser, at_least

SMOKE = "--tls --hosts=3 --per-process=2 --modules=10 --samples=20 --log-seconds=2"
PARTS = "import dataset atime mkdir log shared-log checkpoint lock shared-lock host-loss leader-loss"
RANKS = 8
PAGE_ENTRIES = 2048
LEASE_SECONDS = 10
UNLEASED_SECONDS = 4  # a directory is not leased for a while after a change
C1_ONLY = "-XX:TieredStopAtLevel=1"
JAVA_FLAGS = (
    "-XX:+UseParallelGC",
    "-XX:+ExitOnOutOfMemoryError",
    "-Xss512k",
    "-XX:ReservedCodeCacheSize=128m",
    "-XX:SoftRefLRUPolicyMSPerMB=1",  # each host keeps directory pages for as long as the shared heap has room
)


def add_options(parser: Parser) -> None:
    def sizes(text: str) -> list[int]:
        return sorted(set(map(at_least(2), text.split(","))))

    parser.set_defaults(rounds=1, metaservers=3)
    parser.parts(*PARTS.split())
    parser.add_argument("--hosts", type=sizes, default="100,1000", metavar="N,...", help="job sizes (%(default)s)")
    parser.count("--per-process", 1000, "hosts in one JVM")
    parser.count("--active", 50, "hosts of a JVM that work at once, except in races and logging")
    parser.flag("--tls", "use HTTPS and authentication, which this suite omits to save CPU time")
    jit_help = "the highest compiler tier; on few cores, c2 takes more CPU time than it saves (%(default)s)"
    parser.add_argument("--jit", choices=["c1", "c2"], default="c1", help=jit_help)
    parser.count("--modules", 10, "files of the environment")
    parser.count("--samples", 200, "files of the dataset")
    parser.count("--log-seconds", 8, "how long each rank writes a line a second")


def check_options(options: Namespace) -> str | None:
    too_few = "leader-loss" in options.only and options.metaservers < 3
    return "leader-loss needs --metaservers=3 or more: omit it with --only" if too_few else None


class Driver:
    """A JVM that runs some of the hosts."""

    def __init__(self, host: Host, cluster: Cluster, java: list[str], hosts: range) -> None:
        path, heap = host.directory("driver") / "socket", 256 + 10 * len(hosts)
        program = *java, *JAVA_FLAGS, f"-Xms{heap}m", f"-Xmx{heap}m", "io.curvefs.client.fleet.FleetDriver"
        arguments = path, f"{cluster.address}/{FILE_SYSTEM}", cluster.mount_options, hosts.start, len(hosts)
        with socket.create_server(str(path), family=socket.AF_UNIX) as listener:
            self.process = host.start("driver", *program, *arguments, env=cluster.env)
            self.process.wait_until(lambda: select.select([listener], [], [], 0)[0])
            self.connection = host.enter_context(listener.accept()[0])
        self.connection.settimeout(host.timeout)
        self.responses = host.enter_context(self.connection.makefile())
        self.counters: Counter[str] = Counter()

    def send(self, *words: object) -> None:
        self.connection.sendall(f"{' '.join(map(str, words))}\n".encode())

    def wait(self) -> None:
        try:
            words = self.responses.readline().split()
        except TimeoutError as error:
            raise BenchError("a step of the job exceeded --timeout") from error
        require(words, f"a driver exited:\n{self.process.logged()[-2000:]}")
        self.counters = Counter({name: int(float(value)) for name, value in zip(words[::2], words[1::2], strict=True)})


class Job(System):
    def __init__(self, bench: Fixture, host: Host, build: Build, java: list[str], hosts: int) -> None:
        super().__init__(build.name)
        self.bench, self.options, self.host, self.hosts = bench, bench.options, host, hosts
        self.cluster = bench.cluster(build, host=host)
        self.servers = dict(zip(self.cluster.metrics_ports, self.cluster.servers, strict=True))
        self.heartbeat_gap = 0.0
        share = self.options.per_process
        self.drivers = [Driver(host, self.cluster, java, range(hosts)[i : i + share]) for i in range(0, hosts, share)]

    def processes(self) -> dict[str, list[int]]:
        drivers = [driver.process.pid for driver in self.drivers]
        return {"mount": drivers, "metaserver": [server.pid for server in self.servers.values()]}

    def step(self, *words: object, together: bool = False, once: bool = False) -> None:
        drivers = self.drivers[:1] if once else self.drivers
        for driver in drivers:
            driver.send(self.hosts if together else self.options.active, *words)
        for driver in drivers:
            driver.wait()

    def client_counters(self) -> Counter[str]:
        return sum((driver.counters for driver in self.drivers), Counter())

    def server_counters(self) -> Counter[str]:
        return sum(map(server_counters, self.servers), Counter())

    def bytes_by_connection(self) -> Counter[str]:
        sources = " or ".join(f"src {address}" for address in self.cluster.address.split(","))
        counters: Counter[str] = Counter()
        for line in self.host.run("ss", "-tinHO", "state", "established", sources).output.splitlines():
            counters[" ".join(line.split()[2:4])] = sum(map(int, re.findall(r"bytes_(?:acked|received):(\d+)", line)))
        return counters

    @contextlib.contextmanager
    def phase(self, name: str, listed: int = 0) -> Iterator[None]:
        """Measures the block. If it lists a directory of so many entries, requests are divided by its pages."""
        row, smallest = (f"{hosts:,} hosts, {name}" for hosts in (self.hosts, self.options.hosts[0]))
        clients, servers, traffic = self.client_counters(), self.server_counters(), self.bytes_by_connection()
        with self.bench.measure(self, row, "s", hosts=self.hosts, phase=name) as run:
            begun = time.monotonic()
            yield
            self.step("sessions")
            clients, servers = self.client_counters() - clients, self.server_counters() - servers
            run["liveness_per_second"] = sum(servers.pop(kind, 0) for kind in LIVENESS) / (time.monotonic() - begun)
            servers -= Counter(GET_CHUNKS=clients["samples"])
            # The servers' counters include retries, but also requests of other servers, which are left out here.
            run["requests"] = {kind: n for kind, n in servers.items() if clients[f"curvefs.meta.requests{{operation={kind}}}"]}
            run |= {"raft_entries": servers["entries"], "metadata_bytes": (self.bytes_by_connection() - traffic).total()}
            run |= {"failed_calls": clients["failed"], "expired_sessions": clients["expired"]}
            run |= {"client_threads": self.client_counters()["threads"], "client_gc_seconds": clients["gc_millis"] / 1000}
        gap = max(driver.counters["heartbeat_gap_millis"] for driver in self.drivers) / 1000
        self.heartbeat_gap = max(self.heartbeat_gap, gap)
        self.bench.record(self, f"{row}: longest heartbeat gap", "s", gap)
        requests = sum(run["requests"].values()) / max(1, math.ceil(listed / PAGE_ENTRIES))
        for figure, count in ("requests per page" if listed else "requests", requests), ("Raft entries", servers["entries"]):
            self.bench.record(self, f"{row}: {figure}", "per host", count / self.hosts, reference=f"{smallest}: {figure}")

    def play(self) -> None:
        options = self.options
        self.step("prepare", options.modules, options.samples, once=True)
        time.sleep(UNLEASED_SECONDS)
        with self.phase("mount"):
            self.step("mount")
        if "import" in options.only:
            with self.phase("import"):
                self.step("import", options.modules)
        if "dataset" in options.only:
            with self.phase("list the dataset", options.samples):
                self.step("list", "dataset", options.samples, RANKS)
        if "atime" in options.only and self.name == self.bench.builds[0].name:
            self.update_access_times()
        if "mkdir" in options.only:
            with self.phase("same mkdir"):
                self.step("mkdir", "output/run", together=True)
        if "log" in options.only:
            self.log()
        if "shared-log" in options.only:
            self.share_log()
        if "checkpoint" in options.only:
            self.checkpoint()
        if "lock" in options.only:
            with self.phase("exclusive lock"):
                self.step("lock", together=True)
        if "shared-lock" in options.only:
            with self.phase("shared lock"):
                self.step("share")
                self.step("close")
        if "host-loss" in options.only:
            self.step("list", "status", 0, 1)
            with self.phase("lose a host"):
                self.step("crash", once=True)
                self.step("save", "status", 1, together=True)
        if "leader-loss" in options.only:
            self.lose_leader()

    def update_access_times(self) -> None:
        samples = self.options.samples
        self.step("age", samples, once=True)
        time.sleep(UNLEASED_SECONDS)
        self.step("cache-samples", samples)
        before = self.server_counters()
        with self.phase("access times"):
            self.step("epoch", samples)
            self.step("await-atimes", samples)
        cost = self.server_counters() - before
        for figure, count in ("reports", cost["RECORD_READS"]), ("Raft entries", cost["entries"]):
            self.bench.record(self, f"{self.hosts:,} hosts, access times of {samples:,} files: {figure}", "in all", count)

    def log(self) -> None:
        with self.phase("log"):
            self.step("open-logs")
            self.step("log", self.options.log_seconds, together=True)
            self.step("close")
        extents = max(driver.counters["extents_max"] for driver in self.drivers)
        self.bench.record(self, f"{self.hosts:,} hosts, log: largest chunk", "extents", extents)

    def share_log(self) -> None:
        with self.phase("shared log"):
            self.step("share-log", self.options.log_seconds, together=True)
        self.step("check-log", self.hosts, self.options.log_seconds, once=True)
        wrong = self.client_counters()["wrong_lines"]
        require(not wrong, f"{wrong} of {self.hosts * self.options.log_seconds} lines of the shared log are lost or out of order")

    def checkpoint(self) -> None:
        with self.phase("checkpoint"):
            self.step("mkdir", "output/1")
            self.step("save", "output/1", RANKS)
        with self.phase("list the checkpoint", RANKS * self.hosts):
            self.step("list", "output/1", RANKS * self.hosts, RANKS)
        with self.phase("rotate"):
            self.step("mkdir", "output/2")
            self.step("save", "output/2", RANKS)
            self.step("remove", "output/1")

    def lose_leader(self) -> None:
        self.step("import", self.options.modules)
        self.servers.pop(max(self.servers, key=lambda port: server_counters(port)["leader"])).stop()
        with self.phase("lose a leader"):
            time.sleep(LEASE_SECONDS)  # until then, the old leader's leases could serve the reads
            self.step("import", self.options.modules)
            self.step("mkdir", "output/resumed")
            self.step("save", "output/resumed", 1)


def run(bench: Fixture) -> None:
    if not bench.options.tls:
        bench.options.http = bench.options.no_auth = True
    install("iproute2:ss")
    java = {build: build.java(bench.host, "fuse-client") for build in bench.builds}
    if bench.options.jit == "c1":
        os.environ["CURVEFS_JAVA_FLAGS"] = f"{C1_ONLY} {os.environ.get('CURVEFS_JAVA_FLAGS', '')}"
        java = {build: [*command, C1_ONLY] for build, command in java.items()}
    totals: Counter[str] = Counter()
    gap = 0.0
    for hosts in bench.options.hosts:
        for build in bench.turns(bench.builds):
            with bench.host.scope() as host:
                job = Job(bench, host, build, java[build], hosts)
                job.play()
                totals += job.client_counters()
                gap = max(gap, job.heartbeat_gap)
    failed, expired = totals["failed"], totals["expired"]
    problem = f"{failed} calls failed and {expired} live sessions expired; the hosts sent heartbeats up to {gap:.0f} s apart"
    require(not failed and not expired, f"{problem}: --keep keeps the logs")
