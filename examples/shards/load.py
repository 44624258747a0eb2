#!/usr/bin/env python3
"""Streams the tar shards of a directory with several worker processes, in a new order in every epoch."""
import argparse
import itertools
import random
import tarfile
import time
import zlib
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

SHUFFLE_SAMPLES = 100


def samples(paths):
    """Yields {extension: bytes} for each sample. Mode "r|" reads a shard from start to end and never seeks."""
    for path in paths:
        with open(path, "rb", buffering=1 << 20) as file, tarfile.open(fileobj=file, mode="r|") as shard:
            files = (member for member in shard if member.isfile())
            for _, members in itertools.groupby(files, lambda member: member.name.rpartition(".")[0]):
                yield {member.name.rpartition(".")[2]: shard.extractfile(member).read() for member in members}


def shuffled(items, chance):
    """Shuffles a stream within a buffer, so that the reads stay sequential."""
    buffer = []
    for item in items:
        buffer.insert(chance.randint(0, len(buffer)), item)
        if len(buffer) > SHUFFLE_SAMPLES:
            yield buffer.pop()
    yield from buffer


def work(paths, seed):
    """The share of one worker. A real loader decodes and batches here."""
    count = size = checksum = 0
    for sample in shuffled(samples(paths), random.Random(seed)):
        data = b"".join(sample.values())
        count, size, checksum = count + 1, size + len(data), checksum + zlib.crc32(data)
    return count, size, checksum


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("directory", type=Path)
    parser.add_argument("--epochs", type=int, default=3)
    parser.add_argument("--workers", type=int, default=8)
    args = parser.parse_args()
    paths = sorted(args.directory.glob("*.tar"))
    if not paths:
        parser.error(f"no .tar files in {args.directory}")
    if args.workers < 1:
        parser.error("--workers must be at least 1")
    with ProcessPoolExecutor(args.workers) as pool:
        for epoch in range(1, args.epochs + 1):
            begun = time.monotonic()
            random.Random(epoch).shuffle(paths)
            shares = [paths[worker :: args.workers] for worker in range(args.workers)]
            count, size, checksum = map(sum, zip(*pool.map(work, shares, itertools.count(epoch * args.workers))))
            rate = size / 1e6 / (time.monotonic() - begun)
            print(f"epoch {epoch}: {count} samples, {rate:.0f} MB/s, checksum {checksum % 2**32:08x}", flush=True)


if __name__ == "__main__":
    main()
