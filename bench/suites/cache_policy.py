"""Simulated hit rates and downloads of the caches, at 1 TiB, ten million files and 64 hosts.

The mount's own read-ahead, admission, eviction and sibling prefetch run with a simulated clock and no data. The memory
cache, memcached (one LRU queue a server, no SSD) and the store (30 ms, 100 MB/s a connection) are models, so the options
for the store and the mounts have no effect. The run is deterministic, needs 4 GiB of memory, and warns of a missed target.

An epoch takes ten hours, and its reads are given as random or sequential. Rows with "disk" have one host; rows with
"memcached" have 64 hosts without disk caches, and 8 servers. Samples have 256 KiB.

  samples         one shuffled epoch of a dataset that fits
  larger          epochs 2 to 4 of a dataset that does not fit, in whole blocks
  larger-samples  its second epoch, in samples
  small-files     its second epoch, in files of 112 KB
  ranks           a few parts of each file, on a host with 2 TiB of memory
  new-model       four loads of a model of half the cache, after the dataset was removed or idle for a day
  tokens          one host with an empty disk cache reads 8 KiB samples from memcached
  workers         8 and 32 workers read ranges of a listing in order, on a mount with a heap of 21 GiB
  mapped          tensors of 8 MiB are read from files of 4 GiB, at up to 2 GB/s; the target is the time of a simpler planner
  parquet         one column of ten
  lmdb            shuffled images of 110 KB whose pages fault one by one, from the store and from memcached
  videos          a decoder reads the first 100 KB of files of 30 MiB, or also their index and a clip
  streams         the same files are read whole
  neighbours      a scan or a checkpoint of 2 TiB during the third epoch
"""

import json

from harness.fixture import Fixture
from harness.host import progress
from harness.options import Parser

SMOKE = ""
PARTS = (
    "samples,larger,larger-samples,small-files,ranks,new-model,tokens,workers,mapped,parquet,"
    "lmdb,videos,streams,neighbours"
)
JVM = "-Xms3g", "-Xmx3g", "-XX:+UseSerialGC", "-XX:+UseTransparentHugePages", "-Xlog:disable", "-XX:-PrintWarnings"


def add_options(parser: Parser) -> None:
    parser.set_defaults(rounds=1)
    parser.parts(*PARTS.split(","))


def run(bench: Fixture) -> None:
    size, parts = "small" if bench.options.smoke else "real", ",".join(bench.options.only).upper().replace("-", "_")
    for build in bench.builds:
        program = *build.java(bench.host, "fuse-client"), *JVM, "io.curvefs.client.cachepolicy.CachePolicySimulation"
        progress(f"{build.name}: simulating, which takes a few minutes for all parts at the real size")
        for line in bench.host.run(*program, size, parts, env=build.environment()).output.splitlines():
            figure = json.loads(line)
            bench.record(build, **figure, s3_puts=0, s3_lists=0)
            if not figure["meets_target"]:
                progress(f"warning: {build.name} misses the target of '{figure['row']}'")
