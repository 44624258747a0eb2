"""The commands of CurveFS and common programs, on a tree and on one with a hundredth of its files.

Each row is the time of one process, from its start to its end. The tree is a sample of --tree, which
tar unpacks. The ratio in parentheses compares the two sizes, and is above 100 if the time grows faster
than the tree. The first round runs on a new cluster, without a warm-up.

  commands  the commands that work on a tree or on a whole file system
  admin     the commands that show the cluster's state, once a round
  trees     coreutils, findutils, grep, rsync and tar; a second mount runs the rows of the second host
  git       git clone and status
  pip       pip installs the tree as a wheel
  conda     micromamba installs it twice, with its package cache on the mount

Other suites time the commands that recover, import or rebalance. A peer runs the row of a command if
--task gives its own. In that, {} stands for the tree, {new} for a new path beside it, and {local} for a new local path:

  --task 'JuiceFS=clone=juicefs clone {} {new}'
"""

import os
import re
import shlex
import shutil
import sysconfig
import time
from argparse import Namespace
from collections import Counter
from pathlib import Path

from harness.cluster import FILE_SYSTEM, KEYS, LIVENESS, Directory, Mount, server_counters
from harness.fixture import Fixture, charge
from harness.host import install, require
from harness.options import Parser, directory
from harness.trees import Sample
from harness.workloads import PIP

SMOKE = "--files=100 --latency-millis=0 --only=commands,admin,trees,git,pip"
LEASE_COOLDOWN_SECONDS = 3  # a host gets no leases on what another one has just changed
COMMANDS = {
    "warmup add, cold": "curvefs warmup evict {} && curvefs warmup add {}",
    "warmup add": "curvefs warmup add {}",
    "warmup check": "curvefs warmup check {}",
    "summary": "curvefs summary {}",
    "info": "curvefs info {}",
    "clone": "curvefs clone {} {new}",
    "remove": "curvefs remove {new}",
    "copy": "curvefs copy {} {new}.copy",
    "snapshot create": "curvefs snapshot create {} first",
    "snapshot diff": "curvefs snapshot diff {} first",
    "snapshot list": "curvefs snapshot list {}",
    "snapshot restore": "curvefs snapshot restore {} first {new}.restored",
    "snapshot delete": "curvefs snapshot delete {} first",
    "writeback status": "curvefs writeback status {}",
    "export": "curvefs export {} s3://exported{new} --endpoint $STORE " + " ".join(KEYS),
    "dump": f"curvefs dump {FILE_SYSTEM} {{local}}.jsonl.gz",
    "backup": "curvefs backup {local}.backup",
    "fs backup": f"curvefs fs backup {FILE_SYSTEM}",
    "fsck": f"curvefs fsck {FILE_SYSTEM}",
    "gc": f"curvefs gc {FILE_SYSTEM}",
    "compact": f"curvefs compact {FILE_SYSTEM}",
    "quota check": f"curvefs quota check {FILE_SYSTEM}",
    "cluster check": "curvefs cluster check",
}
ADMIN = {
    **{name: f"curvefs {name}" for name in ("--version", "--help", "status", "clients", "top", "cluster", "fs list")},
    **{name: f"curvefs {name}" for name in ("balance status", "balance plan", "cachecluster list", "cluster token list")},
    **{name: f"curvefs {name} {FILE_SYSTEM}" for name in ("fs info", "quota list", "source list")},
    "site list": "curvefs site list",
    "job list": "curvefs job list {}",
    "warmup list": "curvefs warmup list {}",
    "stats": "curvefs stats --once {}",
    "mount and unmount": f"mkdir {{local}} && curvefs mount $CURVEFS_META/{FILE_SYSTEM} {{local}} -o cache_dir={{local}}.cache"
    ",log_file={local}.log && curvefs umount {local}",
}


