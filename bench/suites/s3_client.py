"""CPU time of the S3 client for each PUT and GET."""

from harness.fixture import Fixture
from harness.options import Parser

SMOKE = "--requests=32"


def add_options(parser: Parser) -> None:
    parser.set_defaults(rounds=5)
    parser.count("--kib", 112, "size of an object")
    parser.count("--threads", 16, "concurrent requests")
    parser.count("--requests", 2000, "requests of each kind in a round")
    parser.flag("--sdk", "take turns with the AWS SDK, after a warm-up")


def run(bench: Fixture) -> None:
    options = bench.options
    for build in bench.builds:
        program = *build.java(bench.host, "s3-adapter"), "io.curvefs.objectstore.s3.RequestCost"
        arguments = bench.store.url, options.kib, options.threads, options.requests, options.rounds
        sdk = ["sdk"] if options.sdk else []
        for line in bench.host.run(*program, *arguments, *sdk, env=build.environment()).output.splitlines():
            number, *milliseconds = line.split("\t")
            bench.round = int(number)
            for row, value in zip(("PUT", "GET", "PUT by the SDK", "GET by the SDK"), milliseconds, strict=False):
                bench.record(build, row, "CPU ms", float(value))
