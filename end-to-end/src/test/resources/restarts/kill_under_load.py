"""kill_under_load.py MOUNT SIGNALS...: kills a mount's worker while programs use the mount.

Each SIGNALS argument is one crash: KILL, or STOP,KILL to stop the worker's threads first.
Prints the programs' errors for each crash. A call that never returns is a timeout.
"""

import collections
import errno
import fcntl
import os
import signal
import sys
import threading
import time
from collections.abc import Callable
from pathlib import Path

READERS = 16
NAMERS = 2
TIMEOUT_SECONDS = 240

mount = Path(sys.argv[1])
errors: list[str] = []
rounds = [0] * (READERS + NAMERS)
done = threading.Event()


def content(index: int) -> bytes:
    return bytes([index]) * 5000


def read(index: int) -> None:
    with open(mount / f"file-{index}", "rb", buffering=0) as file:
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        if file.read() != content(index):
            errors.append("wrong data")


def change_names(index: int) -> None:
    """Each step fails if it is applied twice, or if the previous one was not applied."""
    name = mount / f"directory-{index}" / f"{rounds[index]:0255}"
    name.mkdir()
    name.rename(name.with_name("x" + name.name[1:])).rmdir()


def lock(_: int) -> None:
    with open(mount / "lock", "rb") as file:
        fcntl.flock(file, fcntl.LOCK_EX)


def attempt(step: Callable[[int], None], index: int) -> None:
    try:
        step(index)
    except OSError as error:
        errors.append(f"{step.__name__} {errno.errorcode[error.errno or 0]}")


def repeat(index: int) -> None:
    while not done.is_set():
        attempt(read if index < READERS else change_names, index)
        rounds[index] += 1


def wait_for(what: str, condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not condition():
        if time.monotonic() > deadline:
            sys.exit(f"timeout while waiting for {what}")
        time.sleep(0.05)


def wait_for_progress() -> None:
    before = list(rounds)
    wait_for("all programs", lambda: all(now > then + 2 for now, then in zip(rounds, before, strict=True)))


def is_stopped(pid: int) -> bool:
    """A thread that invalidates a cache may be blocked instead."""
    try:
        threads = Path(f"/proc/{pid}/task").glob("*/stat")
        return all(stat.read_text().rsplit(") ")[-1][0] in "TD" for stat in threads)
    except (FileNotFoundError, ProcessLookupError):
        return False


def crash(signals: str) -> None:
    worker = int(os.getxattr(mount, "curvefs.pid"))
    with open(mount / "lock", "rb") as holder:
        fcntl.flock(holder, fcntl.LOCK_EX)
        waiter = threading.Thread(target=attempt, args=(lock, 0), daemon=True)
        waiter.start()
        time.sleep(2)  # the supervisor gives up on workers that keep dying sooner
        wait_for_progress()
        if signals == "STOP,KILL":
            os.kill(worker, signal.SIGSTOP)
            wait_for("the worker to stop", lambda: is_stopped(worker))
        os.kill(worker, signal.SIGKILL)
        wait_for("the worker to exit", lambda: not os.path.exists(f"/proc/{worker}"))
        wait_for_progress()
    wait_for("the lock", lambda: not waiter.is_alive())
    print(f"errors after {signals}: {dict(collections.Counter(errors))}", flush=True)
    errors.clear()


def main() -> None:
    (mount / "lock").touch()
    for index in range(len(rounds)):
        if index < READERS:
            (mount / f"file-{index}").write_bytes(content(index))
        else:
            (mount / f"directory-{index}").mkdir()
    threads = [threading.Thread(target=repeat, args=(i,), daemon=True) for i in range(len(rounds))]
    for thread in threads:
        thread.start()
    for signals in sys.argv[2:]:
        crash(signals)
    done.set()
    for thread in threads:
        thread.join()


main()
