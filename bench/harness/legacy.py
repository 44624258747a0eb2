"""Keeps the arguments, store settings and JSON keys of the released commands, which are links to bench/run.

The functions below define those keys. 'bench/far' ignores --cap, and 'bench/questions --data' does not keep its file system.
"""

from argparse import SUPPRESS, Namespace
from statistics import median

from harness.host import progress
from harness.options import Parser, at_least, directory, peer
from harness.report import Json, ratio, select, value

LOCAL_STORE = "--http --latency-millis=0 --mbps=0"
COMMANDS = {
    "beside": "small-files --peers-only",
    "cluster": "raft-groups",
    "epochs": "epochs --http --latency-millis=20 --mbps=0",
    "far": "checkpoints --peers-only --out=far",
    "far-report": "report",
    "fio": "volumes --seconds=8",
    "import": "bucket-import --http",
    "micro": "micro",
    "pause": "restarts --peers-only",
    "posix": "posix --rounds=1",
    "questions": f"maintenance {LOCAL_STORE}",
    "requests": f"s3-client --threads=2 {LOCAL_STORE}",
    "scale": f"metadata-scale --append --out=scale {LOCAL_STORE}",
    "shared-cache": f"shared-cache {LOCAL_STORE}",
    "tls": f"authentication {LOCAL_STORE}",
}


def parse(command: str, parser: Parser, words: list[str]) -> Namespace:
    if command == "micro" or command not in COMMANDS:
        return parser.parse_args(words)
    description = f"Runs 'bench/run {COMMANDS[command]}'."
    parser = Parser(f"bench/{command}", None, description, parents=[parser], add_help=False, fromfile_prefix_chars="@")
    add = parser.add_argument
    if command in ("far", "beside"):
        add("systems", nargs="+", type=peer, metavar="NAME=DIRECTORY=COMMAND")
        add("--cap", type=float, help=SUPPRESS)
    elif command == "pause":
        add("mount", type=directory)
    elif command == "posix":
        add("source", metavar="HOST:PORT/NAME")
    elif command == "shared-cache":
        add("mode", choices=["signed", "unsigned"])
        add("MIB", nargs="?", type=at_least(4))
    if command in ("shared-cache", "tls"):
        add("PORT", nargs="?", type=at_least(1))
    options = parser.parse_intermixed_args(words)
    given = vars(options)
    options.peer = [("mount", options.mount, "")] if command == "pause" else given.pop("systems", []) + options.peer
    options.no_auth |= given.get("mode") == "unsigned"
    for old, new in ("MIB", "mib"), ("PORT", "port"), ("source", "file_system"):
        given |= {new: given[old]} if given.get(old) else {}
    if given.get("cap"):
        progress("--cap is ignored: every read runs to its end")
    return options


def document(command: str, results: Json, earlier: Json) -> Json:
    if command == "scale":
        rows = earlier.get("rows", []) + [{**run, "row": run["step"]} for run in results["runs"]]
        return {**results, "rows": list({(row["part"], row["size"], row["row"]): row for row in rows}.values())}
    convert = {"far": far, "epochs": epochs, "fio": fio, "import": bucket_import}.get(command)
    return convert(results) if convert else results


def far(results: Json) -> Json:
    runs = [{**run, "row": run["step"], "rate": run["value"], "upper_bound": False} for run in results["runs"]]
    for run in runs:
        run.update(store_requests=run["s3_gets"] + run["s3_puts"], mount_cpu_seconds=run["cpu_seconds"].get("mount"))
    return results | {
        "systems": list(dict.fromkeys(run["system"] for run in runs)),
        "rows": {run["row"]: run["unit"] for run in runs},
        "latencies_seconds": sorted({run["latency_seconds"] for run in runs}),
        "connection_mbps": results["store"]["mbps"],
        "mib": results["options"]["mib"],
        "cap_seconds": 0,
        "runs": runs,
    }


def results(saved: Json) -> Json:
    """Converts a document of bench/far back, also one that a release wrote."""
    if latencies := saved.get("latencies_seconds"):
        store = {"scheme": "http", "latency_seconds": latencies[0], "mbps": saved["connection_mbps"]}
        saved = {"command": "bench/far", "store": store, **saved}
        for run in saved["runs"]:
            run.update(value=run["rate"], unit=saved["rows"][run["row"]])
            run["row"] += f" at {run['latency_seconds'] * 1000:g} ms" if latencies[1:] else ""
            run["row"] += " (upper bound)" if run["upper_bound"] else ""
    return saved


def rows(results: Json) -> list[tuple[Json, list[Json], float | None]]:
    """Returns for each row one of its runs, all of them, and the ratio to its reference."""
    ours = select(results["runs"], system="CurveFS")
    groups = [select(ours, row=run["row"]) for run in select(ours, round=1)]
    return [(runs[0], runs, ratio(runs, select(ours, row=runs[0].get("reference")))) for runs in groups]


def epochs(results: Json) -> Json:
    options = results["options"]
    found = {key: options[key] for key in ("files", "large_files", "readers", "warmup_threads", "rounds", "seed")}
    found |= {"large_file_bytes": options["large_size"], "s3_bytes_per_second": options["s3_bandwidth"]}
    found |= {"latency_millis": options["latency_millis"], "latency_seconds": options["latency_millis"] / 1000}
    found |= {"bytes": results["dataset_bytes"], "seconds": results["seconds"]}
    found["wrong_bytes"] = sum(run.get("wrong_bytes", 0) for run in results["runs"])
    for first, runs, relative in rows(results):
        prefix = "" if first["part"] == "files" else f"{first['part']}_"
        key, gets = prefix + first["step"], sum(run["s3_gets"] for run in runs)
        found[f"{key}_reads_per_second"] = median(run["operations"] / run["seconds"] for run in runs)
        found[f"{key}_bytes_per_second"] = median(run["bytes"] / run["seconds"] for run in runs)
        found[f"{key}_s3_gets"] = gets
        if relative:
            found[f"{key}_{'speedup' if first['step'] == 'second_host' else 'ratio'}"] = relative
        if first["step"].startswith("warm_"):
            found[f"{prefix}warm_epoch_s3_gets"] = found.get(f"{prefix}warm_epoch_s3_gets", 0) + gets
    return found


def fio(results: Json) -> Json:
    found: Json = {}
    for first, runs, relative in rows(results):
        target = found.setdefault(first["part"], {}).setdefault(first["target"], {})
        target[first["step"]] = {"median": value(runs), "ratio": relative}
    return found


def bucket_import(results: Json) -> Json:
    found: dict[tuple[str, str], Json] = {}
    for first, runs, relative in rows(results):
        row = found.setdefault((first["part"], first["step"]), {**first, "row": first["step"]})
        if first["part"] == "reads":
            row[f"{first['target']}_bytes_per_second"] = value(runs) * 1e6
            row |= {"ratio": relative} if first["target"] == "imported" else {}
        else:
            row |= {"objects": first["operations"], "objects_per_second": first["value"]}
    return {"cores": results["cores"], "rows": list(found.values())}
