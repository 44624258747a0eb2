"""The phases of mdtest with one and many callers, in new and in warmed-up processes.

Callers create, stat, rename and remove empty files, in as many directories as callers or in one.
Linux admits one change at a time to a directory, so callers on one mount take turns in a shared one.
A rename there and back counts as two operations. The kernel's caches are dropped before the stats.

The rows of new processes have their first 10,000 operations. The others follow --warmup-changes.
CurveFS uses the compilers of a large host, unless CURVEFS_JAVA_FLAGS is set, even if it is empty.
Its clusters run one after the other, and peers run beside the first.

With --check, each warm row is measured again while this checkout's servers check their replicas. A baseline
repeats the row without a check. The file systems first get --check-files, so that one check lasts for a turn:
on a small host, the start of the command's JVM would cost more than the check.

A bound is the rate at which the busiest thread would need a whole core. The state machines of one
server count as one thread, as for a directory that many hosts share.
"""

import contextlib
import os
import threading
import time
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from harness.cluster import Directory, Mount, System
from harness.fixture import Fixture
from harness.host import HOME, progress
from harness.options import Parser, assignment, at_least
from harness.workloads import Item, Load, make_parents

from suites.recovery import build_tree

SMOKE = "--files=64 --warmup-changes=0 --clusters 1 --check=100M --check-files=100"
FIRST_FILES = 2000  # five operations each
PHASES = {"create": "create", "stat": "stat", "rename": "rename", "remove": "unlink"}
SERIAL_DIVISOR = 8
COMMAND_START_SECONDS = 2
JVM_THREADS = "C1 Compiler", "C2 Compiler", "VM Thread", "GC Thread", "G1 "


@dataclass(eq=False)
class Target(System):
    directory: Directory
    server_pids: list[int]

    def processes(self) -> dict[str, list[int]]:
        return {"metaserver": self.server_pids, **self.directory.processes()}

    def thread_nanos(self) -> Counter[tuple[str, int]]:
        """Returns the CPU time by a thread's name and id, without the compilers and collectors."""
        times: Counter[tuple[str, int]] = Counter()
        for role, pids in self.processes().items():
            for pid, task in ((owner, path) for owner in pids for path in Path(f"/proc/{owner}/task").iterdir()):
                with contextlib.suppress(OSError):  # it has exited
                    name, nanos = (task / "comm").read_text().strip(), int((task / "schedstat").read_text().split()[0])
                    if name.startswith("JRaft-FSMCaller"):
                        times["state machine", pid] += nanos
                    elif not name.startswith(JVM_THREADS):
                        times[f"{role} {name}", int(task.name)] = nanos
        return times


class Tree:
    def __init__(self, bench: Fixture, files: int, callers: int, is_shared: bool) -> None:
        self.bench = bench
        self.items = [Item(f"d{0 if is_shared else i % callers}/f{i}") for i in range(files)]
        self.load = Load(bench.host, self.items, callers)

    def churn(self, root: Path) -> None:
        make_parents(root, self.items)
        for operation in PHASES.values():
            self.load.run(operation, root)

    def measure(self, target: Target, label: str) -> None:
        root = target.directory.root / f"{label} {self.bench.round}"
        make_parents(root, self.items)
        for phase, operation in PHASES.items():
            if phase == "stat":
                self.bench.drop_page_cache(root)
            before = target.thread_nanos()
            with self.bench.measure(target, f"{phase}, {label}", "ops/s", settle=False) as run:
                run |= self.load.run(operation, root)
                run["operations"] *= 2 if phase == "rename" else 1
                busiest = reversed((target.thread_nanos() - before).most_common(8))
                run["bounds"] = {"thread": {name: 1e9 * run["operations"] / nanos for (name, _), nanos in busiest}}
                run["bounds"] |= {"lock": {}, "window": {}}


@contextlib.contextmanager
def checking(directory: Directory, rate: str) -> Iterator[None]:
    """Repeats 'cluster check' if the directory is a mount of this checkout. Fails if a check finds damage."""
    done = threading.Event()

    def repeat() -> None:
        if isinstance(directory, Mount) and directory.cluster.program == HOME / "bin/curvefs":
            while not done.is_set():
                directory.cluster.curvefs("cluster", "check", "--rate", rate)

    with ThreadPoolExecutor(1) as pool:
        checks = pool.submit(repeat)
        try:
            time.sleep(COMMAND_START_SECONDS)
            yield
        finally:
            done.set()
        checks.result()


def add_options(parser: Parser) -> None:
    parser.peers()
    server_help = "a peer's metadata server, for its CPU time"
    parser.add_argument("--server", type=assignment, action="append", default=[], metavar="NAME=PID", help=server_help)
    clusters_help = "the metaservers of each cluster, in place of --metaservers (1 3)"
    parser.add_argument("--clusters", type=at_least(1), nargs="+", default=[1, 3], metavar="N", help=clusters_help)
    parser.count("--callers", 64, "threads of the rows with many callers", 2)
    parser.count("--files", 4000, f"files of a row, divided by {SERIAL_DIVISOR} where callers take turns", SERIAL_DIVISOR)
    parser.count("--warmup-changes", 80_000, "changes before the warm rows", 0)
    parser.add_argument("--check", metavar="RATE", help="measure the warm rows also during 'cluster check --rate RATE'")
    parser.count("--check-files", 600_000, "files that the check reads")
    parser.parts("new", "private", "shared", "single")


def measure(bench: Fixture, targets: list[Target]) -> None:
    options, callers = bench.options, bench.options.callers
    if "new" in options.only:
        for target in targets:
            Tree(bench, min(FIRST_FILES, options.files), callers, False).measure(target, f"{callers} callers, new processes")
    private, few = Tree(bench, options.files, callers, False), options.files // SERIAL_DIVISOR
    trees = {
        "private": (f"{callers} callers, private directories", private),
        "shared": (f"{callers} callers, shared directory", Tree(bench, few, callers, True)),
        "single": ("1 caller", Tree(bench, few, 1, False)),
    }
    chosen = [trees[part] for part in trees if part in options.only]
    for target in targets if chosen else []:
        if options.check and isinstance(target.directory, Mount):
            build_tree(bench, target.directory, options.check_files)
        for done in range(0, options.warmup_changes, 4 * options.files):
            progress(f"warming up {target.name}: {done:,} of {options.warmup_changes:,} changes")
            private.churn(target.directory.root / f"warmup {done}")
    for target in bench.turns(targets):
        for label, tree in chosen:
            tree.measure(target, label)
    for target in bench.turns(targets) if options.check else []:
        with checking(target.directory, options.check):
            for label, tree in chosen:
                tree.measure(target, f"{label}, during a check")


def run(bench: Fixture) -> None:
    options = bench.options
    os.environ.setdefault("CURVEFS_JAVA_FLAGS", "-XX:+TieredCompilation")
    peers = [
        Target(peer[0], bench.peer(*peer), [int(pid) for name, pid in options.server if name == peer[0]]) for peer in options.peer
    ]
    for count in options.clusters:
        with bench.host.scope() as host:
            mounts = [bench.cluster(build, host=host, metaservers=count).mount() for build in bench.builds]
            suffix = f", {count} metaservers" if count > 1 else ""
            measure(bench, [*(Target(mount.name + suffix, mount, []) for mount in mounts), *peers])
            peers = []
