"""Random operations on one file, as in fsx, by two mounts in turn: alternate.py SEED STEPS SECONDS PATH PATH

Both sides keep their descriptors and a mapping open, and a side syncs its writes before the other takes over. Every
result is compared with an array. The run ends after the steps or the seconds, and prints its counts.
"""
import collections
import ctypes
import errno
import mmap
import os
import random
import sys
import time

SEED, STEPS, SECONDS = map(int, sys.argv[1:4])
PATHS = sys.argv[4:]
RANDOM = random.Random(SEED)
LENGTH_MAX, PAGE = 1 << 20, mmap.PAGESIZE
MAPPED = LENGTH_MAX + PAGE
KEEP_SIZE, PUNCH_HOLE, ZERO_RANGE, MS_SYNC = 1, 2, 16, 4
LIBC = ctypes.CDLL(None, use_errno=True)
SCRATCH = LIBC.memfd_create(b'scratch', 0)
ADDRESS, INT, LONG = ctypes.c_void_p, ctypes.c_int, ctypes.c_long

model = bytearray()
recent = collections.deque(maxlen=40)
counts = collections.Counter()


def system_call(name, *types):
    function = getattr(LIBC, name)
    function.argtypes, function.restype = types, LONG if name in ('mmap', 'pread', 'pwrite') else INT

    def call(*arguments):
        if (result := function(*arguments)) == -1:
            raise OSError(ctypes.get_errno(), name)
        return result
    return call


# Python's own mmap calls fstat, which could refresh the kernel's length.
map_file = system_call('mmap', ADDRESS, LONG, INT, INT, INT, LONG)
unmap = system_call('munmap', ADDRESS, LONG)
msync = system_call('msync', ADDRESS, LONG, INT)
fallocate = system_call('fallocate', INT, INT, LONG, LONG)
read_into = system_call('pread', INT, ADDRESS, LONG, LONG)
write_from = system_call('pwrite', INT, ADDRESS, LONG, LONG)


def load(address, count):
    """The kernel copies, so that a failed page fault shortens the result instead of raising SIGBUS."""
    try:
        return os.pread(SCRATCH, write_from(SCRATCH, address, count, 0), 0)
    except OSError as error:
        if error.errno != errno.EFAULT:
            raise
        return b''


def store(address, data):
    os.pwrite(SCRATCH, data, 0)
    assert read_into(SCRATCH, address, len(data), 0) == len(data), 'a page fault failed'


def compare(offset, actual, expected):
    if actual != expected:
        wrong = [i for i, pair in enumerate(zip(actual, expected, strict=False)) if pair[0] != pair[1]]
        detail = wrong and (f'; {len(wrong)} differ, from {offset + wrong[0]} to {offset + wrong[-1]}:'
                            f' {actual[wrong[0]:][:8].hex()} instead of {expected[wrong[0]:][:8].hex()}')
        raise AssertionError(f'{len(actual)} bytes of {len(expected)}{detail or ""}')


def resize(length):
    model[length:] = b''
    model.extend(bytes(length - len(model)))


def change(offset, data):
    resize(max(len(model), offset + len(data)))
    model[offset:offset + len(data)] = data


def random_bytes(count):
    return RANDOM.randbytes(count).replace(b'\0', b'.')


