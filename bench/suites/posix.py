"""The cost of locks, directory positions, clones, quotas and ACLs."""

import ctypes
import fcntl
import os
import random
import tempfile
from pathlib import Path

from harness.cluster import Mount
from harness.fixture import Fixture
from harness.host import require
from harness.options import Parser
from harness.workloads import Item, Load, make_parents

SMOKE = "--files=40"
NOBODY = 65534


def add_options(parser: Parser) -> None:
    parser.count("--files", 4000, "entries of the directory; an eighth as many files are cloned and read", 8)
    parser.add_argument("--file-system", default="", metavar="HOST:PORT/NAME", help="use this existing file system")


def seek(path: Path, count: int) -> None:
    libc = ctypes.CDLL(None)
    libc.opendir.restype = libc.readdir.restype = ctypes.c_void_p
    libc.telldir.restype = ctypes.c_long
    directory = ctypes.c_void_p(libc.opendir(bytes(path)))
    require(directory, f"cannot open {path}")
    positions = [libc.telldir(directory)]
    while libc.readdir(directory):
        positions.append(libc.telldir(directory))
    for position in random.Random(1).choices(positions[:-1], k=count):
        libc.seekdir(directory, ctypes.c_long(position))
        require(libc.readdir(directory), "readdir returned nothing after seekdir")
    libc.closedir(directory)


def read_as_nobody(directory: Path, items: list[Item]) -> None:
    os.seteuid(NOBODY)
    try:
        for item in items:
            with open(f"{directory}/{item.path}", "rb", buffering=0) as file:
                file.read()
    finally:
        os.seteuid(0)


def measure(bench: Fixture, mount: Mount, noacl: Mount, top: Path) -> None:
    names = [Item(f"names/{i}") for i in range(bench.options.files)]
    tree = [Item(f"tree/{i % 10}/{i}", 4096) for i in range(len(names) // 8)]
    top.chmod(0o755)
    make_parents(top, names + tree)
    Load(bench.host, tree, 16).run("create", top)
    with bench.measure(mount, "create an empty file", "ms each") as run:
        run |= Load(bench.host, names, 1).run("create", top)
    with (top / tree[0].path).open() as file, bench.measure(mount, "flock and unlock", "ms each", operations=len(tree)):
        for operation in [fcntl.LOCK_EX, fcntl.LOCK_UN] * len(tree):
            fcntl.flock(file, operation)
    with bench.measure(mount, f"seekdir and readdir at {len(names):,} positions", "s"):
        seek(top / "names", len(names))
    with bench.measure(mount, f"clone of {len(tree):,} files", "s"):
        mount.cluster.curvefs("clone", top / "tree", top / "clone")
    quota = mount.cluster.file_system, f"/{top.name}/names"
    with bench.measure(mount, f"quota set over {len(names):,} inodes", "s"):
        mount.cluster.curvefs("quota", "set", *quota, "--bytes", "1G")
    mount.cluster.curvefs("quota", "remove", *quota)

    row = "another user's cached read"
    for reader in [noacl, mount] * 10:  # fills the caches and warms up the JIT
        read_as_nobody(reader.root / top.name, tree)
        bench.expire_attributes()
    for reader, name in (noacl, f"{row}, noacl"), (mount, row):
        with bench.measure(reader, name, "ms each", operations=len(tree), reference=f"{row}, noacl"):
            read_as_nobody(reader.root / top.name, tree)


def run(bench: Fixture) -> None:
    os.umask(0o022)
    clusters = [bench.cluster(build, existing=bench.options.file_system) for build in bench.builds]
    pairs = [(cluster.mount("cache_size=0"), cluster.mount("cache_size=0,noacl")) for cluster in clusters]
    for mount, noacl in bench.turns(pairs):
        with tempfile.TemporaryDirectory(prefix="bench-", dir=mount.root) as top:
            measure(bench, mount, noacl, Path(top))
