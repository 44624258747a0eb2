"""Large reads from three memcached servers with extstore, by a mount and by a minimal C client."""

import collections
import itertools
import mmap
import os
import socket
import urllib.parse
from functools import partial
from pathlib import Path

from harness.cluster import Build, Mount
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


def list_keys(port: int, directory: Path) -> Path:
    """Writes a file with the keys of one block on each line."""
    blocks, path = collections.defaultdict(list), directory / f"{port}.keys"
    with socket.create_connection(("127.0.0.1", port), timeout=60) as server:
        server.sendall(b"lru_crawler metadump hash\r\n")
        for line in itertools.takewhile(lambda line: line.startswith("key="), server.makefile()):
            key = urllib.parse.unquote(line.split()[0].removeprefix("key="))
            blocks[key.rpartition(":")[0]].append(key)
    path.write_text("".join(" ".join(sorted(keys)) + "\n" for keys in blocks.values()))
    return path


def read(flags: int, path: Path) -> int:
    with mmap.mmap(-1, MIB) as aligned, os.fdopen(os.open(path, flags), "rb", buffering=0) as file:
        return sum(iter(lambda: file.readinto(aligned) or 0, 0))


def prepare(bench: Fixture, build: Build, files: Load) -> tuple[Mount, list[object]]:
    """Returns the reading mount and the command of the C client."""
    cluster, mib = bench.cluster(build), bench.options.mib + 512
    ports = cluster.add_memcached(["-o", f"ext_path={cluster.directory}/{i}.ssd:{mib}M,{EXTSTORE}"] for i in range(3))
    writer, reader = (cluster.mount("cache_size=0,memcached_populate=all") for _ in range(2))
    with bench.measure(writer, "write through", "MiB/s") as run:
        run |= files.run("create", writer.root)
    cluster.curvefs("warmup", "add", "--storage", "memcached", writer.root)  # adds what was dropped under load
    os.sync()
    servers = [word for port in ports for word in (port, list_keys(port, cluster.directory))]
    return reader, [tool("memcached-get.c"), *servers]


def run(bench: Fixture) -> None:
    files = Load(bench.host, [Item(str(i), bench.options.mib // FILES * MIB) for i in range(FILES)], FILES)
    for mount, client in bench.turns([prepare(bench, build, files) for build in bench.builds], warmups=2):
        with bench.measure(mount, "C client", "MiB/s") as run:
            run["bytes"] = int(bench.host.run(*client).output)
            require(run["bytes"] >= files.bytes, "memcached has lost part of the data")
        for row, flags in ("mount", os.O_RDONLY), ("mount, O_DIRECT", os.O_DIRECT):
            mount.drop_caches()
            bench.drop_page_cache(mount.root, only_files=True)
            with bench.measure(mount, row, "MiB/s", reference="C client") as run:
                run["bytes"] = sum(parallel(partial(read, flags), [mount.root / str(i) for i in range(FILES)], FILES))
                require(run["bytes"] == files.bytes, "the files are incomplete")
