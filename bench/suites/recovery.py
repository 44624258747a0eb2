"""Time and memory of a backup to the bucket, recover and load, beside a clone of the same tree.

Each size gets a new cluster, whose tree consists of clones of up to 25,000 files of 100 bytes,
1,000 in a directory. The suite backs the tree up to the bucket, dumps it and clones it. It then
kills the cluster, and runs recover and load, each against a new cluster. The old cluster's
heartbeats are deleted first, so recover does not wait for it.

Times include the start of the command's JVM. Those of recover and load also include the listing of
the bucket, which has few objects, and their final backup. A time is compared with the clone's, and
a peak memory with that at the smallest size. The peak memory is that of the process that walks the
tree: the metaserver for a backup, the mount for a clone, and otherwise the command.
"""

import json
import math

from harness.cluster import FILE_SYSTEM, KEYS, Build, Cluster, Mount, System
from harness.fixture import Fixture, charge
from harness.host import Host, progress, require
from harness.options import Parser, at_least
from harness.workloads import create_in_bulk, dataset_file_name

SMOKE = "--files=100,200"
PER_DIRECTORY, WRITTEN_MAX = 1000, 25_000


def add_options(parser: Parser) -> None:
    def sizes(text: str) -> list[int]:
        return sorted(map(at_least(1), text.split(",")))

    parser.set_defaults(rounds=1)
    parser.add_argument("--files", type=sizes, default="200000,2000000", metavar="N,...", help="sizes (%(default)s)")


def build_tree(bench: Fixture, mount: Mount, size: int) -> int:
    """Writes one unit of files and clones it. Returns the number of files, which is the size rounded up to whole units."""
    progress(f"building {size:,} files")
    units = math.ceil(size / WRITTEN_MAX)
    paths = [f"{i // PER_DIRECTORY}/{dataset_file_name(i)}" for i in range(math.ceil(size / units))]
    tree, copy, built = mount.root / "data", mount.root / "copy", 1
    tree.mkdir()
    with bench.store.undelayed():
        create_in_bulk(mount.cluster, tree / "0", paths, 100)
    for bit in f"{units:b}"[1:]:
        mount.cluster.curvefs("clone", tree, copy)
        for unit in range(built):
            (copy / str(unit)).rename(tree / str(built + unit))
        copy.rmdir()
        built *= 2
        if bit == "1":
            mount.cluster.curvefs("clone", tree / "0", tree / str(built))
            built += 1
    return units * len(paths)


def measure(bench: Fixture, build: Build, host: Host, size: int) -> None:
    def timed(step: str, system: System, cluster: Cluster, *words: object) -> str:
        row, smallest = (f"{count:,} files: {step}" for count in (size, bench.options.files[0]))
        with bench.measure(system, row, "s", reference=f"{size:,} files: clone", operations=files) as run:
            output = charge(run, cluster.curvefs(*words))
        role = {"backup": "metaserver", "clone": "mount"}.get(step, "command")
        memory = f", peak memory of the {role}"
        bench.record(system, row + memory, "MiB", run["peak_mib"][role], reference=smallest + memory)
        return output

    def rebuild(step: str, *words: object) -> None:
        """Uses a new cluster. Without the heartbeats of the lost one, there is nothing to wait for."""
        clusters = f"{uuid}/clusters/"
        for key in bench.store.objects(old.bucket, after=clusters, limit=10):
            if key.startswith(clusters):
                bench.store.request("DELETE", f"{old.bucket}/{key}")
        with host.scope() as scope:
            cluster = bench.cluster(build, host=scope, empty=True)
            result = json.loads(timed(step, cluster, cluster, step, *words, *KEYS, "--json"))
        require(result["files"] == files and not result["missing_objects"], f"{step} lost files: {result}")

    dump = host.directory("dump") / "dump.jsonl"
    with host.scope() as lost:
        old = bench.cluster(build, host=lost)
        mount = old.mount("cache_size=0")
        files = build_tree(bench, mount, size)
        timed("backup", old, old, "fs", "backup", FILE_SYSTEM)
        uuid = json.loads(timed("dump", old, old, "dump", FILE_SYSTEM, dump, "--json"))["uuid"]
        timed("clone", mount, old, "clone", mount.root / "data", mount.root / "clone")
    rebuild("recover", f"s3://{old.bucket}", FILE_SYSTEM, "--endpoint", bench.store.url)
    rebuild("load", FILE_SYSTEM, dump, "--take-over")


def run(bench: Fixture) -> None:
    for size in bench.options.files:
        for build in bench.turns(bench.builds):
            with bench.host.scope() as host:
                measure(bench, build, host, size)
