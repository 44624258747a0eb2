"""One process of the consistency test: worker.py ROLE HOST HOSTS MOUNT_POINT HISTORY_FILE SEED

A role is a generator in ROLES that runs one operation and then yields the mean length of the next pause. The worker
exits when its role ends or its standard input is closed. It records what happened; the checks in Java judge it.

A history line is an operation's id followed by name=value fields, separated by tabs. The id is the start time
(CLOCK_MONOTONIC, in nanoseconds) and also the value that the operation writes, so data can be traced to its writer.
"""
import contextlib
import ctypes
import errno
import fcntl
import functools
import itertools
import mmap
import os
import random
import select
import signal
import subprocess
import sys
import tempfile
import time
import traceback

ROLE, HOST, HOSTS, MOUNT_POINT, HISTORY_FILE, SEED = sys.argv[1:]
HOSTS = HOSTS.split(',')
HISTORY = os.open(HISTORY_FILE, os.O_WRONLY | os.O_CREAT | os.O_APPEND)
RANDOM = random.Random(f'{SEED} {HOST} {ROLE}')
LIBC = ctypes.CDLL(None, use_errno=True)
AT_FDCWD, RENAME_EXCHANGE, PR_SET_PDEATHSIG = -100, 2, 1
CURVEFS = os.path.abspath(f'{__file__}/../../../../../../bin/curvefs')
SECONDS_MAX = 4 * 3600
RECORD_BYTES = 32
DATASET_FILES = 400
REVISIONS = f'{os.path.dirname(HISTORY_FILE)}/revisions'
now = time.monotonic_ns


# History

class Operation:
    """Records the start, the end and the errno of the system calls in its block."""

    def __init__(self, kind, key, start=None):
        self.id, self.failed = start or now(), False
        self.note(type=kind, key=key, host=HOST, process=os.path.basename(HISTORY_FILE))

    def note(self, **fields):
        os.write(HISTORY, '\t'.join([str(self.id), *(f'{name}={value}' for name, value in fields.items())]).encode() + b'\n')

    def __enter__(self):
        return self

    def __exit__(self, kind, error, trace):
        if error is None:
            self.note(end=now())
        elif isinstance(error, OSError):
            self.failed = True
            self.note(end=now(), error=errno.errorcode[error.errno], call=traceback.extract_tb(trace)[-1].line)
            return True


# File contents. They never contain a NUL byte.

def size_of(version):
    """Few sizes, so that successive versions often have the same length. The largest needs two objects."""
    return random.Random(version).choices([100, 5000, 300_000, 4_500_000], [50, 35, 14, 1])[0]


