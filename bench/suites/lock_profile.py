"""The locks that a mount's request threads wait for during cached reads, from a Java Flight Recorder profile.

64 threads open, read and close small files from the page cache, the memory tier and the disk cache.
The kernel caches no names or attributes, so each lookup and getattr reaches the mount. Java Flight
Recorder records every wait of a request thread for a monitor, and every park, which needs the JDK's
jcmd and jfr.

Each class of lock gets two rows: its waits, and the instances that were waited for. Many waits for
one instance indicate a mount-wide lock. Instances are counted by address, so one that the JVM has
moved counts again.
"""

import contextlib
import json
import os
import random
import shutil
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path

from harness.cluster import Mount
from harness.fixture import Fixture
from harness.host import require
from harness.options import Parser
from harness.report import Json
from harness.workloads import Item, Load, make_parents

SMOKE = "--files=32 --reads=64 --threads=4"
FILE_BYTES = 4096
DIRECTORIES = 16
MEMORY_FILES = 256  # of 64 KiB pages, in a memory tier of 32 MiB
MOUNT_OPTIONS = "memory_cache=64M,attr_timeout=0,entry_timeout=0"
EVENTS = "jdk.JavaMonitorEnter", "jdk.ThreadPark"
SETTINGS = {"enabled": "true", "stackTrace": "true", "threshold": "0ms"}


def add_options(parser: Parser) -> None:
    parser.set_defaults(rounds=1)
    parser.count("--files", 4096, "number of files; about 500 fit in the memory tier")
    parser.count("--reads", 50_000, "files that are opened, read and closed in a row of the table")
    parser.count("--threads", 64, "number of readers")


def lock_name(event: Json) -> str:
    """Returns the lock's class and, for a class of a library, the CurveFS class that called it."""
    lock = str((event.get("monitorClass") or event.get("parkedClass") or {"name": "sleep"})["name"])
    classes = [lock, *(frame["method"]["type"]["name"] for frame in event["stackTrace"]["frames"])]
    owner = next((name for name in classes if name.startswith("io/curvefs/")), lock)
    return " in ".join(name.rpartition("/")[2] for name in dict.fromkeys([lock, owner]))


def record_waits(bench: Fixture, mount: Mount, row: str, recording: Path) -> None:
    output = bench.host.run("jfr", "print", "--json", "--stack-depth", 12, "--events", ",".join(EVENTS), recording).output
    addresses: defaultdict[str, list[int]] = defaultdict(list)
    for event in (each["values"] for each in json.loads(output)["recording"]["events"]):
        if event["stackTrace"] and event["eventThread"]["javaName"].removeprefix("fuse-").isdigit():
            addresses[lock_name(event)].append(event["address"])
    for name, waits in sorted(addresses.items(), key=lambda lock: -len(lock[1])):
        bench.record(mount, f"{row}: {name}", "waits", len(waits))
        bench.record(mount, f"{row}: {name} (distinct)", "instances", len(set(waits)))


@contextlib.contextmanager
def profiled(bench: Fixture, mount: Mount, row: str) -> Iterator[None]:
    pid, recording = os.getxattr(mount.root, "curvefs.pid").decode(), bench.host.directory("profile") / "locks.jfr"
    settings = [f"+{event}#{key}={value}" for event in EVENTS for key, value in SETTINGS.items()]
    bench.host.run("jcmd", pid, "JFR.start", "name=locks", "settings=none", *settings)
    yield
    bench.host.run("jcmd", pid, "JFR.stop", "name=locks", f"filename={recording}")
    record_waits(bench, mount, row, recording)


def run(bench: Fixture) -> None:
    require(bool(shutil.which("jcmd") and shutil.which("jfr")), "jcmd or jfr is missing: add a JDK's bin directory to PATH")
    options, shuffled = bench.options, random.Random(1)
    files = [Item(f"{i % DIRECTORIES}/{i}", FILE_BYTES, i) for i in range(options.files)]
    each = Load(bench.host, files, options.threads)
    many = Load(bench.host, shuffled.choices(files, k=options.reads), options.threads)
    few = Load(bench.host, shuffled.choices(files[:MEMORY_FILES], k=options.reads), options.threads)
    alone = Load(bench.host, shuffled.choices(files, k=1 + options.reads // 4), 1)
    rows = ("page cache", many, "read"), ("memory tier", few, "reread"), ("disk cache", many, "reread")
    mounts = [bench.cluster(build).mount(MOUNT_OPTIONS) for build in bench.builds]
    for mount in mounts:
        make_parents(mount.root, files)
        each.run("create", mount.root)
        mount.cache("warm", mount.root)
        many.run("reread", mount.root)  # compiles the code and starts the request threads
    for mount in bench.turns(mounts):
        for row, load, operation in rows:
            with profiled(bench, mount, row), bench.measure(mount, row, "ops/s") as result:
                result |= load.run(operation, mount.root)
        with bench.measure(mount, "disk cache, 1 thread", "ops/s") as result:
            result |= alone.run("reread", mount.root)
