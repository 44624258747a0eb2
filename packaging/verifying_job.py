"""The job of rolling-upgrade, which exits at the first error or wrong byte.

run HOST HOST      works until the file 'stop' exists, and prints the seconds of each step
verify HOST STEPS  reads everything that those steps left

A host is a directory with the mounts 'bucket' and 'volume'.
"""

import os
import random
import sys
import time
from collections.abc import Iterable
from pathlib import Path

CHECKPOINT_BYTES = 12 << 20  # more than the first host may upload in a step
RESULT_BYTES = 1_500_000
VOLUME_FILES = 13  # a file is then old enough to be cached before it is overwritten, each time by the other host
PAUSE_SECONDS = 1
REMOTE_LOAD_STEPS = 13  # loading every checkpoint on the second host would leave no backlog


def content(step: int, size: int) -> bytes:
    return random.Random(f"{step} {size}").randbytes(size)


def write(path: Path, data: bytes) -> None:
    """Overwrites an existing file in place."""
    with open(os.open(path, os.O_WRONLY | os.O_CREAT, 0o644), "wb") as file:
        file.write(data)
        file.flush()
        os.fsync(file.fileno())


def expect(path: Path, data: bytes) -> None:
    with path.open("rb") as file:
        if file.read() != data:
            sys.exit(f"{path} has wrong data")
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def expect_names(directory: Path, names: Iterable[object]) -> None:
    if difference := set(os.listdir(directory)) ^ set(map(str, names)):
        sys.exit(f"{directory} has missing or unexpected entries: {sorted(difference)}")


def volume_file(host: Path, step: int) -> Path:
    return host / f"volume/{step % VOLUME_FILES}"


def run_step(hosts: list[Path], step: int) -> None:
    first, second = hosts
    checkpoint, result = content(step, CHECKPOINT_BYTES), content(step, RESULT_BYTES)
    temporary = first / "bucket/checkpoints/temporary"
    write(temporary, checkpoint)
    expect(temporary.rename(temporary.with_name(str(step))), checkpoint)
    if step % REMOTE_LOAD_STEPS == 0:
        expect(second / f"bucket/checkpoints/{step}", checkpoint)

    write(second / f"bucket/result-{step}", result)
    expect(first / f"bucket/result-{step}", result)

    writer, reader = (first, second) if step % 2 else (second, first)
    if step >= VOLUME_FILES:
        expect(volume_file(reader, step), content(step - VOLUME_FILES, RESULT_BYTES))
    write(volume_file(writer, step), result)
    expect(volume_file(reader, step), result)
    write(writer / f"volume/result-{step}", result)
    if step:
        (writer / f"volume/result-{step - 1}").unlink()
    expect(reader / f"volume/result-{step}", result)


def run(hosts: list[Path]) -> None:
    logs = [(host / "bucket/job.log").open("a") for host in hosts]
    step = 0
    while not Path("stop").exists():
        start = time.monotonic()
        run_step(hosts, step)
        for rank, log in enumerate(logs):
            log.write(f"{rank} {step}\n")
            log.flush()
        print(f"{time.monotonic() - start:.1f}", flush=True)
        step += 1
        time.sleep(PAUSE_SECONDS)
    for log in logs:
        log.close()


def verify(host: Path, steps: int) -> None:
    for step in range(steps):
        expect(host / f"bucket/checkpoints/{step}", content(step, CHECKPOINT_BYTES))
        expect(host / f"bucket/result-{step}", content(step, RESULT_BYTES))
    for step in range(steps)[-VOLUME_FILES:]:
        expect(volume_file(host, step), content(step, RESULT_BYTES))
    expect(host / f"volume/result-{steps - 1}", content(steps - 1, RESULT_BYTES))
    expect_names(host / "volume", [*range(VOLUME_FILES), f"result-{steps - 1}"])
    expect_names(host / "bucket/checkpoints", range(steps))
    log = host / "bucket/job.log"
    by_rank = sorted(log.read_text().splitlines(keepends=True), key=lambda line: line[:1])
    if by_rank != [f"{rank} {step}\n" for rank in range(2) for step in range(steps)]:
        sys.exit(f"{log} has missing, repeated or reordered lines")


if __name__ == "__main__":
    if sys.argv[1] == "run":
        run([Path(host) for host in sys.argv[2:]])
    else:
        verify(Path(sys.argv[2]), int(sys.argv[3]))
