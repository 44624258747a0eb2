"""How long the split of a Raft group with millions of files delays a job.

The cluster starts with a single data group, which is filled with clones of small files. The job of
the suite disk-replacement then runs for --seconds without a split, which is the baseline, and again
from before the split until --seconds after it. A second mount verifies every file that it wrote.
"""

import os
import time

from harness.fixture import Fixture
from harness.options import Parser, at_least

from suites.disk_replacement import Job, await_health
from suites.recovery import build_tree

SMOKE = "--files=100 --seconds=1"
BASELINE = "the job's longest call without a split"


def add_options(parser: Parser) -> None:
    parser.set_defaults(rounds=1, metaservers=3)
    parser.add_argument("--files", type=at_least(1), default=5_000_000, metavar="N", help="files in the group (%(default)s)")
    parser.add_argument("--seconds", type=at_least(1), default=20, metavar="N", help="duration of each job (%(default)s)")


def run(bench: Fixture) -> None:
    os.environ.setdefault("CURVEFS_JAVA_FLAGS", "-XX:+TieredCompilation")
    for build in bench.turns(bench.builds):
        with bench.host.scope() as host:
            cluster = bench.cluster(build, host=host, data_groups=1)
            cluster.curvefs("fs", "set", cluster.file_system, "--backup-interval=off")  # no split begins during a backup
            mount = cluster.mount("cache_size=0")
            build_tree(bench, mount, bench.options.files)
            await_health(cluster, time.monotonic() + bench.options.timeout)
            before, during = Job(mount.root, "before"), Job(mount.root, "during")
            with before.running():
                time.sleep(bench.options.seconds)
            with during.running():
                cluster.curvefs("balance", "split", 1)
                time.sleep(bench.options.seconds)
            bench.record(cluster, BASELINE, "ms", 1e3 * max(before.call_seconds))
            bench.record(cluster, "the job's longest call with a split", "ms", 1e3 * max(during.call_seconds), reference=BASELINE)
            during.verify(cluster.mount("cache_size=0").root)
