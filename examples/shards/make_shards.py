#!/usr/bin/env python3
"""Writes tar shards of random samples in the WebDataset layout: KEY.bin holds the data and KEY.cls its label."""
import argparse
import io
import os
import random
import tarfile


def add(shard, name, data):
    member = tarfile.TarInfo(name)
    member.size = len(data)
    shard.addfile(member, io.BytesIO(data))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("directory")
    parser.add_argument("--shards", type=int, default=16)
    parser.add_argument("--samples", type=int, default=256, help="samples in each shard")
    args = parser.parse_args()
    chance = random.Random(1)
    os.makedirs(args.directory, exist_ok=True)
    for number in range(args.shards):
        with tarfile.open(os.path.join(args.directory, f"shard-{number:05}.tar"), "w") as shard:
            for key in range(number * args.samples, (number + 1) * args.samples):
                add(shard, f"{key:09}.bin", chance.randbytes(chance.randint(20_000, 200_000)))
                add(shard, f"{key:09}.cls", str(chance.randrange(10)).encode())
    print(f"wrote {args.shards * args.samples} samples in {args.shards} shards")


if __name__ == "__main__":
    main()
