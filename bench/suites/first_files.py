"""The first files of a new cluster with the embedded store, as in quickstart, beside the later rate.

The store options have no effect.
"""

import os
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness.cluster import FILE_SYSTEM, KEYS, Build, Mount
from harness.fixture import Fixture
from harness.host import Host, is_listening
from harness.options import Parser

SMOKE = "--files=5 --warmup-files=8"
SMALL_BYTES = 16 << 10
THREADS = 8


def add_options(parser: Parser) -> None:
    parser.set_defaults(rounds=1)
    parser.count("--files", 1000, "files that each thread creates in a measurement")
    parser.count("--warmup-files", 15_000, "empty files between the first and the later ones")


def new_cluster(bench: Fixture, build: Build, host: Host) -> Mount:
    cluster, port = bench.cluster(build, host=host, empty=True), host.ports()
    words = "s3", "--data", cluster.directory / "s3", "--bucket", cluster.bucket, "--listen", f"127.0.0.1:{port}"
    host.start("s3", cluster.program, *words, *KEYS, env=cluster.env).wait_until(lambda: is_listening(port))
    cluster.curvefs("fs", "create", FILE_SYSTEM, "--bucket", cluster.bucket, "--endpoint", f"http://127.0.0.1:{port}", *KEYS)
    return cluster.mount()


def create(mount: Mount, files: int, size: int, threads: int) -> None:
    def fill(directory: Path) -> None:
        content = os.urandom(size)
        for i in range(files):
            with (directory / str(i)).open("xb", buffering=0) as file:
                file.write(content)

    with ThreadPoolExecutor(threads) as pool:
        list(pool.map(fill, [Path(tempfile.mkdtemp(dir=mount.root)) for _ in range(threads)]))


def measure(bench: Fixture, mount: Mount, row: str, size: int = 0, threads: int = 1) -> None:
    with bench.measure(mount, row, "ops/s", operations=bench.options.files * threads):
        create(mount, bench.options.files, size, threads)


def run(bench: Fixture) -> None:
    for build in bench.turns(bench.builds):
        with bench.host.scope() as host:
            measure(bench, new_cluster(bench, build, host), "first small files", SMALL_BYTES)
        with bench.host.scope() as host:
            mount = new_cluster(bench, build, host)
            measure(bench, mount, "first empty files")
            create(mount, bench.options.warmup_files // THREADS, 0, THREADS)
            measure(bench, mount, "later empty files")
            measure(bench, mount, f"later empty files, {THREADS} threads", threads=THREADS)
