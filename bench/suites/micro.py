"""The JMH benchmarks among a module's tests, such as: micro cache PagedBytes -prof gc."""

import json
import os
import subprocess
import sys
from argparse import REMAINDER

from harness.fixture import Fixture
from harness.host import HOME
from harness.options import Parser

SMOKE = ""


def add_options(parser: Parser) -> None:
    # The class path of a module includes the tests of the modules in its folder.
    sources = [path for module in ("*", "*/*") for path in HOME.glob(f"{module}/src/test/**/*Benchmark.java")]
    modules = {path.relative_to(HOME).parts[0] for path in sources}
    parser.add_argument("module", type=os.path.normpath, choices=sorted(modules))
    parser.add_argument("jmh", nargs=REMAINDER, help="all arguments after the module go to JMH")


def run(bench: Fixture) -> None:
    options = bench.options
    for build in bench.builds:
        scores = bench.host.directory("jmh") / "scores.json"
        command = [*build.java(bench.host, options.module), "org.openjdk.jmh.Main", *options.jmh]
        command += ["-f", "1", "-wi", "0", "-i", "1", "-r", "100ms"] if options.smoke else []
        command += [] if {"-rf", "-rff"} & set(options.jmh) else ["-rf", "json", "-rff", str(scores)]
        subprocess.run(command, stdout=sys.stderr if options.json else None, check=True)
        for result in json.loads(scores.read_text() or "[]") if scores.exists() else []:
            parameters = [f"{name}={value}" for name, value in result.get("params", {}).items()]
            row = " ".join([*result["benchmark"].split(".")[-2:], *parameters, result["mode"]])
            bench.record(build, row, result["primaryMetric"]["scoreUnit"], result["primaryMetric"]["score"])
