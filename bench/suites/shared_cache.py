"""Large reads from three memcached servers with extstore, by a mount and by a minimal C client."""

import collections
import itertools
import mmap
import os
import socket
import urllib.parse
from functools import partial
from pathlib import Path

from harness.cluster import Build, Directory, Mount, detach
from harness.fixture import Fixture
from harness.host import MIB, parallel, require, tool
from harness.options import Parser
from harness.workloads import Item, Load

SMOKE = "--mib=16"
FILES = 4
EXTSTORE = "ext_item_age=0,ext_max_sleep=10000,ext_wbuf_size=16,ext_threads=8"


def add_options(parser: Parser) -> None:
    parser.set_defaults(rounds=5)
    parser.count("--mib", 1024, "size of all files", FILES)
    parser.add_argument("--limit", action="store_true", help="add a minimal C file system; needs libfuse3-dev and libssl-dev")


def list_keys(port: int, directory: Path) -> Path:
    """Writes a file with the keys of one block on each line."""
    blocks, path = collections.defaultdict(list), directory / f"{port}.keys"
    with socket.create_connection(("127.0.0.1", port), timeout=60) as server:
        server.sendall(b"lru_crawler metadump hash\r\n")
        for line in itertools.takewhile(lambda line: line.startswith("key="), server.makefile()):
            key = urllib.parse.unquote(line.split()[0].removeprefix("key="))
            if not key.startswith("cfs:"):  # an admission record
                blocks[key.rpartition(":")[0]].append(key)
    path.write_text("".join(" ".join(sorted(keys)) + "\n" for keys in blocks.values()))
    return path


def read(flags: int, path: Path) -> int:
    with mmap.mmap(-1, MIB) as aligned, os.fdopen(os.open(path, flags), "rb", buffering=0) as file:
        return sum(iter(lambda: file.readinto(aligned) or 0, 0))


def prepare(bench: Fixture, build: Build, files: Load) -> tuple[Mount, list[object]]:
    """Returns the reading mount and the port and key file of each server."""
    cluster, mib = bench.cluster(build), bench.options.mib + 512
    ports = cluster.add_memcached(["-o", f"ext_path={cluster.directory}/{i}.ssd:{mib}M,{EXTSTORE}"] for i in range(3))
    writer, reader = (cluster.mount("cache_size=0,memcached_populate=all") for _ in range(2))
    with bench.measure(writer, "write through", "MiB/s") as run:
        run |= files.run("create", writer.root)
    cluster.curvefs("warmup", "add", "--storage", "memcached", writer.root)  # adds what was dropped under load
    os.sync()
    servers: list[object] = [word for port in ports for word in (port, list_keys(port, cluster.directory))]
    return reader, servers


def mount_limit(bench: Fixture, name: str, servers: list[object]) -> Directory:
    """Mounts memcached-fuse.c."""
    program, root = tool("memcached-fuse.c", "-lfuse3", "-lcrypto"), bench.host.directory("limit")
    bench.host.callback(detach, root)
    values = "plain" if bench.options.no_auth else "encrypted"
    bench.host.start("memcached-fuse", program, root, FILES, values, *servers).wait_until(root.is_mount)
    Path(f"/sys/class/bdi/0:{os.minor(root.stat().st_dev)}/read_ahead_kb").write_text("1024")
    return Directory(name, bench.host, root)


def measure_reads(bench: Fixture, system: Directory, name: str, size: int) -> None:
    paths = [system.root / str(i) for i in range(FILES)]
    for row, flags in (name, os.O_RDONLY), (f"{name}, O_DIRECT", os.O_DIRECT):
        if isinstance(system, Mount):
            system.drop_caches()
        with bench.measure(system, row, "MiB/s", reference="C client") as run:
            run["bytes"] = sum(parallel(partial(read, flags), paths, FILES))
            require(run["bytes"] == size, "the files are incomplete")
        for path in paths:
            with path.open("rb", buffering=0) as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def run(bench: Fixture) -> None:
    files = Load(bench.host, [Item(str(i), bench.options.mib // FILES * MIB) for i in range(FILES)], FILES)
    client, prepared = tool("memcached-get.c"), [prepare(bench, build, files) for build in bench.builds]
    limits = {mount: mount_limit(bench, mount.name, servers) for mount, servers in prepared if bench.options.limit}
    for mount, servers in bench.turns(prepared, warmups=2):
        with bench.measure(mount, "C client", "MiB/s") as run:
            run["bytes"] = int(bench.host.run(client, *servers).output)
            require(run["bytes"] >= files.bytes, "memcached has lost part of the data")
        measure_reads(bench, mount, "mount", files.bytes)
        if mount in limits:
            measure_reads(bench, limits[mount], "C file system", files.bytes)
