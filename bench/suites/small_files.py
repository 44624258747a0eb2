"""Creates, stats, listings, reads, renames and unlinks, in a new tree and in one that is no longer changed.

Two threads work on 1,500 files of 112 KB in 10 directories. The kernel caches names only in
directories that have not changed for 10 s. Stats, listings and cached reads are therefore measured
in a tree that has just been changed, and in one that has been unchanged for a minute
(--quiet-seconds). A row with again repeats the previous row without dropping the kernel's caches.

--mirror N instead measures a pass over an unchanged copy of N local files, 1,000 to a directory, by
rsync -a --delete and by curvefs copy --delete. The kernel's caches are dropped before each pass, unless
--drop files is given. For CurveFS, each run has fuse_requests and the metaservers' requests by operation.
"""

import collections
import itertools
import json
import re
import time
from pathlib import Path

from harness.cluster import LIVENESS, Directory, Mount, server_counters
from harness.fixture import Fixture, charge
from harness.host import Finished, install, progress, require
from harness.options import Parser
from harness.workloads import Item, Load, make_parents

SMOKE = "--files=40 --quiet-seconds=0"
DIRECTORIES = 10
RSYNC = "rsync -a --delete"


def add_options(parser: Parser) -> None:
    parser.peers()
    parser.count("--files", 1500, "number of files")
    parser.count("--bytes", 112_000, "size of each file", 0)
    parser.count("--threads", 2, "number of threads")
    parser.count("--quiet-seconds", 60, "how long the unchanged tree has not been changed", 0)
    parser.count("--mirror", None, "measure only passes of rsync and copy over so many unchanged files")


def requests(system: Directory) -> dict[str, collections.Counter[str]]:
    if not isinstance(system, Mount):
        return {}
    served = sum(map(server_counters, system.cluster.metrics_ports), collections.Counter[str]())
    pattern = re.compile(r"curvefs\.fuse\.operations\{operation=(\w+)\}")
    counters = {match[1]: int(n) for name, n in system.counters().items() if (match := pattern.fullmatch(name))}
    return {
        "fuse_requests": collections.Counter(counters),
        "requests": collections.Counter({kind: n for kind, n in served.items() if kind.isupper() and kind not in LIVENESS}),
    }


def mirror(bench: Fixture, systems: list[Directory]) -> None:
    install("rsync:rsync")
    files, source = bench.options.mirror, bench.host.directory("source")
    items = [Item(f"d{i // 1000}/f{i}", 100, i) for i in range(files)]
    make_parents(source, items)
    Load(bench.host, items, 2).run("create", source)

    def run_pass(system: Directory, row: str, unchanged: int) -> Finished:
        target = system.root / "mirror"
        if isinstance(system, Mount) and row != RSYNC:
            done = system.cluster.curvefs("copy", "--delete", "--json", source, target)
            require(json.loads(done.output)["entries_unchanged"] == unchanged, f"the pass has copied files: {done.output}")
        else:
            done = bench.host.run(*RSYNC.split(), "--itemize-changes", f"{source}/", target)
            require(not (unchanged and done.output), f"the pass has copied files: {done.output[:200]}")
        return done

    for system in systems:
        progress(f"copying the tree to {system.name}")
        with bench.store.undelayed():
            run_pass(system, "first copy", 0)
    time.sleep(bench.options.quiet_seconds)
    for system in bench.turns(systems, warmups=1):
        rows = [RSYNC, *(["curvefs copy --delete"] if isinstance(system, Mount) else [])]
        for row in rows if bench.round % 2 else reversed(rows):
            if bench.options.drop == "all":
                bench.drop_page_cache(system.root)
            before = requests(system)
            with bench.measure(system, row, "s", reference=RSYNC) as run:
                begun = time.monotonic()
                charge(run, run_pass(system, row, files))
                run["seconds"] = time.monotonic() - begun
                run |= {key: counts - before[key] for key, counts in requests(system).items()}


def run(bench: Fixture) -> None:
    options, systems = bench.options, bench.systems()
    if options.mirror:
        mirror(bench, systems)
        return
    items = [Item(f"d{i % DIRECTORIES}/f{i}", options.bytes, i) for i in range(options.files)]
    entries = collections.Counter(item.path.partition("/")[0] for item in items)
    files = Load(bench.host, items, options.threads)
    listings = Load(bench.host, itertools.starmap(Item, entries.items()), options.threads)

    def measure(system: Directory, tree: Path, operation: str, row: str, drop: bool = False, cold: bool = False) -> None:
        if drop:
            bench.drop_page_cache(tree)
        with bench.measure(system, row + ", unchanged tree" * (tree.name == "unchanged"), "ops/s", cold=cold) as run:
            run |= (listings if operation == "list" else files).run(operation, tree) | {"operations": len(items)}

    def cached_reads(system: Directory, tree: Path) -> None:
        measure(system, tree, "read", "read from the disk cache", drop=True)
        measure(system, tree, "read", "read from the page cache")

    def stats(system: Directory, tree: Path) -> None:
        for operation, row in ("stat", "stat"), ("list", "list and stat"):
            measure(system, tree, operation, row, drop=True)
            measure(system, tree, operation, f"{row} again")

    for system in systems:
        progress(f"writing the unchanged tree of {system.name}")
        make_parents(system.root / "unchanged", items)
        (system.root / "changing").mkdir()  # so that the rounds change no ancestor of the unchanged tree
        for operation in "create", "read":
            Load(bench.host, items, 32).run(operation, system.root / "unchanged")
    quiet_at = time.monotonic() + options.quiet_seconds

    for system in bench.turns(systems):
        tree = system.root / "changing" / str(bench.round)
        make_parents(tree, items)
        measure(system, tree, "create", "create and write")
        stats(system, tree)
        if options.bytes:
            system.cache("evict", tree)
            measure(system, tree, "read", "read, cold", drop=True, cold=True)
            for directory in entries:  # the cold read may have taken so long that the directories count as quiet
                (tree / directory / "change").touch()
                (tree / directory / "change").unlink()
            cached_reads(system, tree)
        measure(system, tree, "rename", "rename there and back")
        measure(system, tree, "unlink", "unlink")

    progress(f"reading the unchanged tree until it is {options.quiet_seconds} s old")
    while time.monotonic() < quiet_at:
        for system in systems:
            files.run("read", system.root / "unchanged")
        time.sleep(1)
    for system in bench.turns(systems, warmups=1):
        stats(system, system.root / "unchanged")
        if options.bytes:
            cached_reads(system, system.root / "unchanged")