class Side:
    """One mount's descriptors. Each operation takes a range, which may reach beyond the end of the file."""

    def __init__(self, path):
        self.path, self.is_dirty = path, False
        self.file = os.open(path, os.O_RDWR | os.O_CREAT, 0o644)
        self.log = os.open(path, os.O_WRONLY | os.O_APPEND)
        self.mapping = self.map()

    def map(self):
        return map_file(None, MAPPED, mmap.PROT_READ | mmap.PROT_WRITE, mmap.MAP_SHARED, self.file, 0)

    def pread(self, offset, count):
        compare(offset, os.pread(self.file, count, offset), model[offset:offset + count])

    def sendfile(self, offset, count):
        os.lseek(SCRATCH, sent := 0, os.SEEK_SET)
        while sent < count and (part := os.sendfile(SCRATCH, self.file, offset + sent, count - sent)):
            sent += part
        compare(offset, os.pread(SCRATCH, sent, 0), model[offset:offset + count])

    def load(self, offset, count, mapping=None):
        """The rest of the last page reads as zeros, and the next page fails."""
        pages = model + bytes(-len(model) % PAGE)
        compare(offset, load((mapping or self.mapping) + offset, count), pages[offset:offset + count])

    def load_new(self, offset, count):
        self.load(offset, count, mapping := self.map())
        unmap(mapping, MAPPED)

    def fstat(self, *_):
        assert (length := os.fstat(self.file).st_size) == len(model), f'length {length}'

    def seek_end(self, *_):
        assert (length := os.lseek(self.file, 0, os.SEEK_END)) == len(model), f'length {length}'

    def pwrite(self, offset, count):
        assert os.pwrite(self.file, data := random_bytes(count), offset) == count
        change(offset, data)

    def append(self, _, count):
        data = random_bytes(min(count, LENGTH_MAX - len(model)))
        assert os.write(self.log, data) == len(data)
        change(len(model), data)

    def store(self, offset, count, mapping=None):
        if offset < len(model):
            store((mapping or self.mapping) + offset, data := random_bytes(min(count, len(model) - offset)))
            change(offset, data)

    def store_new(self, offset, count):
        self.store(offset, count, mapping := self.map())
        unmap(mapping, MAPPED)

    def truncate(self, offset, _):
        os.ftruncate(self.file, offset)
        resize(offset)

    def punch(self, offset, count):
        fallocate(self.file, PUNCH_HOLE | KEEP_SIZE, offset, count)
        model[offset:offset + count] = bytes(len(model[offset:offset + count]))

    def zero(self, offset, count):
        fallocate(self.file, ZERO_RANGE, offset, count)
        change(offset, bytes(count))

    def allocate(self, offset, count):
        fallocate(self.file, 0, offset, count)
        resize(max(len(model), offset + count))

    def fsync(self):
        os.fsync(self.file)

    def msync(self):
        msync(self.mapping, MAPPED, MS_SYNC)

    def close_duplicate(self):
        os.close(os.dup(self.file))


READS = {Side.pread: 6, Side.sendfile: 3, Side.load: 5, Side.load_new: 2, Side.fstat: 1, Side.seek_end: 1}
WRITES = {Side.pwrite: 4, Side.append: 2, Side.store: 3, Side.store_new: 1, Side.truncate: 2, Side.punch: 1, Side.zero: 1,
          Side.allocate: 1}
OPERATIONS = {**READS, **WRITES}
SYNCS = [Side.fsync, Side.fsync, Side.msync, Side.close_duplicate]


def random_range(last_change):
    """Prefers the place of the last change, the end of the file, and the boundaries of pages."""
    count = RANDOM.randint(1, RANDOM.choice([100, 10_000, 10_000, 200_000]))
    near = RANDOM.choice([last_change, len(model), RANDOM.randint(0, len(model)), RANDOM.randrange(LENGTH_MAX)])
    offset = min(max(0, near - RANDOM.randrange(count)), LENGTH_MAX - 1)
    if RANDOM.random() < 0.2:
        offset, count = offset - offset % PAGE, count + -count % PAGE
    return offset, min(count, LENGTH_MAX - offset)


def perform(side, operation, *arguments):
    recent.append(f'{sum(counts.values())}: host {PATHS.index(side.path)} {operation.__name__}{arguments} at length {len(model)}')
    counts[operation.__name__] += 1
    start = time.monotonic()
    operation(side, *arguments)
    counts['over 5 s'] += time.monotonic() - start > 5


def run():
    side, other = map(Side, PATHS)
    deadline, last_change = time.monotonic() + SECONDS, 0
    while sum(counts.values()) < STEPS and time.monotonic() < deadline:
        operation, = RANDOM.choices(list(OPERATIONS), OPERATIONS.values())
        offset, count = random_range(last_change)
        perform(side, operation, offset, count)
        if operation in WRITES:
            last_change = offset
            side.is_dirty |= operation is not Side.truncate
        if RANDOM.random() < 0.3:
            if side.is_dirty:
                perform(side, RANDOM.choice(SYNCS))
            side.is_dirty = False
            side, other = other, side
    perform(side, Side.fsync)
    for one in other, side:
        perform(one, Side.load, 0, MAPPED)
        perform(one, Side.pread, 0, MAPPED)


try:
    run()
except (AssertionError, OSError) as failure:
    sys.exit('\n'.join([f'seed {SEED}: {failure!r}; the last operations, newest first:', *reversed(recent)]))
print(f'seed {SEED}: {sum(counts.values())} operations', dict(counts))
