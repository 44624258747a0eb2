"""The benchmarks of CurveFS.

bench/run SUITE [OPTION...]                 runs a suite; --help gives its method and options
bench/run store [OPTION...]                 runs only the object store, for peers
bench/run report FILE.json [NAME=LABEL...]  rewrites the tables and the chart, for these systems
"""

import argparse
import importlib
import json
import shlex
import signal
import subprocess
import sys
import time
from pathlib import Path
from types import ModuleType

from harness.fixture import Fixture
from harness.host import HOME, OUTPUT, BenchError, Host, progress, require
from harness.options import Parser
from harness.report import Json, Report, select
from harness.store import CERTIFICATE

STOP_SIGNALS = signal.SIGINT, signal.SIGTERM, signal.SIGHUP


def suites() -> dict[str, ModuleType]:
    names = sorted(path.stem for path in (HOME / "bench/suites").glob("[a-z]*.py"))
    return {name.replace("_", "-"): importlib.import_module(f"suites.{name}") for name in names}


def parse(name: str, suite: ModuleType | None, words: list[str]) -> argparse.Namespace:
    parser = Parser(f"bench/run {name}", "%(prog)s [OPTION...]", fromfile_prefix_chars="@")
    parser.shared()
    parser.set_defaults(suite=name, out=OUTPUT / name)
    if suite:
        parser.description, parser.formatter_class = suite.__doc__, argparse.RawDescriptionHelpFormatter
        suite.add_options(parser)
    options = parser.parse_args(words)
    if suite and options.smoke:
        options = parser.parse_args(["--rounds=1", "--drop=files", *suite.SMOKE.split(), *words])
    peers = [peer[0] for peer in options.peer]
    names = peers + ["CurveFS"] * (not options.peers_only) + ["baseline"] * bool(options.baseline)
    if not names or len(set(names)) < len(names):
        parser.error("give at least one system, and each --peer a name of its own")
    if unknown := dict(options.warm + options.second + getattr(options, "uncached", [])).keys() - peers:
        parser.error(f"no peer is named {unknown.pop()}")
    if missing := [path for _, path in options.second if not Path(path).is_dir()]:
        parser.error(f"{missing[0]} is not a directory")
    if options.baseline and not (options.baseline / "bin/curvefs").exists():
        parser.error(f"--baseline: {options.baseline} has no bin/curvefs")
    if problem := suite and hasattr(suite, "check_options") and suite.check_options(options):
        parser.error(problem)
    return options


def ignore_signals() -> None:
    """A signal must not interrupt the removal of the mounts and processes."""
    for number in STOP_SIGNALS:
        signal.signal(number, signal.SIG_IGN)


def interrupt(*_: object) -> None:
    ignore_signals()
    raise BenchError("interrupted")


def serve_store(bench: Fixture) -> None:
    print(f"The store runs at {bench.store.url} until Ctrl-C. It accepts any bucket and keys.", flush=True)
    if bench.store.scheme == "https":
        print(f"Its certificate is {CERTIFICATE}.", flush=True)
    signal.pause()


def run(options: argparse.Namespace, suite: ModuleType | None) -> None:
    saved, begun = Path(f"{options.out}.json"), time.monotonic()
    saved.parent.mkdir(parents=True, exist_ok=True)
    earlier = json.loads(saved.read_text()) if options.append and saved.exists() else {}

    def save(results: Json) -> None:
        results["seconds"] = time.monotonic() - begun
        partial = saved.with_suffix(".partial")
        partial.write_text(json.dumps(results, indent=1, default=str) + "\n")
        partial.replace(saved)
        Report(results).write(options.out)

    for number in STOP_SIGNALS:
        signal.signal(number, interrupt)
    with Host(options.data.resolve(), options.keep, options.port, options.timeout) as host:
        bench = Fixture(options, host, save)
        bench.results |= {"command": shlex.join(["bench/run", *sys.argv[1:]]), "runs": earlier.get("runs", [])}
        try:
            (suite.run if suite else serve_store)(bench)
        finally:
            ignore_signals()
            if bench.results["runs"]:
                progress(f"the results are in {options.out}.json, .md and .svg")
                print(saved.read_text() if options.json else Report(bench.results).write(options.out), end="", flush=True)


def report(file: str, *labels: str) -> None:
    results = json.loads(Path(file).read_text())
    chosen = []
    for name, _, label in (text.partition("=") for text in labels):
        require(runs := select(results["runs"], system=name), f"{file} has no system named {name}")
        chosen += [{**run, "system": label or name} for run in runs]
    print(Report({**results, "runs": chosen or results["runs"]}).write(Path(file).with_suffix("")), end="")


def main() -> None:
    known = suites()
    name, *words = sys.argv[1:] or [""]
    try:
        if name in known or name == "store":
            run(parse(name, known.get(name), words), known.get(name))
        elif name == "report" and words and not words[0].startswith("-"):
            report(*words)
        else:
            asked = {"-h", "--help"} & {name, *words}
            lines = [f"  {name:16}{str(suite.__doc__).splitlines()[0]}" for name, suite in known.items()]
            print(__doc__, "Suites:", *lines, sep="\n", file=sys.stdout if asked else sys.stderr)
            sys.exit(0 if asked else 2)
    except (BenchError, OSError, subprocess.CalledProcessError, json.JSONDecodeError) as error:
        sys.exit(f"bench/run: {error}")
