"""A training job that keeps only its latest checkpoint, in three formats. It knows nothing of CurveFS.

job.py train DIR RANK STORE_FILE FIRST_STEP   one of two ranks; prints each step once both have saved it
job.py resume DIR                             prints the newest step of each format that loads, or fails
"""

import itertools
import os
import random
import shutil
import sys
import time
from pathlib import Path

import torch
import torch.distributed as dist
import torch.distributed.checkpoint as dcp
from safetensors.torch import load_file, save_file
from torch.distributed.checkpoint.api import CheckpointException

RANKS = 2
FLOATS = 1_300_000  # more than one block


def state(step, rank):
    weights = torch.rand(FLOATS, generator=torch.Generator().manual_seed(step * RANKS + rank))
    return {f"weights{rank}": weights, f"step{rank}": torch.tensor(step)}


def save(top, step, rank):
    """Saves new directories, new files, and a file that replaces its predecessor."""
    tensors = state(step, rank)
    dcp.save(tensors, checkpoint_id=top / "dcp" / f"{step:06}")
    temporary = top / "torch" / f"{rank}.tmp"
    with temporary.open("wb") as file:
        torch.save(tensors, file)
        file.flush()
        os.fsync(file.fileno())
    temporary.replace(top / "torch" / f"{step:06}-{rank}.pt")
    if rank == step % RANKS:
        save_file(state(step, 0) | state(step, 1), top / "model.safetensors")


def train(top, rank, store, first):
    dist.init_process_group("gloo", init_method=f"file://{store}", rank=rank, world_size=RANKS)
    for name in ("dcp", "torch"):
        (top / name).mkdir(exist_ok=True)
    for step in itertools.count(first):
        save(top, step, rank)
        dist.barrier()
        print(step, flush=True)
        if step == first:
            sys.stdin.readline()
            continue
        # The ranks take turns, so that a host removes and replaces files that the other has not uploaded.
        if rank == step % RANKS:
            shutil.rmtree(top / "dcp" / f"{step - 1:06}")
        (top / "torch" / f"{step - 1:06}-{1 - rank}.pt").unlink()
        time.sleep(random.Random(step).choice([0, 0, 1, 4]))  # training, shorter or longer than the upload


def verify(tensors, step, rank):
    for name, expected in state(step, rank).items():
        assert torch.equal(tensors[name], expected), f"{name} of step {step} is wrong"
    return step


def load_dcp(directory):
    tensors = {name: torch.zeros_like(value) for rank in range(RANKS) for name, value in state(0, rank).items()}
    try:
        dcp.load(tensors, checkpoint_id=directory, no_dist=True)
    except CheckpointException as error:
        raise error.failures[0][0] from error
    return min(verify(tensors, int(directory.name), rank) for rank in range(RANKS))


def load_torch(first):
    step = int(first.name.split("-")[0])
    return min(verify(torch.load(first.with_name(f"{step:06}-{rank}.pt")), step, rank) for rank in range(RANKS))


def load_safetensors(path):
    tensors = load_file(path)
    return min(verify(tensors, int(tensors["step0"]), rank) for rank in range(RANKS))


def newest(candidates, load):
    """Skips checkpoints that the file system refuses. Any other failure, such as a short file, is a fault."""
    for path in sorted(candidates, reverse=True):
        try:
            return load(path)
        except OSError as error:
            print(f"{path}: {error}", file=sys.stderr)
    return sys.exit("no checkpoint loads")


def resume(top):
    print(
        newest([marker.parent for marker in top.glob("dcp/*/.metadata")], load_dcp),
        newest(top.glob("torch/*-0.pt"), load_torch),
        newest([top / "model.safetensors"], load_safetensors),
    )


if __name__ == "__main__":
    torch.set_num_threads(1)
    if sys.argv[1] == "train":
        train(Path(sys.argv[2]), int(sys.argv[3]), sys.argv[4], int(sys.argv[5]))
    else:
        resume(Path(sys.argv[2]))
