"""The processes, ports, tools and working directory of one run."""

import contextlib
import hashlib
import os
import random
import re
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

HOME = Path(__file__).resolve().parents[2]
OUTPUT = HOME / "target/bench"
MIB = 1 << 20
START_SECONDS_MAX = 180
Environment = dict[str, str]


class BenchError(Exception):
    """A failure that is reported without a stack trace."""


class Finished(NamedTuple):
    output: str
    cpu_seconds: float
    peak_mib: float


def require(condition: object, message: str) -> None:
    if not condition:
        raise BenchError(message)


def progress(message: str) -> None:
    print(time.strftime("%T"), message, file=sys.stderr, flush=True)


def parallel[T, R](work: Callable[[T], R], items: Iterable[T], threads: int) -> list[R]:
    with ThreadPoolExecutor(threads) as pool:
        return list(pool.map(work, items))


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def install(*packages: str) -> None:
    """Installs the build's prerequisites, and each PACKAGE:COMMAND whose command is missing."""
    subprocess.run([HOME / "bin/install-packages", "run", *packages], stdout=sys.stderr, check=True)


def tool(source: str, *libraries: str) -> Path:
    """Compiles a C or Go program of bench/, once for each version of its source."""
    path = HOME / "bench" / source
    program = OUTPUT / "tools" / f"{path.stem}-{hashlib.sha256(path.read_bytes()).hexdigest()[:12]}"
    if not program.exists():
        progress(f"compiling {source}")
        install("golang-go:go" if path.suffix == ".go" else "build-essential:cc")
        compiler = ["go", "build"] if path.suffix == ".go" else ["cc", "-O2", "-pthread"]
        program.parent.mkdir(parents=True, exist_ok=True)
        partial = program.with_suffix(f".{os.getpid()}")
        subprocess.run([*compiler, "-o", partial, path, *libraries], check=True)
        partial.rename(program)
    return program


class Process(subprocess.Popen[bytes]):
    """A child with a log. It has its own session, so that Ctrl-C leaves the order of the shutdown to the driver."""

    def __init__(self, command: Iterable[object], log: Path, env: Environment | None, stdout: int | None = None):
        self.log = log
        with log.open("w") as errors:
            words, out = [str(word) for word in command], stdout or errors
            super().__init__(words, env=env, stdin=subprocess.DEVNULL, stdout=out, stderr=errors, start_new_session=True)

    def logged(self) -> str:
        return self.log.read_text(errors="replace")

    def wait_until(self, is_ready: Callable[[], object]) -> None:
        deadline = time.monotonic() + START_SECONDS_MAX
        while not is_ready():
            if self.poll() is not None or time.monotonic() > deadline:
                raise BenchError(f"{self.log.stem} did not start:\n{self.logged()[-2000:]}")
            time.sleep(0.05)

    def kill(self) -> None:
        if self.returncode is None:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self.pid, signal.SIGKILL)

    def stop(self, grace_seconds: float = 0) -> None:
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.wait(grace_seconds)
        self.kill()
        self.wait()


class Host(contextlib.ExitStack):
    """Owns what a run starts and creates, and removes it in reverse order."""

    def __init__(self, parent: Path, keep: bool, port: int | None, timeout: float) -> None:
        super().__init__()
        require(not re.search(r"[\s,]", str(parent)), "--data is used in mount options: avoid spaces and commas")
        self.keep, self.timeout = keep, timeout
        self.next_port = port or random.randrange(10_000, 16_000)
        if not parent.exists():
            parent.mkdir(parents=True)
            if not keep:
                self.callback(subprocess.call, ["rmdir", "--ignore-fail-on-non-empty", parent])
        self.root = parent
        self.root = self.directory("curvefs-bench")
        if keep:
            progress(f"logs and data stay in {self.root}")

    def directory(self, name: str) -> Path:
        path = Path(tempfile.mkdtemp(prefix=f"{name}-", dir=self.root))
        path.chmod(0o755)
        if not self.keep:
            self.callback(subprocess.call, ["rm", "-rf", "--one-file-system", path])
        return path

    def scope(self) -> Host:
        """Returns a host for resources that are removed before the run ends."""
        return Host(self.root, self.keep, self.next_port, self.timeout)

    def ports(self, count: int = 1) -> int:
        """Returns the first of some consecutive free ports."""
        for first in range(self.next_port, 65536 - count):
            with contextlib.suppress(OSError):
                for port in range(first, first + count):
                    socket.create_server(("127.0.0.1", port)).close()
                self.next_port = first + count
                return first
        raise BenchError(f"no port from {self.next_port} on is free: choose another with --port")

    def start(self, name: str, *command: object, env: Environment | None = None) -> Process:
        process = Process(command, self.directory(name) / f"{name}.log", env)

        def stop() -> None:
            process.stop()
            if errors := re.findall(r"(?m)^.*(?:\bERROR\b|OutOfMemoryError).*", process.logged()):
                progress(f"{name} logged {len(errors)} errors; the last: {errors[-1]}")

        self.callback(stop)
        return process

    def run(self, *command: object, env: Environment | None = None) -> Finished:
        """Runs a command to its end. It must succeed within --timeout."""
        with tempfile.TemporaryFile("w+", dir=self.root) as out, tempfile.NamedTemporaryFile(dir=self.root) as log:
            deadline = time.monotonic() + self.timeout
            process = Process(command, Path(log.name), env, out.fileno())
            timer = threading.Timer(self.timeout, process.kill)
            try:
                timer.start()
                _, process.returncode, usage = os.wait4(process.pid, 0)
            finally:
                timer.cancel()
                process.kill()
            out.seek(0)
            if process.returncode:
                cause = "failed" if time.monotonic() < deadline else "exceeded --timeout"
                details = (out.read() + process.logged())[-2000:]
                raise BenchError(f"{' '.join(map(str, command))[:300]} {cause}:\n{details}")
            return Finished(out.read(), usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024)
