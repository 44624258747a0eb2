"""How long a checkpoint stalls its program, with and without write-back.

A checkpoint is saved in one file, and in eight at once. Each file is written, fsynced, closed and
renamed. The rows take turns, after one smaller save that is not recorded:

  local       the disk of --data, which also holds the journals and caches
  limited     write-back, with uploads limited to 100 MB/s
  write-back  write-back without a limit
  default     no write-back
  peers       each --peer

A row has the rate until the program continues. For write-back, another row has the rate until the
data is in the bucket, and the cost of both. With limited uploads that takes long, so the files are
truncated instead, unless you give --drain.

--limit adds far-fuse.c, a minimal C program that moves the same bytes through FUSE to the disk and
to the store. It needs libfuse3-dev and libssl-dev.
"""

import copy
import os
import random
import re
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path

from harness.cluster import Directory, detach
from harness.fixture import Fixture
from harness.host import HOME, MIB, parallel, require, tool
from harness.options import Parser, at_least
from harness.report import Json
from harness.store import CERTIFICATE

SMOKE = "--mib=64"
BLOCK = random.Random(1).randbytes(8 * MIB)
WARM_UP_MIB = 1024
LOCAL, LIMITED, WRITE_BACK, DEFAULT = "local disk", "write-back at 100 MB/s", "write-back", "no write-back"


@dataclass(eq=False)
class Target:
    """A row of the table. Removing the files in 'scratch' frees its disk space."""

    row: str
    directory: Directory
    reference: str = ""
    scratch: Path | None = None
    part: str = ""


def save(path: Path, size: int) -> None:
    temporary = path.with_suffix(".tmp")
    with temporary.open("wb") as file:
        file.writelines(memoryview(BLOCK)[: size - at] for at in range(0, size, len(BLOCK)))
        file.flush()
        os.fsync(file.fileno())
    temporary.rename(path)


def await_empty_journal(bench: Fixture, mount: Path, pause_seconds: float = 0.1) -> None:
    deadline = time.monotonic() + bench.options.timeout
    while not re.search(rb"(?m)^curvefs\.writeback\.bytes +0(\.0)?$", os.getxattr(mount, "curvefs.stats")):
        require(time.monotonic() < deadline, "the upload exceeded --timeout")
        time.sleep(pause_seconds)


def measure(bench: Fixture, target: Target, files: int) -> None:
    root = target.directory.root
    size = (bench.options.mib if bench.round > 0 else min(bench.options.mib, WARM_UP_MIB)) * MIB // files
    directory = Path(tempfile.mkdtemp(dir=root))
    paths = [directory / str(i) for i in range(files)]
    column = copy.copy(target.directory)
    column.name = f"{files} file{'s' * (files > 1)}"
    drains = target.part == "write-back" or (target.part == "limited" and bench.options.drain and bench.round > 0)
    fields: Json = {"bytes": files * size, "reference": target.reference}
    bench.drop_page_cache(directory)
    row = f"{target.row}, until it is in the bucket" if drains else target.row
    with bench.measure(column, row, "MB/s", **fields) as run:
        begun = time.monotonic()
        parallel(lambda path: save(path, size), paths, files)
        seconds = time.monotonic() - begun
        require(all(path.stat().st_size == size for path in paths), f"wrong length in {directory}")
        if drains:
            bench.record(column, target.row, "MB/s", files * size / 1e6 / seconds, seconds=seconds, **fields)
            await_empty_journal(bench, root)
        else:
            run["seconds"] = seconds
            if target.part == "limited":
                for path in paths:
                    os.truncate(path, 0)
    if target.part == "limited":
        await_empty_journal(bench, root)
    # Files in a bucket are kept, because their objects would be deleted during a later row.
    for path in list(target.scratch.rglob("*")) if target.scratch else []:
        if path.is_file():
            path.unlink()


def mount_c_program(bench: Fixture, store: object, *certificate: Path) -> Directory:
    require(Path("/usr/include/fuse3").exists(), "--limit needs the headers of libfuse 3: install libfuse3-dev")
    program = tool("far-fuse.c", "-I/usr/include/fuse3", "-lfuse3", "-lssl", "-lcrypto")
    root = bench.host.directory("limit")
    process = bench.host.start("far-fuse", program, store, root, *certificate)
    bench.host.callback(detach, root)
    process.wait_until(root.is_mount)
    return Directory("C program", bench.host, root)


def targets(bench: Fixture) -> list[Target]:
    options, found = bench.options, []
    peers = [Target(peer[0], bench.peer(*peer)) for peer in options.peer if "peers" in options.only]
    rival = peers[0].row if peers else ""
    if options.limit:
        objects = bench.host.directory("objects")
        found.append(Target("C program, to the disk", mount_c_program(bench, objects), LOCAL, objects))
    if "local" in options.only:
        local = bench.host.directory("local")
        found.append(Target(LOCAL, Directory(LOCAL, bench.host, local), scratch=local))
    journal = f"writeback,writeback_size={4 * options.mib}M,writeback_deadline=600"
    mounts = {
        "limited": (LIMITED, f"{journal},upload_limit=100000000", LOCAL),
        "write-back": (WRITE_BACK, journal, DEFAULT),
        "default": (DEFAULT, "", rival),
    }
    chosen = {part: mount for part, mount in mounts.items() if part in options.only}
    for build in bench.builds if chosen else []:
        cluster, prefix = bench.cluster(build), "" if build.home == HOME else f"{build.name}: "
        for part, (row, flags, reference) in chosen.items():
            found.append(Target(prefix + row, cluster.mount(flags), row if prefix else reference, part=part))
    found += peers
    if options.limit:
        certificate = [CERTIFICATE] if bench.store.scheme == "https" else []
        program = mount_c_program(bench, bench.store.connection.port, *certificate)
        found.append(Target("C program, to the store", program, rival or DEFAULT))
    return found


def add_options(parser: Parser) -> None:
    parser.peers()
    parser.parts("local", "limited", "write-back", "default", "peers")
    parser.count("--mib", 4096, "size of the checkpoint", 16)
    parser.add_argument("--files", type=at_least(1), nargs="+", default=[1, 8], metavar="N", help="files in it (1 8)")
    parser.flag("--drain", "also wait for the limited uploads")
    parser.flag("--limit", "also save with far-fuse.c, which shows this machine's limit")


def run(bench: Fixture) -> None:
    found = targets(bench)
    for files, target in bench.turns([(files, target) for files in bench.options.files for target in found], warmups=1):
        if bench.round > 0 or files == bench.options.files[-1]:
            measure(bench, target, files)
