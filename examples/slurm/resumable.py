#!/usr/bin/env python3
"""A stand-in for a trainer: reads one file in each step, saves a checkpoint when signalled, and resumes from it."""

import argparse
import json
import os
import signal
import sys
import time
import zlib
from pathlib import Path

STATUS_UNFINISHED = 3
WARNINGS = (signal.SIGUSR1, signal.SIGTERM)


def save(checkpoint: Path, step: int, checksum: int) -> None:
    """Replaces the checkpoint atomically, so that a job that is killed meanwhile keeps the previous one."""
    checkpoint.parent.mkdir(parents=True, exist_ok=True)
    partial = checkpoint.with_suffix(".partial")
    partial.write_text(json.dumps({"step": step, "checksum": checksum}))
    partial.replace(checkpoint)


def main() -> int:
    # A signal can arrive twice and in the middle of a step, so the handler only records it.
    received: set[int] = set()
    for warning in WARNINGS:
        signal.signal(warning, lambda number, _: received.add(number))

    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("dataset", type=Path)
    parser.add_argument("run", type=Path, help="directory of the checkpoints")
    parser.add_argument("--steps", type=int, default=1000)
    arguments = parser.parse_args()
    rank, ranks = int(os.environ.get("SLURM_PROCID", 0)), int(os.environ.get("SLURM_NTASKS", 1))
    files = sorted(path for path in arguments.dataset.rglob("*") if path.is_file())
    if not files:
        parser.error(f"{arguments.dataset} has no files")

    checkpoint = arguments.run / f"rank-{rank}.json"
    state = json.loads(checkpoint.read_text()) if checkpoint.exists() else {"step": 0, "checksum": 0}
    step, checksum = state["step"], state["checksum"]
    print(f"rank {rank} starts at step {step}", flush=True)
    while step < arguments.steps:
        checksum = zlib.crc32(files[(step * ranks + rank) % len(files)].read_bytes(), checksum)
        time.sleep(0.1)  # the computation
        step += 1
        if received:
            break
    save(checkpoint, step, checksum)
    print(f"rank {rank} saved step {step}", flush=True)

    # Python removes its handlers while it exits, and a second signal would then replace the exit status.
    for warning in WARNINGS:
        signal.signal(warning, signal.SIG_IGN)
    if step >= arguments.steps:
        return 0
    # After a cancellation or preemption, Slurm decides whether the job runs again.
    return 128 + signal.SIGTERM if signal.SIGTERM in received else STATUS_UNFINISHED


if __name__ == "__main__":
    sys.exit(main())
