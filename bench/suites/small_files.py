"""Creates, stats, listings, reads, renames and unlinks, in a new tree and in one that is no longer changed.

Two threads work on 1,500 files of 112 KB in 10 directories. The kernel caches names only in
directories that have not changed for 10 s. Stats, listings and cached reads are therefore measured
in a tree that has just been changed, and in one that has been unchanged for a minute
(--quiet-seconds). A row with again repeats the previous row without dropping the kernel's caches.
"""

import collections
import itertools
import time
from pathlib import Path

from harness.cluster import Directory
from harness.fixture import Fixture
from harness.host import progress
from harness.options import Parser
from harness.workloads import Item, Load, make_parents

SMOKE = "--files=40 --quiet-seconds=0"
DIRECTORIES = 10


def add_options(parser: Parser) -> None:
    parser.peers()
    parser.count("--files", 1500, "number of files")
    parser.count("--bytes", 112_000, "size of each file", 0)
    parser.count("--threads", 2, "number of threads")
    parser.count("--quiet-seconds", 60, "how long the unchanged tree has not been changed", 0)


def run(bench: Fixture) -> None:
    options, systems = bench.options, bench.systems()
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
