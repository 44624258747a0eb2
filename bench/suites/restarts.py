"""How long programs wait while a mount's worker is upgraded, and after it is killed.

A peer must be a CurveFS mount on which no job runs, because its worker is killed.
"""

import os
import signal
import time
from functools import partial
from pathlib import Path

from harness.cluster import Directory, Mount
from harness.fixture import Fixture
from harness.host import HOME
from harness.options import Parser
from harness.usage import mount_point
from harness.workloads import latencies_during

SMOKE = ""
SETTLE_SECONDS = 3  # also keeps the supervisor from counting the kills as immediate crashes


def add_options(parser: Parser) -> None:
    parser.set_defaults(rounds=5)
    parser.peers()


def read(path: Path, _: int) -> None:
    with path.open("rb") as file:
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        file.read()


def replace_worker(system: Directory, event: str) -> None:
    point = mount_point(system.root)
    if event == "upgrade":
        program = system.cluster.program if isinstance(system, Mount) else HOME / "bin/curvefs"
        system.host.run(program, "upgrade", point, env=system.env)
    else:
        os.kill(int(os.getxattr(point, "curvefs.pid")), signal.SIGKILL)
    time.sleep(SETTLE_SECONDS)


def run(bench: Fixture) -> None:
    for system in bench.turns(bench.systems()):
        probe = system.root / "probe"
        probe.write_bytes(os.urandom(4096))
        for event in "upgrade", "crash":  # the upgrade fails on a mount that would not survive the kill
            waits = latencies_during(partial(replace_worker, system, event), partial(read, probe), 0.002)
            bench.record(system, f"longest wait, {event}", "s", waits[-1])
