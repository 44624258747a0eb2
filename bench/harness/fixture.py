"""What a suite works with: the store, clusters and mounts on demand, and the measurement of a row."""

import contextlib
import os
import shutil
import subprocess
import sys
import tempfile
import time
from argparse import Namespace
from collections.abc import Callable, Iterator, Sequence
from functools import cached_property
from pathlib import Path
from typing import Any

from harness import usage
from harness.cluster import DATA_GROUPS, FILE_SYSTEM, KEYS, Build, Cluster, Directory, Mount, System
from harness.host import HOME, MIB, Finished, Host, install, progress, require
from harness.report import Json, number
from harness.store import Store, start_store

UNITS: dict[str, Callable[[Json], float]] = {
    "MB/s": lambda run: run["bytes"] / 1e6 / run["seconds"],
    "MiB/s": lambda run: run["bytes"] / MIB / run["seconds"],
    "ops/s": lambda run: run["operations"] / run["seconds"],
    "s": lambda run: run["seconds"],
    "ms each": lambda run: 1e3 * run["seconds"] / run["operations"],
    "µs each": lambda run: 1e6 * run["seconds"] / run["operations"],
}


def processor() -> str:
    lines = Path("/proc/cpuinfo").read_text().splitlines()
    return next((line.partition(":")[2].strip() for line in lines if line.startswith("model name")), os.uname().machine)


