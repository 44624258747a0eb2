#!/usr/bin/env python3
"""Saves and loads checkpoints with safetensors, so that a reader on any host sees a complete file or none."""
import argparse
import os
import sys
import time
import uuid
import zlib
from pathlib import Path

import numpy
from safetensors.numpy import load_file, save_file


def fsync(path):
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def save(tensors, path):
    """Writes under a temporary name in the same directory, makes the data durable, and then renames."""
    temporary = path.with_name(f".{path.name}.{uuid.uuid4().hex}.tmp")
    try:
        save_file(tensors, temporary)
        fsync(temporary)
        os.replace(temporary, path)
    finally:
        temporary.unlink(missing_ok=True)
    fsync(path.parent)  # A rename on CurveFS is already durable; local file systems need this.


def latest(directory):
    """The checkpoint with the highest step, or None. Temporary files of interrupted saves do not match."""
    return max(directory.glob("step-*.safetensors"), default=None)


def report(verb, path, tensors, begun):
    seconds, checksum = time.monotonic() - begun, 0
    for name in sorted(tensors):
        checksum = zlib.crc32(tensors[name], checksum)
    print(f"{verb} {path.name}: {len(tensors)} tensors, checksum {checksum:08x}, {seconds:.1f} s")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("action", choices=["save", "load"])
    parser.add_argument("directory", type=Path)
    parser.add_argument("--step", type=int, default=1, help="the training step to save")
    parser.add_argument("--layers", type=int, default=64, help="the number of 4 MiB tensors to save")
    args = parser.parse_args()
    if args.action == "save":
        chance = numpy.random.default_rng(args.step)
        tensors = {f"layer{i}.weight": chance.random((1024, 1024), numpy.float32) for i in range(args.layers)}
        args.directory.mkdir(parents=True, exist_ok=True)
        path, begun = args.directory / f"step-{args.step:09}.safetensors", time.monotonic()
        save(tensors, path)
        report("saved", path, tensors, begun)
    else:
        path, begun = latest(args.directory), time.monotonic()
        if path is None:
            sys.exit(f"no checkpoint in {args.directory}")
        report("loaded", path, load_file(path), begun)


if __name__ == "__main__":
    main()
