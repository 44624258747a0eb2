"""The cost of TLS and tokens: the same requests to metaservers without and with authentication."""

import os
from argparse import Namespace
from collections.abc import Callable

from harness.cluster import Mount
from harness.fixture import Fixture
from harness.options import Parser

SMOKE = "--creates=10"


def add_options(parser: Parser) -> None:
    parser.set_defaults(rounds=7)
    parser.count("--creates", 300, "creates in a round, which has ten times as many stats")


def check_options(options: Namespace) -> str | None:
    return "this suite measures both settings: omit --no-auth" if options.no_auth else None


def measure(bench: Fixture, mount: Mount, mode: str) -> None:
    def row(name: str, count: int, work: Callable[[int], object]) -> None:
        reference = f"{name} without authentication"
        with bench.measure(mount, f"{name} {mode} authentication", "ms each", operations=count, reference=reference):
            for i in range(count):
                work(i)

    row("stat", 10 * bench.options.creates, lambda _: mount.root.stat())
    row("create", bench.options.creates, lambda i: os.mknod(f"{mount.root}/{bench.round}-{i}"))
    row("curvefs fs list", 1, lambda _: mount.cluster.curvefs("fs", "list"))


def run(bench: Fixture) -> None:
    mounts = [
        (bench.cluster(build, auth=mode == "with").mount("noleases,attr_timeout=0,cache_size=0"), mode)
        for build in bench.builds
        for mode in ("without", "with")
    ]
    for mount, mode in bench.turns(mounts, warmups=8):
        measure(bench, mount, mode)
