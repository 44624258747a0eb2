"""A training job whose worker processes read the files of a directory in shuffled order."""

import argparse
import multiprocessing
import os
import random
import time
from pathlib import Path


def work(options: argparse.Namespace, worker: int) -> None:
    deadline = time.monotonic() + options.seconds
    shuffler = random.Random(options.seed)
    names = sorted(os.listdir(options.directory))
    for _ in range(options.epochs):
        shuffler.shuffle(names)
        for name in names[worker :: options.workers]:
            if time.monotonic() > deadline:
                return
            with open(options.directory / name, "rb", buffering=0) as file:
                file.read()
                # A real dataset does not fit in the page cache.
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            decoded = time.process_time() + options.cpu
            while time.process_time() < decoded:
                pass
            time.sleep(options.gpu)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("directory", type=Path)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--workers", type=int, default=1)
    parser.add_argument("--epochs", type=int, default=1)
    parser.add_argument("--seconds", type=float, default=5, help="stop after this time")
    parser.add_argument("--cpu", type=float, default=0, help="seconds of computation for each file")
    parser.add_argument("--gpu", type=float, default=0, help="seconds of sleep for each file")
    options = parser.parse_args()
    context = multiprocessing.get_context("fork")
    workers = [context.Process(target=work, args=(options, n), daemon=True) for n in range(options.workers)]
    for worker in workers:
        worker.start()
    for worker in workers:
        worker.join()
    return int(any(worker.exitcode for worker in workers))


if __name__ == "__main__":
    raise SystemExit(main())
