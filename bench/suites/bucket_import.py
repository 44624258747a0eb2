"""'curvefs import' beside a bare parallel listing, and cold reads of imported beside native files."""

import itertools
import json
import random
from functools import partial
from pathlib import Path

from harness.cluster import Mount
from harness.fixture import Fixture, charge
from harness.host import MIB, parallel, require
from harness.options import Parser
from harness.store import Store

SMOKE = "--objects=200 --small-files=20 --large-mib=8"
THREADS = 16  # as 'curvefs import' uses to list
PERIOD = 251
PATTERN = bytes(range(PERIOD)) * 2  # the content of the objects that the store generates


def add_options(parser: Parser) -> None:
    parser.parts("flat", "tree", "reads")
    parser.count("--objects", 1_000_000, "objects of the parts flat and tree")
    parser.count("--small-files", 2000, "files of 112 kB to read")
    parser.count("--large-mib", 1024, "size of the large file to read")


def import_command(bench: Fixture, bucket: str, target: Path) -> list[object]:
    return ["import", f"s3://{bucket}/data/", target, "--endpoint", bench.store.url, "--anonymous", "--json"]


def imports(bench: Fixture, mount: Mount, part: str) -> None:
    count, per_directory = bench.options.objects, 1000 if part == "tree" else 0
    bucket = f"{part}-{count}"
    bench.store.control("fill", prefix=f"{bucket}/data/", count=count, bytes=112_000, per_directory=per_directory)
    bench.store.objects(bucket, limit=1)  # makes the store sort its keys

    def list_share(thread: int) -> int:
        """Unlike an import, this knows in advance where equal shares of the keys begin."""
        begin, end = (count * n // THREADS for n in (thread, thread + 1))
        parent = f"class{begin // per_directory:05d}/" if per_directory else ""
        return len(Store(bench.store.url).objects(bucket, f"data/{parent}img_{begin:08d}", end - begin))

    row = partial(bench.measure, mount, unit="ops/s", operations=count, part=part, reference=f"{part}: bare listing")
    with row(f"{part}: bare listing", step="bare listing"):
        require(sum(parallel(list_share, range(THREADS), THREADS)) == count, "the listing is incomplete")
    for step, key, more in ("import", "files_added", []), ("refresh", "files_unchanged", ["--delete"]):
        with row(f"{part}: {step}", step=step) as run:
            output = charge(run, mount.cluster.curvefs(*import_command(bench, bucket, mount.root / "data"), *more))
            require(json.loads(output)[key] == count, f"the {step} is incomplete: {output}")


def read(path: Path) -> int:
    piece, total = bytearray(MIB), 0
    with path.open("rb", buffering=0) as file:
        while count := file.readinto(piece):
            require(PATTERN.startswith(piece[: min(count, PERIOD)], total % PERIOD), f"wrong data in {path}")
            total += count
    return total


def reads(bench: Fixture, mounts: list[Mount], step: str, files: int, size: int) -> None:
    bucket = f"{step}-{files}"
    bench.store.control("fill", prefix=f"{bucket}/data/", count=files, bytes=size, per_directory=1000)
    with bench.store.undelayed():
        for mount in mounts:
            mount.cluster.curvefs(*import_command(bench, bucket, mount.root / f"{step}-imported"))
            mount.cluster.curvefs("copy", mount.root / f"{step}-imported", mount.root / f"{step}-native")
    for mount, target in bench.turns(list(itertools.product(mounts, ["imported", "native"])), warmups=1):
        directory = mount.root / f"{step}-{target}"
        paths = random.Random(bench.round).sample(sorted(directory.rglob("*.jpg")), files)
        mount.cache("evict", directory)
        bench.drop_page_cache(directory, only_files=True)
        with bench.measure(mount, f"read {step} {target} files", "MB/s", reference=f"read {step} native files") as run:
            run.update(part="reads", step=step, target=target, files=files, bytes=sum(parallel(read, paths, THREADS)))
        require(files * size == run["bytes"] <= run["store_bytes"], f"{directory} was incomplete or not cold")


def run(bench: Fixture) -> None:
    for part in bench.options.only:
        with bench.host.scope() as host:
            mounts = [bench.cluster(build, host=host).mount() for build in bench.builds]
            if part == "reads":
                reads(bench, mounts, "small", bench.options.small_files, 112_000)
                reads(bench, mounts, "large", 1, bench.options.large_mib * MIB)
            else:
                for mount in mounts:
                    imports(bench, mount, part)
