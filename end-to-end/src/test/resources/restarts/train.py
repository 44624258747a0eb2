"""A deterministic training job that keeps every kind of state in its file system: train.py DIRECTORY LOADER [STEPS]

LOADER is 'torch' for PyTorch's DataLoader and optimizer, or 'plain' for worker processes from the standard library.
Without STEPS the job paces itself and runs until its standard input is closed. It prints the number of each step.
Any error ends it. Two runs of the same length leave identical files.
"""
import ctypes
import fcntl
import hashlib
import itertools
import mmap
import multiprocessing
import os
import random
import select
import struct
import sys

DIRECTORY, LOADER, *STEPS = sys.argv[1:]
SAMPLES, BATCH, FEATURES, CLASSES = 96, 4, 256, 8
MODEL_BYTES, PAGE = 8 << 20, 4096
CHECKPOINT_STEPS = 16
LIBC = ctypes.CDLL(None, use_errno=True)


def prepare():
    source = random.Random(1)
    os.mkdir('data')
    for number in range(SAMPLES):
        with open(f'data/{number}', 'wb') as file:
            file.write(source.randbytes(source.randrange(1000, 60_000)))
    with open('model', 'wb') as file:
        file.write(source.randbytes(MODEL_BYTES))


def load(number):
    """Returns features that depend on every byte of a sample."""
    with open(f'data/{number}', 'rb') as file:
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        return list(hashlib.shake_128(file.read()).digest(FEATURES))


class PlainTrainer:
    def __init__(self):
        self.weights = [0] * FEATURES

    def epoch(self, number):
        order = random.Random(number).sample(range(SAMPLES), SAMPLES)
        with multiprocessing.get_context('fork').Pool(2) as pool:
            for start in range(0, SAMPLES, BATCH):
                yield pool.map(load, order[start:start + BATCH])

    def step(self, batch, frozen):
        self.weights = [(31 * weight + sum(column) * scale) % 65521
                        for weight, scale, *column in zip(self.weights, frozen, *batch)]
        return sum(self.weights)

    def state(self):
        return self.weights


class TorchTrainer:
    def __init__(self):
        global torch
        import torch
        torch.set_num_threads(1)
        torch.manual_seed(1)
        self.head = torch.nn.Linear(FEATURES, CLASSES)
        self.optimizer = torch.optim.SGD(self.head.parameters(), lr=0.01, momentum=0.9)

    def __len__(self):
        return SAMPLES

    def __getitem__(self, number):
        return torch.tensor(load(number)) / 255, number % CLASSES

    def epoch(self, number):
        return torch.utils.data.DataLoader(self, BATCH, shuffle=True, num_workers=2, multiprocessing_context='fork',
                                           generator=torch.Generator().manual_seed(number))

    def step(self, batch, frozen):
        features, labels = batch
        loss = torch.nn.functional.cross_entropy(self.head(features * torch.tensor(list(frozen)) / 255), labels)
        self.optimizer.zero_grad()
        loss.backward()
        self.optimizer.step()
        return loss.item()

    def state(self):
        return self.head.weight.flatten().tolist()


def model_pages():
    """Each access faults, so that it reaches the mount."""
    descriptor = os.open('model', os.O_RDONLY)
    model = mmap.mmap(descriptor, 0, prot=mmap.PROT_READ)
    model.madvise(mmap.MADV_RANDOM)
    source = random.Random(2)
    while True:
        model.madvise(mmap.MADV_DONTNEED)
        os.posix_fadvise(descriptor, 0, 0, os.POSIX_FADV_DONTNEED)
        offset = source.randrange(MODEL_BYTES // PAGE) * PAGE
        yield model[offset:offset + FEATURES]


def listings():
    """Lists the dataset again and again through one descriptor, a few entries at a time."""
    descriptor = os.open('data', os.O_RDONLY | os.O_DIRECTORY)
    buffer = ctypes.create_string_buffer(64)
    while True:
        names = []
        while length := LIBC.getdents64(descriptor, buffer, len(buffer)):
            if length < 0:
                raise OSError(ctypes.get_errno(), 'getdents64')
            entries = buffer.raw[:length]
            while entries:
                names.append(entries[19:].split(b'\0')[0].decode())
                entries = entries[struct.unpack_from('H', entries, 16)[0]:]
            yield
        assert sorted(names) == sorted(['.', '..', *map(str, range(SAMPLES))]), names
        os.lseek(descriptor, 0, os.SEEK_SET)


def checkpoints(trainer):
    """Writes a part in each step, so that there is nearly always unflushed data."""
    for number in itertools.count():
        with open('checkpoint.tmp', 'wb', buffering=0) as file:
            for _ in range(CHECKPOINT_STEPS):
                state = trainer.state()
                file.write(struct.pack(f'{len(state)}d', *state))
                yield
            os.fsync(file.fileno())
        os.rename('checkpoint.tmp', f'checkpoint.{number}')


def train():
    trainer = {'plain': PlainTrainer, 'torch': TorchTrainer}[LOADER]()
    lock = os.open('lock', os.O_RDWR | os.O_CREAT)
    fcntl.flock(lock, fcntl.LOCK_EX)
    log = os.open('log', os.O_WRONLY | os.O_CREAT | os.O_APPEND)
    scratch = os.open('scratch', os.O_RDWR | os.O_CREAT)
    os.unlink('scratch')
    losses_file = os.open('losses', os.O_RDWR | os.O_CREAT)
    os.ftruncate(losses_file, 16 * PAGE)
    losses = mmap.mmap(losses_file, 0)
    pages, listing, checkpoint = model_pages(), listings(), checkpoints(trainer)
    batches = itertools.chain.from_iterable(map(trainer.epoch, itertools.count()))
    written = b''
    for step, batch in enumerate(batches, 1):
        loss = trainer.step(batch, next(pages))
        line = f'{step} {loss!r}\n'.encode()
        assert os.write(log, line) == os.write(scratch, line) == len(line)
        written += line
        if step % 8 == 0:
            os.posix_fadvise(scratch, 0, 0, os.POSIX_FADV_DONTNEED)
            assert os.pread(scratch, len(written) + 1, 0) == written
        struct.pack_into('d', losses, step * 1000 % len(losses), loss)
        next(listing)
        next(checkpoint)
        print(step, flush=True)
        if step == int(STEPS[0]) if STEPS else select.select([sys.stdin], [], [], 0.05)[0]:
            break
    checkpoint.close()
    losses.flush()
    losses.close()
    for descriptor in log, scratch, losses_file, lock:
        os.fsync(descriptor)
        os.close(descriptor)


if __name__ == '__main__':
    os.chdir(DIRECTORY)
    prepare()
    train()
