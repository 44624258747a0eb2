"""CPU time of the S3 client for each PUT and GET."""

from harness.fixture import Fixture
from harness.options import Parser

SMOKE = "--requests=32"


def add_options(parser: Parser) -> None:
    parser.set_defaults(rounds=5)
    parser.count("--kib", 112, "size of an object")
    parser.count("--threads", 16, "concurrent requests")
    parser.count("--requests", 2000, "requests of each kind in a round")


def run(bench: Fixture) -> None:
    options = bench.options
    for build in bench.builds:
        program = *build.java(bench.host, "s3-adapter"), "io.curvefs.objectstore.s3.RequestCost"
        arguments = bench.store.url, options.kib, options.threads, options.requests, options.rounds
        for line in bench.host.run(*program, *arguments, env=build.environment()).output.splitlines():
            number, put, get = line.split("\t")
            bench.round = int(number)
            bench.record(build, "PUT", "CPU ms", float(put))
            bench.record(build, "GET", "CPU ms", float(get))
