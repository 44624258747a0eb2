"""The job of CombinedFaultsTest, which exits at the first wrong byte.

run RANK TREE OTHER_TREE     works until the file 'stop' exists, and prints the number of each finished step
verify TREE STEPS...         reads everything that the ranks' steps have left
snapshot TREE STEPS...       reads a snapshot that was begun after these steps

OTHER_TREE is the same tree on another mount. A step may fail only while the file 'disrupted' exists, and is then repeated.
"""

import contextlib
import mmap
import os
import random
import sqlite3
import sys
import tempfile
import time
from pathlib import Path

DIRECTORIES = 24
CHECKPOINT_BYTES = 1_500_000
CHECKPOINTS_KEPT = 5
RECORDS = 16
RECORD_BYTES = 50_000
RANKS = 3
CELL_BYTES = 7
SHARED_FILES = ("cells", "journaled/cells")
FIRST_USER = 1000


def content(name, size):
    return random.Random(name).randbytes(size)


def result(rank, step):
    """The sizes include small writes, which pass through Raft, and objects."""
    return content(f"{rank}-{step}", (10, 3_000, 200_000)[step % 3])


def result_path(tree, rank, step):
    return tree / f"results/{step % DIRECTORIES}/{rank}-{step}"


def checkpoint(name):
    return content(name, CHECKPOINT_BYTES)


def record(rank, step, index):
    return content(f"{rank} {step} {index}", RECORD_BYTES)


def array(rank, step):
    return b"".join(record(rank, step, index) for index in range(RECORDS))


def cell(rank, step):
    """Returns the offset and data of a cell. The ranks' cells alternate, so they all write to the same pages."""
    return (step * RANKS + rank) * CELL_BYTES, content(f"cell {rank} {step}", CELL_BYTES)


def require(condition, problem):
    if not condition:
        sys.exit(problem)


def expect(path, data):
    require(path.read_bytes() == data, f"{path} has wrong data")


def publish(temporary, path, data, owner):
    with temporary.open("wb") as file:
        os.fchown(file.fileno(), owner, owner)
        file.write(data)
        file.flush()
        os.fsync(file.fileno())
    temporary.rename(path)


def database(tree):
    return contextlib.closing(sqlite3.connect(tree / "steps.db", timeout=600))


@contextlib.contextmanager
def shared_file(name, tree, other):
    """Yields a mapping of the file on this host, and a descriptor of it on another."""
    with (
        (tree / name).open("r+b", buffering=0) as file,
        mmap.mmap(file.fileno(), 0) as mapping,
        (other / name).open("rb", buffering=0) as follower,
    ):
        yield file, mapping, follower


def write_cell(rank, step, file, mapping, follower):
    offset, data = cell(rank, step)
    if step % 2:
        os.pwrite(file.fileno(), data, offset)
        os.fsync(file.fileno())
    else:
        # A system call stores the data, so that a page of a killed mount causes an error instead of SIGBUS.
        with tempfile.TemporaryFile(dir=".", buffering=0) as source, memoryview(mapping)[offset : offset + CELL_BYTES] as view:
            source.write(data)
            os.preadv(source.fileno(), [view], 0)
        mapping.flush()
    if os.pread(follower.fileno(), CELL_BYTES, offset) != data:
        # The kernel keeps serving its cached pages while its mount is dead.
        raise OSError(f"an open descriptor of {follower.name} lacks the synced cell {rank}-{step}")