def content(version):
    size = size_of(version)
    pattern = random.Random(version).randbytes(min(size, 4099)).replace(b'\0', b'.')
    return (record(version) + pattern * (size // len(pattern) + 1))[:size]


def record(number):
    return b'%031d\n' % number


def damage(data):
    return {'saw': 'corrupt', 'detail': f'{len(data)} bytes, {data.count(0)} NUL, starting with {data[:RECORD_BYTES]!r}'}


def describe_version(data):
    if not data:
        return {'saw': 'empty'}
    header = data[:RECORD_BYTES - 1]
    if not header.isdigit() or not (expected := content(int(header))).startswith(data):
        return damage(data)
    return {'saw': 'whole' if data == expected else 'prefix', 'version': int(header)}


def describe_log(data):
    lines = data.splitlines(keepends=True)
    if not all(len(line) == RECORD_BYTES and line[:-1].isdigit() for line in lines):
        return damage(data)
    return {'saw': 'whole', 'items': ','.join(str(int(line)) for line in lines)}


# System calls

@contextlib.contextmanager
def opened(path, flags):
    descriptor = os.open(path, flags, 0o644)
    try:
        yield descriptor
    finally:
        os.close(descriptor)


def exists(path):
    try:
        return bool(os.lstat(path))
    except FileNotFoundError:
        return False


def read_all(descriptor):
    data = b''
    while part := os.pread(descriptor, 1 << 20, len(data)):
        data += part
    return data


def read_mapped(descriptor):
    """The kernel copies from the mapping, so that a failed page fault is an error instead of SIGBUS."""
    try:
        mapping = mmap.mmap(descriptor, 0, prot=mmap.PROT_READ)
    except ValueError:  # the file is empty
        return b''
    with mapping, open(LIBC.memfd_create(b'copy', 0), 'wb', buffering=0) as copy:
        try:
            if copy.write(mapping) == len(mapping):
                return read_all(copy.fileno())
        except OSError as error:
            if error.errno != errno.EFAULT:
                raise
    raise OSError(errno.EIO, 'a page fault failed')


def read_by_sendfile(descriptor):
    """Makes no other call on the file, which could refresh the kernel's length."""
    with open(LIBC.memfd_create(b'copy', 0), 'wb', buffering=0) as copy:
        while os.sendfile(copy.fileno(), descriptor, None, 1 << 20):
            pass
        return read_all(copy.fileno())


def write_all(descriptor, data):
    while data:
        data = data[os.write(descriptor, data):]


def maybe_run_child():
    """The child inherits all descriptors and closes them without checking for errors."""
    choice = RANDOM.random()
    if choice < 0.1:
        subprocess.run(['true'], check=True)
    elif choice < 0.5:
        child = os.fork()
        if child == 0:
            os._exit(0)
        os.waitpid(child, 0)


def write_version(path, version, flags=os.O_TRUNC):
    data = content(version)
    with opened(path, os.O_WRONLY | os.O_CREAT | flags) as descriptor:
        write_all(descriptor, data[:len(data) // 2])
        maybe_run_child()
        write_all(descriptor, data[len(data) // 2:])
        if RANDOM.random() < 0.5:
            os.fsync(descriptor)


@contextlib.contextmanager
def mapped_version(path, version):
    """Fills a shared mapping, which stays until the block ends. The kernel copies, as in read_mapped."""
    data = content(version)
    with opened(path, os.O_RDWR | os.O_CREAT | os.O_TRUNC) as descriptor:
        os.ftruncate(descriptor, len(data))
        with mmap.mmap(descriptor, len(data)) as mapping, open(LIBC.memfd_create(b'source', 0), 'wb', buffering=0) as source:
            write_all(source.fileno(), data)
            try:
                count = os.preadv(source.fileno(), [mapping], 0)
            except OSError as error:
                if error.errno != errno.EFAULT:
                    raise
                count = 0
            if count < len(data):
                raise OSError(errno.EIO, 'a page fault failed')
            maybe_run_child()
            yield mapping


def write_mapped(path, version):
    with mapped_version(path, version) as mapping:
        if RANDOM.random() < 0.5:
            mapping.flush()


def write_directory(name, version, write):
    directory = f'{name}.{version}'
    os.mkdir(directory)
    write(f'{directory}/data', version)
    return directory


# Ways to publish a new version under a fixed name. VersionCheck lists those that are atomic.

def by_rename(name, version):
    write_version(f'{name}.tmp', version)
    os.rename(f'{name}.tmp', name)


def by_rename_while_mapped(name, version):
    with mapped_version(f'{name}.tmp', version):
        os.rename(f'{name}.tmp', name)


def by_symlink(name, version, write=write_version):
    directory = write_directory(name, version, write)
    os.symlink(os.path.basename(directory), f'{directory}.link')
    os.rename(f'{directory}.link', name)


def by_exchange(name, version, write=write_version):
    directory = write_directory(name, version, write)
    if not exists(name):
        os.rename(directory, name)
    elif LIBC.renameat2(AT_FDCWD, directory.encode(), AT_FDCWD, name.encode(), RENAME_EXCHANGE):
        raise OSError(ctypes.get_errno(), 'renameat2')


def by_directory(name, version, write=write_version):
    directory = write_directory(name, version, write)
    if replaces := exists(name):
        os.rename(name, f'{directory}.old')
    os.rename(directory, name)
    if replaces and RANDOM.random() < 0.5:
        os.unlink(f'{directory}.old/data')
        os.rmdir(f'{directory}.old')


def by_recreate(name, version):
    if exists(name):
        os.unlink(name)
    write_version(name, version, os.O_EXCL)


# The function, and the suffix that readers add to the name.
STYLES = {
    'rename': (by_rename, ''),
    'symlink': (by_symlink, '/data'),
    'exchange': (by_exchange, '/data'),
    'directory': (by_directory, '/data'),
    'recreate': (by_recreate, ''),
    'overwrite': (write_version, ''),
}
# The same through a mapping. With 'recreate', readers would see the zeros of a file that is not filled yet.
MAPPED_STYLES = {
    'rename': by_rename_while_mapped,
    'symlink': functools.partial(by_symlink, write=write_mapped),
    'exchange': functools.partial(by_exchange, write=write_mapped),
    'directory': functools.partial(by_directory, write=write_mapped),
    'overwrite': write_mapped,
}
LOGS = [f'logs/{host}{suffix}' for host in HOSTS for suffix in ('', '.positioned')]
LOGS += ['locks/flock', 'locks/fcntl', 'locks/held']


def announcements(host):
    """A file outside the mount, through which a publisher tells its follower that there is a new version."""
    return os.open(f'{os.path.dirname(HISTORY_FILE)}/{host}.announcements', os.O_RDWR | os.O_CREAT | os.O_APPEND)


# Trees for curvefs copy, clone and remove. The root has more entries than one batch.

TREE_FILES = ['first', 'last', 'sub/file', 'sub/deep/file']
TREE_LINKS = {'sub/hardlink': 'first', 'sub/symlink': 'sub/file'}
TREE_PATHS = {'sub', 'sub/deep', *TREE_FILES, *TREE_LINKS, *(f'gap{number}' for number in range(300))}


def write_tree(root, version):
    os.makedirs(f'{root}/sub/deep')
    for path in TREE_PATHS - {'sub', 'sub/deep', *TREE_LINKS}:
        with open(f'{root}/{path}', 'wb') as file:
            file.write(content(version + TREE_FILES.index(path)) if path in TREE_FILES else b'')
    os.link(f'{root}/first', f'{root}/sub/hardlink')
    os.symlink('file', f'{root}/sub/symlink')


def unless_removed(call, *arguments):
    try:
        return call(*arguments)
    except FileNotFoundError:
        return None


def read_file(path, operation):
    with opened(path, os.O_RDONLY) as descriptor:
        acquired = now()
        try:
            return read_all(descriptor)
        except OSError:
            operation.note(acquired=acquired)
            raise


def describe_tree(root, operation):
    """The items are the versions of the tree to which its files belong."""
    listings = {directory: unless_removed(os.listdir, f'{root}/{directory}') for directory in ('', 'sub/', 'sub/deep/')}
    paths = [directory + name for directory, names in listings.items() for name in names or []]
    if not os.getxattr('.', 'curvefs.bucket').startswith(b'http'):  # on volumes, a copy writes under temporary names
        paths = [path for path in paths if not os.path.basename(path).startswith('.curvefs-copy.')]
    if len(set(paths) & TREE_PATHS) < len(paths):
        return {'saw': 'corrupt', 'detail': f'duplicate or unknown names {set(paths) - TREE_PATHS}'}
    files = {path: describe_version(data) for path in [*TREE_FILES, *TREE_LINKS]
             if (data := unless_removed(read_file, f'{root}/{path}', operation)) is not None}
    for path, file in files.items():
        if file['saw'] == 'corrupt':
            return {**file, 'path': path}
    versions = {file['version'] - TREE_FILES.index(TREE_LINKS.get(path, path)) for path, file in files.items() if 'version' in file}
    whole_files = sum(file['saw'] == 'whole' for file in files.values())
    is_whole = len(paths) == len(TREE_PATHS) and whole_files == len(TREE_FILES) + len(TREE_LINKS)
    is_absent = not files and all(names is None for names in listings.values())
    return {'saw': 'whole' if is_whole else 'absent' if is_absent else 'partial', 'items': ','.join(map(str, versions)),
            'detail': f'{len(paths)} names, {whole_files} whole files'}


# Replaced paths. ReplacedPathCheck lists the same cases.

CASES = [(style, call) for call in ('stat', 'mmap', 'unlink', 'truncate', 'chmod', 'mkdir')
         for style in ('directory', 'file', 'symlink') if (style, call) != ('file', 'mkdir')]
TARGETS = {'old': b'o' * 100, 'new': b'n' * 200}
QUIET_NANOS = 13_000_000_000


class Trial:
    """A directory in which one host replaces the name 'live' once, and the next host then makes one call through it.

    A second call would prove little, because the first may refresh the caches. The old target stays reachable as 'old'.
    The two hosts share a marker file outside the mounts, whose suffix is the state: prepared, due, resolved or replaced.
    """

    def __init__(self, owner, pool, number, style, call, state=None):
        self.pool, self.style, self.call, self.state = pool, style, call, state
        self.root = f'{pool}/{number}'
        self.marker = f'{Trial.markers(owner)}/{pool}.{number}.{style}.{call}'

    @staticmethod
    def markers(owner):
        return f'{os.path.dirname(HISTORY_FILE)}/{owner}.trials'

    @staticmethod
    def all(owner):
        """The oldest of each pool comes first."""
        return [Trial(owner, *name.split('.')) for name in sorted(os.listdir(Trial.markers(owner)))]

    def advance(self, before, after=None):
        """Changes or removes the marker. Returns False if it was not in the expected state."""
        try:
            if after:
                os.rename(f'{self.marker}.{before}', f'{self.marker}.{after}')
            else:
                os.unlink(f'{self.marker}.{before}')
            return True
        except FileNotFoundError:
            return False

    def file(self, name):
        return f'{self.root}/{name}' + ('' if self.style == 'file' else '/file')

    def prepare(self):
        with Operation('prepare', self.root) as operation:
            operation.note(style=self.style)
            os.mkdir(self.root)
            for name, data in zip(TARGETS if self.style == 'symlink' else ('live', 'next'), TARGETS.values()):
                if self.style != 'file':
                    os.mkdir(f'{self.root}/{name}')
                with opened(self.file(name), os.O_WRONLY | os.O_CREAT) as descriptor:
                    write_all(descriptor, data)
            if self.style == 'symlink':
                os.symlink('old', f'{self.root}/live')
                os.symlink('new', f'{self.root}/next')
                if RANDOM.random() < 0.7:  # a deleted link can make the kernel repeat the lookup
                    os.link(f'{self.root}/live', f'{self.root}/kept', follow_symlinks=False)
            elif self.style == 'file':
                os.link(self.file('live'), self.file('old'))
        if not operation.failed:
            os.symlink(str(now()), f'{self.marker}.prepared')

    def age(self):
        return now() - int(os.readlink(f'{self.marker}.prepared'))

    def replace(self):
        with Operation('replace', self.root) as operation:
            if self.style == 'directory':
                os.rename(f'{self.root}/live', f'{self.root}/old')
            os.rename(f'{self.root}/next', f'{self.root}/live')
        self.advance('resolved', None if operation.failed else 'replaced')

    def resolve(self, kind, call):
        with Operation(kind, self.root) as operation:
            operation.note(using=call)
            try:
                operation.note(saw=','.join(self.targets_reached(call)) or 'neither')
            except FileNotFoundError:
                operation.note(saw='absent')

    def targets_reached(self, call):
        path = self.file('live')
        if call == 'stat':
            size = os.stat(path).st_size
            return [target for target, data in TARGETS.items() if len(data) == size]
        if call == 'mmap':
            with opened(path, os.O_RDONLY) as descriptor:
                mapped = read_mapped(descriptor)
            return [target for target, data in TARGETS.items() if data == mapped]
        change, is_changed = {
            'unlink': (lambda: os.unlink(path), lambda file: not exists(file)),
            'truncate': (lambda: os.truncate(path, 1), lambda file: os.stat(file).st_size == 1),
            'chmod': (lambda: os.chmod(path, 0o700), lambda file: os.stat(file).st_mode & 0o777 == 0o700),
            'mkdir': (lambda: os.mkdir(f'{path}.d'), lambda file: exists(f'{file}.d')),
        }[call]
        change()
        return [target for target, file in (('old', self.file('old')), ('new', path)) if is_changed(file)]


# Files that stay open. A place is the offset of a record that is rewritten, or the end, where records are appended.

PLACES = [0, 70_000, 140_000, 'end']
FIXED_BYTES = 3 * 65536


class OpenFile:
    """A descriptor and a mapping. The kernel copies from and to the mapping, as in read_mapped."""

    def __init__(self, owner, flags):
        self.path, self.last = f'open/{owner}', FIXED_BYTES - RECORD_BYTES
        self.descriptor = os.open(self.path, flags)
        access = mmap.ACCESS_WRITE if flags == os.O_RDWR else mmap.ACCESS_READ
        self.mapping = mmap.mmap(self.descriptor, FIXED_BYTES, access=access)
        # Without read-ahead, every read that is stuck appears in the history.
        self.mapping.madvise(mmap.MADV_RANDOM)
        os.posix_fadvise(self.descriptor, 0, 0, os.POSIX_FADV_RANDOM)

    def through_mapping(self, place, data=None):
        with open(LIBC.memfd_create(b'copy', 0), 'wb', buffering=0) as copy, memoryview(self.mapping) as view:
            try:
                if data:
                    copy.write(data)
                    os.preadv(copy.fileno(), [view[place:place + RECORD_BYTES]], 0)
                else:
                    copy.write(view[place:place + RECORD_BYTES])
            except OSError as error:
                raise OSError(errno.EIO, 'a page fault failed') if error.errno == errno.EFAULT else error
            return read_all(copy.fileno())

    def write(self, place, data, way):
        if place == 'end' or way == 'close':
            with opened(self.path, os.O_WRONLY | (os.O_APPEND if place == 'end' else 0)) as descriptor:
                os.pwrite(descriptor, data, 0 if place == 'end' else place)
        elif way == 'msync':
            self.through_mapping(place, data)
            self.mapping.flush()
        else:
            os.pwrite(self.descriptor, data, place)
            os.fsync(self.descriptor)

    def read(self, place, mapped):
        if place != 'end':
            return self.through_mapping(place) if mapped else os.pread(self.descriptor, RECORD_BYTES, place)
        tail = os.pread(self.descriptor, 1 << 16, self.last)
        self.last += max(0, len(tail) - RECORD_BYTES)
        return tail[-RECORD_BYTES:]


def open_file(owner, flags):
    with Operation('open', f'open/{owner}'):
        return OpenFile(owner, flags)


# Operations

def publish(style, name, mapped=False):
    function, suffix = STYLES[style]
    with Operation('publish', f'{style}/{name}{suffix}') as operation:
        operation.note(mapped=mapped)
        (MAPPED_STYLES[style] if mapped else function)(f'{style}/{name}', operation.id)


def read(kind, path, describe, using=read_all):
    """Returns a true value if a call failed."""
    with Operation(kind, path) as operation:
        try:
            descriptor = os.open(path, os.O_RDONLY)
        except FileNotFoundError:
            return operation.note(saw='absent')
        try:
            operation.note(acquired=now(), mapped=using is read_mapped, sendfile=using is read_by_sendfile)
            operation.note(**describe(using(descriptor)))
        finally:
            os.close(descriptor)
    return operation.failed


def read_version(style, name, using=read_all):
    read('read', f'{style}/{name}{STYLES[style][1]}', describe_version, using)


def list_directory(path):
    with Operation('list', path) as operation:
        operation.note(items=','.join(os.listdir(path)))


def claim(slot):
    """All hosts try to create the same name, each slot with another call."""
    name = f'claims/{slot}'
    with Operation('claim', name) as operation:
        try:
            if slot % 4 == 0:
                os.close(os.open(name, os.O_WRONLY | os.O_CREAT | os.O_EXCL))
            elif slot % 4 == 1:
                os.mkdir(name)
            elif slot % 4 == 2:
                os.link(f'anchors/{HOST}', name)
            else:
                os.symlink(HOST, name)
            operation.note(won=True)
        except FileExistsError:
            operation.note(won=False)


def cycle():
    """Uses names of its own, so a call that is applied twice fails with EEXIST or ENOENT, or leaves a name."""
    with Operation('cycle', 'scratch') as operation:
        name = f'scratch/{operation.id}'
        os.mkdir(name)
        os.close(os.open(f'{name}/file', os.O_WRONLY | os.O_CREAT | os.O_EXCL))
        os.link(f'{name}/file', f'{name}/link')
        os.rename(f'{name}/file', f'{name}.moved')
        os.unlink(f'{name}/link')
        os.unlink(f'{name}.moved')
        os.rmdir(name)


def create(path):
    with Operation('create', path):
        os.close(os.open(path, os.O_WRONLY | os.O_CREAT))


def remove_name(kind, path, call, **fields):
    with Operation(kind, path) as operation:
        operation.note(**fields)
        try:
            call(path, *fields.values())
        except FileNotFoundError:
            operation.note(saw='absent')


def revise(name, style):
    """Most versions are larger than the kernel's read-ahead, so that a short read caches only a part."""
    size = RANDOM.choice([5000, 300_000, 300_000])
    while size_of(version := now()) != size:
        pass
    with Operation('revise', f'revised/{name}', version) as operation:
        STYLES[style][0](f'revised/{name}', version)
    return not operation.failed


def use_immutable(path):
    """Caches the attributes, the start or all of a file. Returns whether the file was found."""
    with Operation('use-immutable', path) as operation:
        operation.note(length=(length := RANDOM.choice([0, 0, 100, 100, 1 << 20])))
        if not exists(path):  # a new name may appear late
            return False
        if length:
            with opened(path, os.O_RDONLY) as descriptor:
                os.read(descriptor, length)
    return not operation.failed


def tree_command(command, *paths, **fields):
    """The command changes the last path. It ends with the worker, so that it cannot reach a later mount."""
    with Operation(command, paths[-1]) as operation:
        operation.note(**fields)
        done = subprocess.run([CURVEFS, command, *paths], stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              preexec_fn=lambda: LIBC.prctl(PR_SET_PDEATHSIG, signal.SIGKILL))
        if done.returncode:
            operation.note(message=' '.join(done.stderr.split())[-500:])
            raise OSError(errno.EIO if 'an upload failed' in done.stderr else errno.EPROTO, command)
    return not operation.failed


def walk_trees(host):
    for path in f'trees/{host}.copy', f'trees/{host}.clone':
        with Operation('walk', path) as operation:
            operation.note(**describe_tree(path, operation))


# Roles

def setup():
    for host in HOSTS:
        os.mkdir(Trial.markers(host))
    os.mkdir(REVISIONS)
    with Operation('setup', '.'):
        for directory in [*STYLES, 'logs', 'locks', 'claims', 'anchors', 'scratch', 'trees', 'quiet', 'active']:
            os.mkdir(directory)
        for directory in ['open', 'races', 'revised', 'queues', *(f'queues/{host}' for host in HOSTS)]:
            os.mkdir(directory)
        for path in LOGS + [f'anchors/{host}' for host in HOSTS]:
            os.close(os.open(path, os.O_WRONLY | os.O_CREAT))
        for host in HOSTS:
            with opened(f'open/{host}', os.O_WRONLY | os.O_CREAT) as descriptor:
                for offset in *PLACES[:-1], FIXED_BYTES - RECORD_BYTES:
                    os.pwrite(descriptor, record(0), offset)
    for host in HOSTS:
        with Operation('create', job := f'queues/{host}/job.{host}'):
            os.mkdir(job)
    yield 0


def publisher(mapped_share=0):
    """Publishes several versions in a row in each style, so that the follower still has the previous one cached."""
    channel = announcements(HOST)
    while True:
        for style in RANDOM.sample(list(STYLES), len(STYLES)):
            for _ in range(4):
                publish(style, HOST, style in MAPPED_STYLES and RANDOM.random() < mapped_share)
                os.write(channel, bytes([list(STYLES).index(style)]))
                yield 0.25


def follower(ways=(read_all,)):
    """Reopens the file of the previous host as soon as that host has published it."""
    leader = HOSTS[HOSTS.index(HOST) - 1]
    channel = announcements(leader)
    while True:
        if styles := os.read(channel, 1 << 16):
            read_version(list(STYLES)[styles[-1]], leader, RANDOM.choice(ways))
        yield 0.04


def reader(ways=(read_all,)):
    while True:
        if RANDOM.random() < 0.3:
            read('read-log', RANDOM.choice(LOGS), describe_log, RANDOM.choice(ways))
        else:
            read_version(RANDOM.choice(list(STYLES)), RANDOM.choice(HOSTS), RANDOM.choice(ways))
        yield 0.2


def rewriter():
    """Replaces or appends a record, syncs it, and tells the readers. Opens the file again only after an error."""
    channel, file = announcements(f'{HOST}.open'), None
    while True:
        if file := file or open_file(HOST, os.O_RDWR):
            place, way = RANDOM.choice(PLACES), RANDOM.choice(['fsync', 'msync', 'close'])
            with Operation('rewrite', f'{file.path}@{place}') as operation:
                operation.note(using=way)
                file.write(place, record(operation.id), way)
            os.write(channel, bytes([PLACES.index(place)]))
            if operation.failed:
                with contextlib.suppress(OSError):  # the error has been recorded
                    file.mapping.close()
                    os.close(file.descriptor)
                file = None
        yield 0.4


def rereader():
    """Keeps the files of the other hosts open, and reads each record as soon as it has been synced."""
    channels = {owner: announcements(f'{owner}.open') for owner in HOSTS if owner != HOST}
    files = {}
    while True:
        for owner, channel in channels.items():
            file = files[owner] = files.get(owner) or open_file(owner, os.O_RDONLY)
            if file and (news := os.read(channel, 1 << 16)):
                for place in PLACES[news[-1]], RANDOM.choice(PLACES):
                    with Operation('reread', f'{file.path}@{place}') as operation:
                        operation.note(file=owner, mapped=(mapped := place != 'end' and RANDOM.random() < 0.5))
                        data = file.read(place, mapped)
                        is_record = len(data) == RECORD_BYTES and data[:-1].isdigit()
                        operation.note(**{'version': int(data)} if is_record else damage(data))
        yield 0.02


def warmer():
    """On volumes, only a warmup caches a file that keeps changing."""
    for pause in reader():
        for directory in 'overwrite', 'logs', 'locks':
            with contextlib.suppress(OSError):
                os.setxattr(directory, 'curvefs.warmup.op', f'add\nsingle\n/{directory}\ndisk\n{MOUNT_POINT}\n/'.encode())
        yield 2 * pause


def logger(path=f'logs/{HOST}', flags=os.O_APPEND, locked=False):
    """Keeps one descriptor for its whole life, also after errors."""
    with Operation('open', path) as operation:
        descriptor = os.open(path, os.O_WRONLY | flags)
        os.lseek(descriptor, 0, os.SEEK_END)
        if locked:
            fcntl.flock(descriptor, fcntl.LOCK_EX)
    if operation.failed:
        return
    while True:
        with Operation('append', path) as operation:
            write_all(descriptor, record(operation.id))
            maybe_run_child()
        if RANDOM.random() < 0.3:
            with Operation('sync', path):
                os.fsync(descriptor)
        yield 0.6


def reopening_logger(path, flags):
    """Alternates between unflushed and flushed data. After an error it tries each call once more, and reopens the file."""
    while True:
        with Operation('open', path) as opening:
            descriptor = os.open(path, os.O_WRONLY | flags)
            os.lseek(descriptor, 0, os.SEEK_END)
        if opening.failed:
            return

        def succeeds(kind, call):
            with Operation(kind, path) as operation:
                operation.note(opened=opening.id)
                call(operation.id)
            return not operation.failed

        def append():
            return succeeds('append', lambda number: write_all(descriptor, record(number)))

        def sync():
            return succeeds('sync', lambda _: os.fsync(descriptor))

        while append() and (RANDOM.random() < 0.5 or sync()):
            yield 0.2
        append()
        sync()
        succeeds('close', lambda _: os.close(descriptor))


def slow_writer():
    """Writes new files piece by piece, so that most crashes find one half written. The auditor reads them all."""
    while True:
        with Operation('publish', path := f'overwrite/slow.{HOST}.{now()}') as operation:
            data = content(operation.id)
            with opened(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL) as descriptor:
                for start in range(0, len(data), step := len(data) // 4):
                    write_all(descriptor, data[start:start + step])
                    if RANDOM.random() < 0.3:
                        os.fsync(descriptor)
                    time.sleep(RANDOM.uniform(0, 0.15))
        yield 0.05


def locker(path, lock, flags):
    """Reads a shared log and adds a record under a lock. Reopens it now and then, and after an error."""
    descriptor = None
    while True:
        with Operation('update', path) as operation:
            if descriptor is None:
                descriptor = os.open(path, os.O_RDWR | flags)
            lock(descriptor, fcntl.LOCK_EX)
            operation.note(acquired=now())
            length = len(read_all(descriptor))
            maybe_run_child()
            time.sleep(RANDOM.uniform(0, 0.2))
            operation.note(position=length // RECORD_BYTES, writing=now())
            os.lseek(descriptor, length, os.SEEK_SET)
            write_all(descriptor, record(operation.id))
            os.fsync(descriptor)
            lock(descriptor, fcntl.LOCK_UN)
            if RANDOM.random() < 0.3:
                closing, descriptor = descriptor, None
                os.close(closing)
        if operation.failed and descriptor is not None:
            with contextlib.suppress(OSError):  # the error has been recorded
                os.close(descriptor)
            descriptor = None
        yield 0.5


def namer():
    slot = None
    for turn in itertools.count():
        if slot != (slot := now() // 1_000_000_000):
            claim(slot)
        elif turn % 3 == 0:
            list_directory('claims')
        else:
            cycle()
        yield 0.4


def await_walk():
    """Waits until the tree walker has walked the trees while they do not change, or seems to be stopped."""
    channel, deadline = announcements(f'{HOST}.walks'), time.monotonic() + 5
    walks = os.fstat(channel).st_size + 2  # one may have begun already
    while os.fstat(channel).st_size < walks and time.monotonic() < deadline:
        yield 0.1
    os.close(channel)


def tree_owner(clones):
    """A clone outlives its source. Removes whatever a failure or a crash has left."""
    copy, clone = f'trees/{HOST}.copy', f'trees/{HOST}.clone'
    while True:
        with Operation('probe', 'trees') as probe:
            left = [path for path in (copy, clone) if exists(path)]
        if not probe.failed and left:
            tree_command('remove', left[0])
        elif not probe.failed:
            with tempfile.TemporaryDirectory(dir=os.path.dirname(HISTORY_FILE)) as source:
                write_tree(source, version := now())
                copied = tree_command('copy', source, copy, version=version)
            if copied and clones:
                yield from await_walk()
                tree_command('clone', copy, clone, version=version)
        yield from await_walk()
        yield 1


def tree_walker():
    """Walks the trees of the previous host, both while they change and in between."""
    owner = HOSTS[HOSTS.index(HOST) - 1]
    channel = announcements(f'{owner}.walks')
    while True:
        walk_trees(owner)
        os.write(channel, b'.')
        yield 0.5


def replacer(pool):
    """Runs this host's share of the cases in turn. The quiet pool holds a trial of each, so that they age together."""
    cases = random.Random(f'{SEED} {pool}').sample(CASES, len(CASES))[HOSTS.index(HOST)::len(HOSTS)]
    size, age = (len(cases), QUIET_NANOS) if pool == 'quiet' else (1, 0)
    for trial in Trial.all(HOST):
        if trial.pool == pool:  # a crash may have interrupted its replacement
            trial.advance('due')
            trial.advance('resolved')
    upcoming = itertools.cycle(cases)
    while True:
        trials = [trial for trial in Trial.all(HOST) if (trial.pool, trial.state) == (pool, 'prepared')]
        if len(trials) < size:
            waiting = {(trial.style, trial.call) for trial in trials}
            Trial(HOST, pool, now(), *next(case for case in upcoming if case not in waiting)).prepare()
        elif trials[0].age() >= age:
            trials[0].advance('prepared', 'due')
            while not exists(f'{trials[0].marker}.resolved'):
                yield 0.05
            trials[0].replace()
            yield 0.5
        yield 0.1


def resolver():
    """Keeps the paths of the previous host cached, also during their replacement, and then makes the trial's call."""
    owner = HOSTS[HOSTS.index(HOST) - 1]
    for turn in itertools.count():
        for trial in Trial.all(owner):
            if trial.advance('replaced'):
                trial.resolve('use', trial.call)
            elif trial.state != 'prepared' or turn % 16 == 0:
                trial.resolve('resolve', 'stat')
                trial.advance('due', 'resolved')
        yield 0.05


def mover():
    """Passes directories on to the next host. It makes no other call, which could refresh the kernel's old name."""
    successor = HOSTS[(HOSTS.index(HOST) + 1) % len(HOSTS)]
    for job in itertools.cycle(HOSTS):
        remove_name('move', f'queues/{HOST}/job.{job}', os.rename, to=f'queues/{successor}/job.{job}')
        yield 0.3


def racer():
    """All hosts create and unlink one name in short bursts, which start at the same time."""
    period = 3_000_000_000
    while True:
        time.sleep((period - now() % period) / 1e9)
        for _ in range(5):
            create('races/name')
            remove_name('unlink', 'races/name', os.unlink)
        yield 0


def reviser():
    """Writes a file, and changes it once the immutable mount has used it.

    The two hosts share a marker file outside the mounts, whose suffix is the state: written, used, skipped or changed.
    """
    while True:
        name = f'{HOST}.{now()}'
        marker = f'{REVISIONS}/{name}'
        if revise(name, 'overwrite'):
            os.mknod(f'{marker}.written')
            while exists(f'{marker}.written'):
                yield 0.1
            if exists(f'{marker}.used') and revise(name, RANDOM.choice(['overwrite', 'overwrite', 'rename'])):
                os.rename(f'{marker}.used', f'{marker}.changed')
        yield 1


def immutable_reader():
    """Uses each file of the revisers before its change, and reads it afterwards. The only role that retries."""
    while True:
        for entry in os.listdir(REVISIONS):
            name, state = entry.rsplit('.', 1)
            path, marker = f'revised/{name}', f'{REVISIONS}/{name}'
            if state == 'written':
                os.rename(f'{marker}.written', f'{marker}.used' if use_immutable(path) else f'{marker}.skipped')
            elif state == 'changed':
                if read('read-immutable', path, describe_version):
                    read('read-immutable', path, describe_version)
                os.unlink(f'{marker}.changed')
        yield 0.1


def auditor():
    """Reads everything once."""
    for style, host in itertools.product(STYLES, HOSTS):
        read_version(style, host)
    for name in os.listdir('overwrite'):
        if name.startswith('slow.'):
            read_version('overwrite', name)
    for path in LOGS:
        read('read-log', path, describe_log)
    list_directory('claims')
    list_directory('scratch')
    for host in HOSTS:
        walk_trees(host)
    yield 0


def dataset_writer():
    for number in range(DATASET_FILES):
        publish('overwrite', f'sample-{number}')
        yield 0


def dataset_reader():
    """Reads each file once, in an order that read-ahead cannot predict."""
    for number in RANDOM.sample(range(DATASET_FILES), DATASET_FILES):
        read_version('overwrite', f'sample-{number}')
        yield 0.5


def checkpointer():
    while True:
        publish('rename', HOST)
        yield 0.5


ROLES = {
    'setup': setup,
    'publisher': publisher,
    'follower': follower,
    'mapping-follower': lambda: follower([read_all, read_by_sendfile, read_mapped, read_mapped]),
    'mapping-publisher': lambda: publisher(mapped_share=0.4),
    'sendfile-reader': lambda: reader([read_all, read_by_sendfile]),
    'quiet-replacer': lambda: replacer('quiet'),
    'active-replacer': lambda: replacer('active'),
    'resolver': resolver,
    'mover': mover,
    'racer': racer,
    'reviser': reviser,
    'immutable-reader': immutable_reader,
    'reader': reader,
    'rewriter': rewriter,
    'rereader': rereader,
    'warmer': warmer,
    'logger': logger,
    'positioned-logger': lambda: logger(f'logs/{HOST}.positioned', flags=0),
    'reopening-logger': lambda: reopening_logger(f'logs/{HOST}', os.O_APPEND),
    'reopening-positioned-logger': lambda: reopening_logger(f'logs/{HOST}.positioned', 0),
    'slow-writer': slow_writer,
    'busy-namer': lambda: (0.02 for _ in namer()),
    'flock': lambda: locker('locks/flock', fcntl.flock, os.O_APPEND),
    'fcntl': lambda: locker('locks/fcntl', fcntl.lockf, 0),
    'namer': namer,
    'tree-cloner': lambda: tree_owner(clones=True),
    'tree-copier': lambda: tree_owner(clones=False),
    'tree-walker': tree_walker,
    'auditor': auditor,
    'dataset-writer': dataset_writer,
    'dataset-reader': dataset_reader,
    'checkpointer': checkpointer,
    'lock-holder': lambda: logger('locks/held', locked=True),
}

if __name__ == '__main__':
    os.chdir(MOUNT_POINT)  # after a crash of the mount, calls fail instead of reaching the directory below it
    deadline = time.monotonic() + SECONDS_MAX
    for pause in ROLES[ROLE]():
        if select.select([sys.stdin], [], [], RANDOM.uniform(0, 2 * pause))[0] or time.monotonic() > deadline:
            break