class Fixture:
    def __init__(self, options: Namespace, host: Host, save: Callable[[Json], None]) -> None:
        self.options, self.host, self.save = options, host, save
        self.round = 1
        self.results: Json = {"suite": options.suite, "cores": os.cpu_count(), "options": vars(options), "runs": []}
        self.results["processor"] = processor()
        self.builds = [] if options.peers_only else [Build("CurveFS", HOME)]
        self.builds += [Build("baseline", options.baseline)] if options.baseline else []
        self.is_built = bool(os.environ.get("CURVEFS_LIB"))

    @cached_property
    def store(self) -> Store:
        options = self.options
        store = Store(options.s3 or start_store(self.host, https=not options.http))
        latency = "" if options.latency_millis is None else f"{options.latency_millis}ms"
        self.host.enter_context(store.settings(latency=latency, mbps="" if options.mbps is None else options.mbps))
        state = store.control()
        self.results["store"] = {"scheme": store.scheme, **{key: state[key] for key in ("latency_seconds", "mbps")}}
        return store

    def cluster(
        self,
        build: Build,
        *,
        host: Host | None = None,
        auth: bool = True,
        empty: bool = False,
        existing: str = "",
        metaservers: int | None = None,
        data_groups: int = DATA_GROUPS,
    ) -> Cluster:
        """Starts metaservers with a file system in the store, or with none if empty. 'existing' is HOST:PORT/NAME."""
        require(os.geteuid() == 0, "mounting needs root: use sudo")
        if not self.is_built:
            install()
            subprocess.run([HOME / "bin/build"], stdout=sys.stderr, check=True)
            self.is_built = True
        endpoint = "" if empty or existing else self.store.url
        cluster = Cluster(host or self.host, build, self.options.o, existing)
        if not existing:
            progress(f"starting a cluster of {build.name}")
            self.results["cluster"] = {"metaservers": self.options.metaservers, "auth": not self.options.no_auth}
            cluster.start(metaservers or self.options.metaservers, auth and not self.options.no_auth, data_groups)
        if endpoint:
            cluster.curvefs("fs", "create", FILE_SYSTEM, "--bucket", cluster.bucket, "--endpoint", endpoint, *KEYS)
        return cluster

    def systems(self) -> list[Directory]:
        """Returns an empty directory in a mount of each build and in each peer."""
        peers = [self.peer(*peer) for peer in self.options.peer]
        return [*(self.cluster(build).mount() for build in self.builds), *peers]

    def peer(self, name: str, parent: Path, evict: str = "") -> Directory:
        root = Path(tempfile.mkdtemp(prefix="bench-", dir=parent))
        peer = Directory(name, self.host, root, {"evict": evict, "warm": dict(self.options.warm).get(name, "")})
        self.host.callback(shutil.rmtree, root)
        self.host.callback(peer.cache, "evict", root)
        return peer

    def second_host(self, first: Directory) -> Directory:
        """Returns the same directory in a mount with its own caches."""
        if isinstance(first, Mount):
            return first.cluster.mount()
        if parent := dict(self.options.second).get(first.name):
            return Directory(first.name, self.host, Path(parent, first.root.name).resolve())
        progress(f"warning: without --second, {first.name} serves the rows of the second host from its caches")
        return first

    def turns[T](self, systems: Sequence[T], warmups: int = 0) -> Iterator[T]:
        """Yields each system once a round, in alternating order. Warm-up rounds are not recorded."""
        warmups = max(warmups, self.options.warmup_rounds)
        for current in range(1 if self.options.smoke else 1 - warmups, self.options.rounds + 1):
            self.round = current
            yield from systems if current % 2 else reversed(systems)
        self.round = 1

    def drop_page_cache(self, directory: Path, only_files: bool = False) -> None:
        if self.options.drop == "all" and not only_files:
            require(os.geteuid() == 0, "dropping the page cache needs root: use sudo or --drop files")
            os.sync()
            Path("/proc/sys/vm/drop_caches").write_text("3")
            return
        self.host.run("sync", "--file-system", directory)
        for parent, _, names in os.walk(directory):
            for name in names:
                with contextlib.suppress(FileNotFoundError), Path(parent, name).open("rb", buffering=0) as file:
                    os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    def expire_attributes(self) -> None:
        """Waits out the default timeout of the kernel's attributes, as an epoch over a large dataset does."""
        time.sleep(0 if self.options.smoke else 1.1)

    @contextlib.contextmanager
    def measure(self, system: System, row: str, unit: str, **fields: Any) -> Iterator[Json]:
        """Measures the block, which adds 'bytes' or 'operations' to the run, and 'seconds' if it times itself.

        The block may also set the 'value'. Unless the field 'settle' is false, the store's transfers end before and after it.
        """
        run: Json = {"cpu_seconds": {}, "peak_mib": {}, **fields}
        store = self.store if self.options.s3 or "store" in self.results else None
        store_counters = store and (store.settle if run.pop("settle", True) else store.control)
        if store_counters:
            store_counters()
        before = {pid: usage.cpu_seconds(pid) for pids in system.processes().values() for pid in pids}
        for pid in before:
            usage.reset_peak(pid)
        machine, begun = usage.machine_cpu_seconds(), time.monotonic()
        yield run
        run.setdefault("seconds", time.monotonic() - begun)
        run["machine_cpu_seconds"] = usage.machine_cpu_seconds() - machine
        for role, pids in system.processes().items():
            if pids:
                run["cpu_seconds"][role] = sum(usage.cpu_seconds(pid) - before.get(pid, 0) for pid in pids)
                run["peak_mib"][role] = sum(map(usage.peak_mib, pids))
        if store_counters:
            seen = store_counters()
            run |= {f"s3_{verb}": seen[verb] for verb in ("gets", "puts", "lists")}
            run |= {"store_bytes": seen["sent"] + seen["taken"], "peak_requests": seen["peak"]}
            run["latency_seconds"] = seen["latency_seconds"]
            if run.get("cold") and seen["sent"] < 0.95 * run["bytes"]:
                progress(f"warning: {system.name} did not read all of '{row}' from the store; check its evict command")
        value = run.pop("value") if "value" in run else UNITS[unit](run)
        self.record(system, row, unit, value, **run)

    def record(self, system: System, row: str, unit: str, value: float, **fields: Any) -> None:
        """Adds a figure. The field 'reference' names another row that it is compared with."""
        stage = f"round {self.round}" if self.round > 0 else "warm-up"
        progress(f"{stage}, {system.name}: {row}: {number(value)} {unit}")
        if self.round > 0:
            key = {"round": self.round, "system": system.name, "row": row}
            self.results["runs"] = [run for run in self.results["runs"] if not key.items() <= run.items()]
            self.results["runs"].append({**key, "unit": unit, "value": value, **fields})
            self.save(self.results)
        require(not fields.get("wrong_bytes"), f"{system.name} returned wrong data in '{row}'")


def charge(run: Json, command: Finished) -> str:
    """Adds the CPU time and memory of a command to a run, and returns its output."""
    run["cpu_seconds"]["command"], run["peak_mib"]["command"] = command.cpu_seconds, command.peak_mib
    return command.output