def run_step(rank, step, tree, other, log, shared_files):
    name = f"{rank}-{step}"
    publish(tree / f"checkpoints/new-{rank}", tree / "checkpoints" / name, checkpoint(name), FIRST_USER + rank)
    expect(other / "checkpoints" / name, checkpoint(name))
    (tree / f"checkpoints/{rank}-{step - CHECKPOINTS_KEPT}").unlink(missing_ok=True)

    temporary = tree / f"results/{(step + 7) % DIRECTORIES}/new-{rank}"
    publish(temporary, result_path(tree, rank, step), result(rank, step), FIRST_USER + rank)
    expect(result_path(other, rank, step), result(rank, step))
    if step:
        earlier = random.Random(name).randrange(step)
        expect(result_path(other, rank, earlier), result(rank, earlier))

    with open(os.open(tree / f"array-{rank}", os.O_WRONLY | os.O_CREAT), "wb", buffering=0) as file:
        for index in random.Random(name).sample(range(RECORDS), RECORDS):
            file.seek(index * RECORD_BYTES)
            write_all(file, record(rank, step, index))
    expect(other / f"array-{rank}", array(rank, step))

    with tempfile.TemporaryFile(dir=tree / "scratch") as file:
        file.write(result(rank, step))
        file.seek(0)
        require(file.read() == result(rank, step), f"the nameless file of {name} has wrong data")

    for file, mapping, follower in shared_files:
        write_cell(rank, step, file, mapping, follower)

    with (tree / "shared.log").open("a+b" if step % 2 else "ab", buffering=0) as shared:
        write_all(shared, f"{rank} {step}\n".encode())
    write_all(log, f"{rank} {step}\n".encode())
    os.fsync(log.fileno())
    with database(tree) as connection, connection:
        connection.execute("insert or replace into steps values (?, ?)", (rank, step))


def write_all(file, data):
    if file.write(data) != len(data):
        raise OSError("short write")


def run(rank, tree, other):
    step = 0
    while not Path("stop").exists():
        try:
            with (tree / f"{rank}.log").open("ab", buffering=0) as log, contextlib.ExitStack() as stack:
                shared_files = [stack.enter_context(shared_file(name, tree, other)) for name in SHARED_FILES]
                while not Path("stop").exists():
                    run_step(rank, step, tree, other, log, shared_files)
                    print(step, flush=True)
                    step += 1
                    time.sleep(0.5)
        except (OSError, sqlite3.OperationalError):
            if not Path("disrupted").exists():
                raise
            Path(f"repeated-{rank}-{step}").touch()
            time.sleep(1)


def check_log(path, rank, steps):
    """Only a step that has failed may have left its line more than once."""
    logged = []
    for line in path.read_text().splitlines():
        writer, step = map(int, line.split(" "))
        if writer == rank and not (logged[-1:] == [step] and Path(f"repeated-{rank}-{step}").exists()):
            logged.append(step)
    require(logged == list(range(len(logged))), f"{path} has missing, repeated or reordered lines of rank {rank}")
    require(len(logged) >= steps, f"{path} has only {len(logged)} of the {steps} lines of rank {rank}")


def check_cells(path, rank, steps):
    stored = path.read_bytes()
    for step in range(steps):
        offset, data = cell(rank, step)
        require(stored[offset : offset + CELL_BYTES] == data, f"{path} has lost the cell {rank}-{step}")


def check_snapshot(tree, steps_by_rank):
    for rank, steps in enumerate(steps_by_rank):
        for step in range(steps):
            expect(result_path(tree, rank, step), result(rank, step))
        for name in SHARED_FILES:
            check_cells(tree / name, rank, steps)
        check_log(tree / "shared.log", rank, steps)
        check_log(tree / f"{rank}.log", rank, steps)
    checkpoints = list(tree.glob("checkpoints/[0-9]*"))
    require(checkpoints, f"{tree} has no checkpoints")
    for path in checkpoints:
        expect(path, checkpoint(path.name))


def verify(tree, steps_by_rank):
    check_snapshot(tree, steps_by_rank)
    done = [(rank, step) for rank, steps in enumerate(steps_by_rank) for step in range(steps)]
    kept = {f"{rank}-{step}" for rank, step in done if step >= steps_by_rank[rank] - CHECKPOINTS_KEPT}
    require(set(os.listdir(tree / "checkpoints")) == kept, "checkpoints are missing or have returned")
    require(set(tree.glob("results/*/*")) == {result_path(tree, *one) for one in done}, "unexpected results")
    for rank, steps in enumerate(steps_by_rank):
        expect(tree / f"array-{rank}", array(rank, steps - 1))
    with database(tree) as connection:
        require(connection.execute("pragma integrity_check").fetchall() == [("ok",)], "the database is corrupt")
        require(sorted(connection.execute("select * from steps")) == done, "the database has wrong rows")


if __name__ == "__main__":
    if sys.argv[1] == "run":
        run(int(sys.argv[2]), Path(sys.argv[3]), Path(sys.argv[4]))
    else:
        check = {"verify": verify, "snapshot": check_snapshot}[sys.argv[1]]
        check(Path(sys.argv[2]), [int(steps) for steps in sys.argv[3:]])
