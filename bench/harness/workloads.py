"""Load generators that several suites use."""

import json
import sys
import tarfile
import threading
import time
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from harness.cluster import Cluster
from harness.host import OUTPUT, Host, install, progress, tool
from harness.report import Json

NUMPY_VERSION = "2.6.0"
PIP = sys.executable, "-m", "pip", "--quiet", "--disable-pip-version-check"


class Item(NamedTuple):
    """A file or a range of it. The seed determines the content."""

    path: str
    length: int = 0
    seed: int = 0
    offset: int = 0


class Load:
    """Runs the operations of load.c on a list of items."""

    def __init__(self, host: Host, items: Iterable[Item], threads: int) -> None:
        self.host, self.threads, self.program = host, threads, tool("load.c")
        self.list, self.count, self.bytes = host.directory("load") / "list", 0, 0
        with self.list.open("w") as out:
            for item in items:
                out.write(f"{item.seed} {item.offset} {item.length} {item.path}\n")
                self.count, self.bytes = self.count + 1, self.bytes + item.length

    def run(self, operation: str, directory: Path) -> Json:
        done = self.host.run(self.program, operation, directory, self.threads, self.list)
        cost = {"cpu_seconds": {"command": done.cpu_seconds}}
        moved = self.bytes if operation in ("create", "read", "reread", "record") else 0
        return {"operations": self.count, "bytes": moved, **cost, **json.loads(done.output)}


def make_parents(directory: Path, items: Iterable[Item]) -> None:
    for parent in sorted({(directory / item.path).parent for item in items}):
        parent.mkdir(parents=True, exist_ok=True)


def fio(host: Host, *arguments: object) -> Json:
    output = host.run("fio", "--name=bench", "--output-format=json", *arguments).output
    job = json.loads(output[output.index("{") :])["jobs"][0]
    done = job["write"] if job["write"]["io_bytes"] else job["read"]
    return {"bytes": done["io_bytes"], "operations": done["total_ios"], "seconds": max(1, done["runtime"]) / 1000}


def dataset_file_name(number: int) -> str:
    """Names do not sort in the order of their creation, as in most datasets."""
    return f"{number * 2654435761 % 2**32:08x}.jpg"


def create_in_bulk(cluster: Cluster, directory: Path, paths: Iterable[str], size: int) -> None:
    """Creates equal files with 'curvefs copy'. Patches one tar header, because tarfile is slower than that command."""
    template, archive = tarfile.TarInfo(""), cluster.directory / "files.tar"
    template.size, template.mtime = size, int(time.time())
    header = template.tobuf(tarfile.USTAR_FORMAT)
    checksum, rest = int(header[148:154], 8), header[154:] + b"x" * size + bytes(-size % 512)
    with archive.open("wb") as out:
        for name in map(str.encode, paths):
            out.write(b"%s%s%06o%s" % (name, header[len(name) : 148], checksum + sum(name), rest))
        out.write(bytes(1024))
    cluster.host.run("sh", "-c", '"$0" copy - "$1" < "$2"', cluster.program, directory, archive, env=cluster.env)
    archive.unlink()


def latencies_during(action: Callable[[], object], probe: Callable[[int], object], pause_seconds: float) -> list[float]:
    """Calls the probe with a counter while the action runs, and returns the sorted durations in seconds."""
    done = threading.Event()

    def repeat() -> list[float]:
        durations: list[float] = []
        while not durations or not done.wait(pause_seconds):
            begun = time.monotonic()
            probe(len(durations))
            durations.append(time.monotonic() - begun)
        return sorted(durations)

    with ThreadPoolExecutor(1) as pool:
        result = pool.submit(repeat)
        try:
            action()
        finally:
            done.set()
        return result.result()


def numpy_wheel(host: Host) -> Path:
    """Downloads the wheel once for each checkout and version of Python."""
    wheels = OUTPUT / "tools" / f"numpy-{NUMPY_VERSION}-{sys.implementation.cache_tag}"
    if not any(wheels.glob("*.whl")):
        progress(f"downloading numpy {NUMPY_VERSION}")
        install("python3-pip:pip3")
        host.run(*PIP, "download", "--only-binary=:all:", "--dest", wheels, f"numpy=={NUMPY_VERSION}")
    return next(wheels.glob("*.whl"))
