"""How soon other hosts can read a write-back file whose upload is slow.

One mount writes a file with write-back and limited uploads. As soon as it has closed the file, three
other mounts read and verify it at once. All share one memcached server. Each round has a new file,
after one smaller round that is not recorded:

  close until read      from the writer's close until the last reader has finished
  close until uploaded  from the same close until the writer's journal is empty
  warm in memcached     the same readers and file after the upload, with empty page and local caches

A peer has only the first row. Mount its writer with write-back and the same upload limit, and give
--second for each of its three readers. If one of them fails, all start again after a second, and the
row counts a failed call.
"""

import json
import time
from argparse import Namespace
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from harness.cluster import Build, Directory, Mount, System
from harness.fixture import Fixture
from harness.host import MIB
from harness.options import Parser
from harness.report import Json
from harness.workloads import Item, Load
from suites.saves import await_empty_journal

SMOKE = "--mib=16"
READERS = 3
WARM_UP_MIB = 256
READ, UPLOADED, WARM = "close until read", "close until uploaded", "warm in memcached"
RETRY = 'until "$@"; do echo failed; sleep 1; done'


@dataclass(eq=False)
class Hosts(System):
    """One directory, as its writer and its readers see it."""

    writer: Directory
    readers: list[Directory]

    def processes(self) -> dict[str, list[int]]:
        mounts = [pid for host in (self.writer, *self.readers) for pid in host.processes()["mount"]]
        return self.writer.processes() | {"mount": mounts}


def add_options(parser: Parser) -> None:
    parser.peers(second=True)
    parser.count("--mib", 1024, "size of the file")
    parser.count("--upload-mbps", 20, "the writer's upload limit in MB/s")


def check_options(options: Namespace) -> str | None:
    if sorted(name for name, _ in options.second) != sorted(peer[0] for peer in options.peer * READERS):
        return f"give --second {READERS} times for each --peer"
    return None


def mount_hosts(bench: Fixture, build: Build) -> Hosts:
    cluster, options = bench.cluster(build), bench.options
    # -L and -k make its memory resident, like that of a server in service.
    cluster.add_memcached([["-m", (options.rounds + 2) * options.mib + 128, "-L", "-k"]])
    writer = cluster.mount(f"writeback,writeback_size={4 * options.mib}M,upload_limit={options.upload_mbps * 10**6}")
    return Hosts(build.name, writer, [cluster.mount() for _ in range(READERS)])


def peer_hosts(bench: Fixture, writer: Directory) -> Hosts:
    roots = [Path(parent, writer.root.name).resolve() for name, parent in bench.options.second if name == writer.name]
    return Hosts(writer.name, writer, [Directory(writer.name, bench.host, root) for root in roots])


def read_with_retries(bench: Fixture, reads: Load) -> Json:
    words = reads.program, "read", "/", reads.threads, reads.list
    *failures, result = bench.host.run("sh", "-c", RETRY, "sh", *words).output.splitlines()
    return {"bytes": reads.bytes, "failed_calls": len(failures), **json.loads(result)}


def measure(bench: Fixture, hosts: Hosts) -> None:
    mib = bench.options.mib if bench.round > 0 else min(bench.options.mib, WARM_UP_MIB)
    writer, file = hosts.writer, Item(str(bench.round), mib * MIB, bench.round)
    reads = Load(bench.host, [file._replace(path=str(host.root / file.path)) for host in hosts.readers], READERS)

    def drop_caches() -> None:
        for reader in hosts.readers:
            if isinstance(reader, Mount):
                reader.drop_caches()
            bench.drop_page_cache(reader.root)

    def await_upload() -> float:
        await_empty_journal(bench, writer.root, pause_seconds=0.5)  # polling takes CPU time from the readers
        return time.monotonic() - closed

    drop_caches()
    Load(bench.host, [file], 1).run("create", writer.root)
    closed = time.monotonic()
    if not isinstance(writer, Mount):
        with bench.measure(hosts, READ, "s", reference=WARM, settle=False) as run:
            run |= read_with_retries(bench, reads) | {"seconds": time.monotonic() - closed}
        return
    with ThreadPoolExecutor(1) as pool:
        upload = pool.submit(await_upload)
        with bench.measure(hosts, READ, "s", reference=WARM, settle=False) as run:
            run |= reads.run("read", Path("/")) | {"seconds": time.monotonic() - closed}
    bench.record(hosts, UPLOADED, "s", upload.result(), reference=READ)
    writer.cluster.curvefs("warmup", "add", "--storage", "memcached", writer.root / file.path)
    drop_caches()
    with bench.measure(hosts, WARM, "s") as run:
        run |= reads.run("read", Path("/"))


def run(bench: Fixture) -> None:
    peers = [peer_hosts(bench, bench.peer(*peer)) for peer in bench.options.peer]
    for hosts in bench.turns([*(mount_hosts(bench, build) for build in bench.builds), *peers], warmups=1):
        measure(bench, hosts)