class Tasks:
    """The rows of one system."""

    def __init__(self, bench: Fixture, here: Directory) -> None:
        self.bench, self.here, self.there = bench, here, bench.second_host(here)
        self.local, self.small, self.files = bench.host.directory("local"), bench.options.files // 100, 0

    def measure(self, row: str, *command: object, on: Directory | None = None, env: dict[str, str] | None = None) -> str:
        system = on or self.here
        ports = system.cluster.metrics_ports if isinstance(system, Mount) else []
        before = sum(map(server_counters, ports), Counter[str]())
        fields = {"reference": f"{row}, {self.small} files"} if self.files > self.small else {}
        with self.bench.measure(system, f"{row}, {self.files} files" if self.files else row, "s", settle=False, **fields) as run:
            begun = time.monotonic()
            output = charge(run, self.bench.host.run(*command, env=env))
            run["seconds"] = time.monotonic() - begun
            counts = sum(map(server_counters, ports), Counter[str]()) - before
            run["requests"] = {kind: n for kind, n in counts.items() if kind.isupper() and kind not in LIVENESS}
        return output

    def run_commands(self, own: dict[str, str], tree: Path) -> None:
        env, lines = None, {row: line for name, row, line in self.bench.options.task if name == self.here.name}
        if isinstance(self.here, Mount):
            cluster, lines = self.here.cluster, own
            env = cluster.env | {"PATH": f"{cluster.program.parent}:{os.environ['PATH']}", "STORE": self.bench.store.url}
        paths = {"{}": tree, "{new}": tree.with_name("new"), "{local}": self.local / f"{self.bench.round}-{self.files}"}
        for row in own:
            if row in lines and self.bench.options.rows.search(row):
                line = lines[row]
                for name, path in paths.items():
                    line = line.replace(name, shlex.quote(str(path)))
                self.measure(row, "sh", "-c", line, env=env)

    def play(self, sample: Sample) -> None:
        self.files = len(sample.names)
        top = self.here.root / f"round-{self.bench.round}-{self.files}"
        tree = top / "tree"
        tree.mkdir(parents=True)
        self.measure("tar x", "tar", "-C", tree, "-xf", sample.archive())
        for part in "trees", "commands", "git", "pip", "conda":
            if part in self.bench.options.only:
                getattr(self, part)(sample, tree)
        self.measure("rm -rf", "rm", "-rf", tree)
        self.bench.host.run("rm", "-rf", top)

    def admin(self) -> None:
        self.files = 0
        self.run_commands(ADMIN, self.here.root)

    def commands(self, _: Sample, tree: Path) -> None:
        self.run_commands(COMMANDS, tree)

    def trees(self, sample: Sample, tree: Path) -> None:
        remote = self.there.root / tree.relative_to(self.here.root)
        time.sleep(LEASE_COOLDOWN_SECONDS)
        self.measure("du, second host", "du", "-s", remote, on=self.there)
        self.measure("ls -lR, second host", "ls", "-lR", remote, on=self.there)
        found = self.measure("find, second host", "find", remote, "-type", "f", "-size", "-9999M", on=self.there)
        require(len(found.splitlines()) == self.files, f"find on {self.here.name} has missed files")
        self.measure("grep -r, second host, cold", "grep", "-rc", "", remote, on=self.there)
        self.measure("diff -r, second host", "diff", "-rq", sample.tree, remote, on=self.there)
        self.measure("rsync, no changes", "rsync", "-a", f"{sample.tree}/", tree)
        self.measure("tar c", "tar", "-C", tree, "-cf", self.local / "tree.tar", ".")
        self.measure("chmod -R", "chmod", "-R", "g+w", tree)
        self.measure("cp -al", "cp", "-al", tree, tree.with_name("links"))
        self.measure("rm -rf, links", "rm", "-rf", tree.with_name("links"))
        self.measure("cp -r", "cp", "-r", tree, tree.with_name("copied"))
        self.bench.host.run("diff", "-rq", sample.tree, tree.with_name("copied"))

    def git(self, sample: Sample, tree: Path) -> None:
        clone = tree.with_name("clone")
        self.measure("git clone", "git", "clone", "-q", f"file://{sample.repository()}", clone)
        changes = self.measure("git status", "git", "-C", clone, "status", "--porcelain")
        require(not changes, f"the clone on {self.here.name} differs from its repository:\n{changes}")

    def pip(self, sample: Sample, tree: Path) -> None:
        flags = "--no-index", "--no-compile", "--ignore-installed", "--prefix", tree.with_name("prefix")
        self.measure("pip install", *PIP, "install", *flags, sample.wheel())

    def conda(self, sample: Sample, tree: Path) -> None:
        env = os.environ | {"HOME": str(self.local), "CONDA_PKGS_DIRS": str(tree.with_name("packages"))}
        for row in "conda create", "conda create, cached":
            prefix = tree.with_name(row.replace(" ", "-"))
            flags = "--no-rc", "-qy", "--offline", "-p", prefix
            self.measure(row, "micromamba", "create", *flags, sample.conda_package(), env=env)
            require((prefix / sample.names[-1]).exists(), f"micromamba has installed nothing on {self.here.name}")


def task(text: str) -> tuple[str, str, str]:
    name, row, line = text.split("=", 2)
    return name, row, line


def add_options(parser: Parser) -> None:
    parser.peers(second=True)
    parser.parts("commands", "admin", "trees", "git", "pip", "conda")
    parser.count("--files", 4400, "files of the large tree", 100)
    tree = Path(sysconfig.get_path("stdlib"))
    parser.add_argument("--tree", type=directory, default=tree, metavar="DIR", help="the tree to sample (Python's library)")
    parser.add_argument("--rows", type=re.compile, default="", metavar="REGEX", help="run only the commands whose row matches")
    parser.add_argument("--task", type=task, action="append", default=[], metavar="NAME=ROW=COMMAND", help="a peer's command")


def check_options(options: Namespace) -> str | None:
    if unknown := {row for _, row, _ in options.task} - {*COMMANDS, *ADMIN}:
        return f"no command has the row '{unknown.pop()}'"
    if "conda" in options.only and not shutil.which("micromamba"):
        return "the part 'conda' needs micromamba: install it, or choose other parts with --only"
    return None


def run(bench: Fixture) -> None:
    install("git:git", "rsync:rsync")
    options = bench.options
    sizes = (options.files // 100, options.files) if set(options.only) != {"admin"} else ()
    samples = [Sample(bench.host, options.tree, files) for files in sizes]
    for tasks in bench.turns([Tasks(bench, system) for system in bench.systems()]):
        for sample in samples:
            tasks.play(sample)
        if "admin" in options.only:
            tasks.admin()
