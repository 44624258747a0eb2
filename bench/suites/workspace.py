"""Everyday work on small files by one process at a time: tar, git, pip, Python imports, SQLite and a log.

One program at a time works on numpy 2.6.0, whose wheel pip downloads once. tar and git clone write
its 412 Python files, and pip installs the wheel. A second mount with its own caches runs grep -r
and import numpy three seconds later, and verifies the tree, the database and the log. The first
round runs on a new cluster, without a warm-up; with --new-clusters, every round does.

--second NAME=DIR names a peer's directory in its second mount. A cluster of three metaservers gets
a column of its own, unless --replicated 0 is given. For CurveFS, each run has requests by
operation, raft_entries and raft_log_writes, summed over the metaservers. Each log write waits for
an fsync.
"""

import sys
import time
import zipfile
from collections import Counter
from pathlib import Path

from harness.cluster import LIVENESS, Build, Directory, Mount, server_counters
from harness.fixture import Fixture
from harness.host import Host, install, require
from harness.options import Parser
from harness.workloads import PIP, numpy_wheel

SMOKE = "--commits=3 --appends=5 --latency-millis=0"
IMPORT = """import sys
sys.path.insert(0, sys.argv[1])
import numpy, numpy.random, numpy.fft, numpy.ma
assert numpy.__file__.startswith(sys.argv[1])"""
COMMIT = """import sqlite3, sys
db = sqlite3.connect(sys.argv[1], isolation_level=None)
db.execute("create table metrics(step)")
for step in range(int(sys.argv[2])): db.execute("insert into metrics values(?)", [step])"""
COUNT_ROWS = "import sqlite3, sys; print(len(sqlite3.connect(sys.argv[1]).execute('select * from metrics').fetchall()))"
APPEND = 'for ((step = 0; step < $1; step++)); do echo "step $step" >> "$0"; done'


class Inputs:
    """The numpy wheel, and its Python files as a Git repository, an archive and a tree."""

    def __init__(self, host: Host) -> None:
        directory = host.directory("inputs")
        self.wheel, self.repository, self.archive = numpy_wheel(host), directory / "repo", directory / "sources.tar"
        with zipfile.ZipFile(self.wheel) as wheel:
            wheel.extractall(self.repository, [name for name in wheel.namelist() if name.endswith(".py")])
        git = "git", "-C", self.repository, "-c", "user.name=bench", "-c", "user.email=bench@localhost"
        for words in ["init"], ["add", "."], ["commit", "-m", "sources"], ["archive", "-o", str(self.archive), "HEAD"]:
            host.run(*git, *words)


class Workspace:
    """One directory, as the host that writes it and a second host see it."""

    def __init__(self, bench: Fixture, inputs: Inputs, writer: Directory) -> None:
        self.bench, self.options, self.inputs, self.writer = bench, bench.options, inputs, writer
        self.reader = bench.second_host(writer)

    def measure(self, system: Directory, row: str, *command: object) -> str:
        ports = system.cluster.metrics_ports if isinstance(system, Mount) else []
        before = sum(map(server_counters, ports), Counter[str]())
        with self.bench.measure(system, row, "s") as run:
            begun = time.monotonic()
            output = self.bench.host.run(*command).output
            run["seconds"] = time.monotonic() - begun
            if ports:
                counts = sum(map(server_counters, ports), Counter[str]()) - before
                run["requests"] = {kind: n for kind, n in counts.items() if kind.isupper() and kind not in LIVENESS}
                run |= {"raft_entries": counts["entries"], "raft_log_writes": counts["log_writes"]}
        return output

    def play(self) -> None:
        here, there = (system.root / f"round-{self.bench.round}" for system in (self.writer, self.reader))
        (here / "untar").mkdir(parents=True)
        for part in self.options.only:
            getattr(self, part)(here, there)
        self.measure(self.writer, "rm -r", "rm", "-rf", here)

    def tar(self, here: Path, there: Path) -> None:
        self.measure(self.writer, "tar x", "tar", "-C", here / "untar", "-xf", self.inputs.archive)
        self.wait_for_uploads()
        self.measure(self.reader, "grep -r, second host, cold", "grep", "-rc", "import", there / "untar")
        self.bench.host.run("diff", "-rq", "--exclude=.git", self.inputs.repository, there / "untar")

    def git(self, here: Path, _: Path) -> None:
        self.measure(self.writer, "git clone", "git", "clone", "-q", f"file://{self.inputs.repository}", here / "clone")
        changes = self.measure(self.writer, "git status", "git", "-C", here / "clone", "status", "--porcelain")
        require(not changes, f"the clone on {self.writer.name} differs from its repository:\n{changes}")

    def pip(self, here: Path, there: Path) -> None:
        flags = "--no-index", "--ignore-installed", "--prefix", here / "prefix"
        self.measure(self.writer, "pip install numpy", *PIP, "install", *flags, self.inputs.wheel)
        site = there / next(here.glob("prefix/**/numpy.libs")).parent.relative_to(here)
        for state in "cold", "again":
            self.wait_for_uploads()
            self.measure(self.reader, f"import numpy, second host, {state}", sys.executable, "-c", IMPORT, site)

    def sqlite(self, here: Path, there: Path) -> None:
        commits = self.options.commits
        self.measure(self.writer, f"SQLite, {commits} commits", sys.executable, "-c", COMMIT, here / "runs.db", commits)
        rows = int(self.bench.host.run(sys.executable, "-c", COUNT_ROWS, there / "runs.db").output)
        require(rows == commits, f"the database on {self.writer.name} has {rows} of {commits} rows")

    def log(self, here: Path, there: Path) -> None:
        appends = self.options.appends
        self.measure(self.writer, f"{appends} appends to a log", "bash", "-ec", APPEND, here / "log", appends)
        expected = "".join(f"step {step}\n" for step in range(appends))
        require((there / "log").read_text() == expected, f"wrong data in the log on {self.writer.name}")

    def wait_for_uploads(self) -> None:
        """Lets the metaservers upload small writes, so that a cold row reads from the store."""
        time.sleep(0 if self.options.smoke else 3)


def add_options(parser: Parser) -> None:
    parser.peers(second=True)
    parser.parts("tar", "git", "pip", "sqlite", "log")
    parser.count("--commits", 50, "number of SQLite commits")
    parser.count("--appends", 200, "number of appends to the log")
    parser.count("--replicated", 3, "also measure a cluster of so many metaservers; 0: none", 0)
    parser.flag("--new-clusters", "start new metaservers and mounts for every round; ignores --replicated")


def run_on_new_clusters(bench: Fixture, inputs: Inputs) -> None:
    systems: list[Build | Directory] = [*bench.builds, *(bench.peer(*peer) for peer in bench.options.peer)]
    for system in bench.turns(systems):
        with bench.host.scope() as host:
            writer = bench.cluster(system, host=host).mount() if isinstance(system, Build) else system
            Workspace(bench, inputs, writer).play()


def run(bench: Fixture) -> None:
    install("git:git", "python3-pip:pip3")
    inputs, replicated = Inputs(bench.host), bench.options.replicated
    if bench.options.new_clusters:
        run_on_new_clusters(bench, inputs)
        return
    systems = bench.systems()
    if replicated not in (0, bench.options.metaservers) and not bench.options.peers_only:
        cluster = bench.cluster(bench.builds[0], metaservers=replicated)
        cluster.name += f", {replicated} metaservers"
        systems.append(cluster.mount())
    for workspace in bench.turns([Workspace(bench, inputs, system) for system in systems]):
        workspace.play()
