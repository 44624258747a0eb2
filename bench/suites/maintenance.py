"""Duration of info, summary, fsck, gc, compact, clients, dump and load on many small files.

The part 'unread' compares 'summary --unread' with 'find -atime' on a new mount, for a tree with 100 old files.
Both examine every file. A baseline runs only find.
"""

import json
import os
import re
import time

from harness.cluster import FILE_SYSTEM, KEYS, Build, Cluster
from harness.fixture import Fixture, charge
from harness.host import Host, require
from harness.options import Parser
from harness.workloads import create_in_bulk

SMOKE = "--files=100"
LEAKED_OBJECTS, OVERWRITTEN_FILES, OLD_FILES = 1000, 100, 100


def add_options(parser: Parser) -> None:
    parser.set_defaults(rounds=1)
    parser.parts("commands", "unread")
    parser.count("--files", 100_000, "files of 1 KiB", OVERWRITTEN_FILES)


def measure(bench: Fixture, build: Build, host: Host) -> None:
    cluster = bench.cluster(build, host=host)
    root, dump = cluster.mount("cache_size=0").root, cluster.directory / "dump.jsonl"
    paths = [f"set-{i // 10_000}/part-{i // 1000}/file-{i % 1000}" for i in range(bench.options.files)]
    with bench.store.undelayed():
        create_in_bulk(cluster, root / "data", paths, 1024)

    def timed(row: str, *words: object, on: Cluster = cluster) -> str:
        with bench.measure(on, row, "s") as run:
            return charge(run, on.curvefs(*words))

    key = re.findall(r"[0-9a-f-]+/data/\S+", timed("info of a path", "info", FILE_SYSTEM, f"/data/{paths[0]}"))[0]
    timed("info of a mounted file", "info", root / "data" / paths[0])
    timed("info of an inode", "info", FILE_SYSTEM, (root / "data" / paths[0]).stat().st_ino)
    timed("info of an object", "info", FILE_SYSTEM, key)
    for command in "clients", "summary", "fsck", "fsck --read", "gc":
        timed(command, *command.split(), FILE_SYSTEM)

    with bench.store.undelayed():
        for slice_id in range(1 << 32 | 1, (1 << 32 | 1) + LEAKED_OBJECTS):  # of a session that has ended
            prefix = f"{cluster.bucket}/{key.partition('/')[0]}/data/{slice_id * 0x9E3779B97F4A7C15 >> 56 & 255:02x}"
            bench.store.request("PUT", f"{prefix}/{slice_id:016x}_0_1", b"x")
    time.sleep(1)  # the lowest --age
    output = timed("gc --delete of 1000 objects", "gc", FILE_SYSTEM, "--delete", "--age=1s", "--force", "--json")
    require(json.loads(output)["deleted_objects"] == LEAKED_OBJECTS, f"gc missed leaked objects: {output}")
    with bench.store.undelayed():
        for path in paths[:OVERWRITTEN_FILES]:
            with (root / "data" / path).open("r+b") as file:
                os.pwrite(file.fileno(), b"y", 100)
    output = timed("compact of 100 chunks", "compact", FILE_SYSTEM)
    require(f" {OVERWRITTEN_FILES} chunks were rewritten" in output, f"compact missed chunks: {output}")
    timed("dump", "dump", FILE_SYSTEM, dump)
    timed("load", "load", FILE_SYSTEM, dump, "--take-over", *KEYS, on=bench.cluster(build, host=host, empty=True))


def find_unread(bench: Fixture, build: Build, host: Host) -> None:
    cluster = bench.cluster(build, host=host)
    names = [f"part-{i // 1000}/file-{i % 1000}" for i in range(bench.options.files)]
    writer = cluster.mount("cache_size=0")
    with bench.store.undelayed():
        create_in_bulk(cluster, writer.root / "tree", names, 0)
    for name in names[:OLD_FILES]:
        os.utime(writer.root / "tree" / name, (0, 0))
    writer.unmount()
    root = cluster.mount("cache_size=0").root
    with bench.measure(cluster, "find -atime", "s") as run:
        found = charge(run, host.run("find", root, "-type", "f", "-atime", "+90", "-printf", "x"))
    require(len(found) == OLD_FILES, f"find listed {len(found)} of {OLD_FILES} old files")
    if build == bench.builds[0]:
        with bench.measure(cluster, "summary --unread", "s", reference="find -atime") as run:
            output = charge(run, cluster.curvefs("summary", FILE_SYSTEM, "--unread=90d", "--json"))
        require(json.loads(output)["unread_files"] == OLD_FILES, f"summary did not count {OLD_FILES} old files: {output}")


def run(bench: Fixture) -> None:
    for build in bench.turns(bench.builds):
        for part, action in ("commands", measure), ("unread", find_unread):
            if part in bench.options.only:
                with bench.host.scope() as host:
                    action(bench, build, host)
