"""Creates on a metaserver with one Raft group and with many, beside a bare RocksDB, all in one JVM."""

from harness.fixture import Fixture
from harness.options import Parser

SMOKE = "--clients=4 --groups=2 --seconds=1"
FIGURES = {"creates": "ops/s", "longest wait": "ms", "CPU": "µs each", "disk writes": "bytes each"}


def add_options(parser: Parser) -> None:
    parser.set_defaults(rounds=5)
    parser.count("--clients", 64, "threads that create files")
    parser.count("--groups", 24, "data groups of the second metaserver")
    parser.count("--seconds", 5, "duration of a measurement")


def run(bench: Fixture) -> None:
    options, host = bench.options, bench.host
    for build in bench.builds:
        program = *build.java(host, "command"), "-Xmx1g", "io.curvefs.cli.bench.GroupsComparison"
        arguments = options.clients, options.groups, options.seconds, options.rounds, host.directory("groups")
        for line in host.run(*program, *arguments, env=build.environment()).output.splitlines():
            number, name, *values = line.split("\t")
            bench.round = int(number)
            for (figure, unit), value in zip(FIGURES.items(), values, strict=True):
                bench.record(build, f"{name}: {figure}", unit, float(value), reference=f"1 group: {figure}")
