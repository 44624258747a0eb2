"""The workflows of WorkflowTest: what users run, and how they check the result. Each is a row of a table.

    workflows.py two-hosts | one-host                 lists the rows of a table with their traits
    workflows.py NAME ROLE DIRECTORY [CONDITION...]   runs one method of a row on a directory in a mount

The working directory is on a local disk, and holds the notes that the roles of one row share. Standard input announces the
phases of Phase.java. The conditions tell a verdict what its user may expect; see FailoverScenario.java and
SingleHostScenario.java.
"""

import contextlib
import hashlib
import os
import re
import sys
import time

KIB = 1024
MIB = 1024 * KIB
DIRECTORY = sys.argv[3] if len(sys.argv) > 3 else ""
MAY_LOSE_CLOSED = "may-lose-closed" in sys.argv[4:]
MAY_LOSE_UNFLUSHED = "may-lose-unflushed" in sys.argv[4:]
IS_ON_ONE_HOST = "one-host" in sys.argv[4:]
MAY_LOSE_APPENDS = "may-lose-appends" in sys.argv[4:]
HAS_SHARED_CACHE = "shared-cache" in sys.argv[4:]

phases = []


def allow_phase(phase):
    """Lets the test go on to a phase, whatever this process is doing."""
    print("awaiting", phase, flush=True)


def await_phase(phase):
    allow_phase(phase)
    while phase not in phases:
        phases.append(sys.stdin.readline().strip() or sys.exit("the test has ended"))


def await_condition(what, condition, seconds=120):
    deadline = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < deadline, f"waited {seconds} s for {what}"
        time.sleep(0.05)


def note(name, value=""):
    write(name + ".new", str(value).encode())
    os.rename(name + ".new", name)


def await_note(name):
    await_condition(name, lambda: os.path.exists(name))


def noted_count(name):
    return int(read(name)) if os.path.exists(name) else 0


def require_accepted(what, kept, accepted, are_appends=True):
    """On one host, a file has all that write(2) accepted. A loss that the manual allows is only reported."""
    if IS_ON_ONE_HOST and kept < accepted:
        report = f"lost {accepted - kept} of {accepted} {what} that write(2) had accepted"
        assert MAY_LOSE_APPENDS and are_appends, report
        print(report, flush=True)


def path(name):
    return os.path.join(DIRECTORY, name)


def read(name):
    with open(name, "rb") as file:
        return file.read()


def write(name, data, midway=None):
    with open(name, "wb") as file:
        if midway:
            file.write(data[: len(data) // 2])
            file.flush()
            midway()
        file.write(data[file.tell() :])


def start(*command, **options):
    import subprocess

    return subprocess.Popen(command, stdin=subprocess.DEVNULL, **options)


def run(*command):
    assert start(*command).wait() == 0, f"{command} failed"


def content(label, size=200 * KIB):
    """Returns the label as a line, and bytes that depend on it. The default is too large for a small write."""
    return label.encode() + b"\n" + hashlib.shake_128(label.encode()).digest(size)


def load(name):
    """Returns the label of a file, which must be intact."""
    data = read(name)
    label = data[:100].partition(b"\n")[0].decode(errors="replace")
    assert data == content(label), f"{name} is corrupt: {len(data)} bytes, of which {data.count(0)} are zeros"
    return label


class Workflow:
    """The methods are the roles. Each runs in its own process, and fails by raising an exception."""

    resumes = False  # the job script runs 'curvefs writeback resume' before a restart
    needs_bucket = False
    holds_lock = False  # the job writes under a file lock

    def victim(self):
        """Runs the job on the host that fails."""
        raise NotImplementedError

    def survivor(self):
        """Runs on the other host at the same time. On one host, this and the next roles run there too."""

    def restart(self):
        """Continues the job on the other host, if it has died."""
        raise NotImplementedError

    def verify(self):
        """Checks the result on the other host."""
        raise NotImplementedError


class Download(Workflow):
    """A program continues a partial download, and the job renames the finished file."""

    SIZE = 2 * MIB

    def __init__(self, *command, reconnects=False):
        self.command = command
        self.reconnects = reconnects  # the connection breaks again, so that the program closes data that is not uploaded

    def origin(self):
        return content("dataset", self.SIZE)

    def fetch(self, *stops, end=None):
        """Serves one run of the program. Each stop is an offset and the phase to await there. The connection breaks at end."""
        import socket

        origin = self.origin()
        with socket.create_server(("127.0.0.1", 0)) as server:
            program = start(*self.command, path("data.incomplete"), f"http://127.0.0.1:{server.getsockname()[1]}/data")
            server.settimeout(0.2)
            connection = None
            while not connection and program.poll() is None:
                with contextlib.suppress(TimeoutError):
                    connection = server.accept()[0]
        if not connection:
            return program.returncode
        with connection, contextlib.suppress(ConnectionError):
            asked = re.search(rb"Range: bytes=(\d+)-", connection.recv(4096))
            first = sent = int(asked[1]) if asked else 0
            print("the download continues at", first, flush=True)
            assert not IS_ON_ONE_HOST or first >= noted_count("closed"), "data that the program had closed is lost"
            require_accepted("bytes", first, noted_count("accepted"))
            status = f"206 Partial Content\r\nContent-Range: bytes {first}-{len(origin) - 1}/{len(origin)}" if asked else "200 OK"
            connection.sendall(f"HTTP/1.1 {status}\r\nContent-Length: {len(origin) - first}\r\n\r\n".encode())
            for offset, phase in stops:
                connection.sendall(origin[sent:offset])
                sent = offset
                self.await_written(program, sent - first)
                note("accepted", sent - 33 * KIB)  # the count of its writes may include its request
                await_phase(phase)
            connection.sendall(origin[sent:end])
        return program.wait()

    @staticmethod
    def await_written(program, count):
        """Does not stat the file, which could flush it. The program may keep a few bytes in its own buffer."""
        await_condition(
            "the program's writes",
            lambda: int(re.search(rb"wchar: (\d+)", read(f"/proc/{program.pid}/io"))[1]) > count - 32 * KIB,
        )

    def victim(self):
        self.fetch(end=300_000)
        note("closed", 300_000)
        await_phase("BACKLOG")
        if self.reconnects:
            self.fetch(end=600_000)
        assert self.fetch((900_000, "OUTAGE"), (1_200_000, "FAILURE")) == 0, "the download failed"
        os.rename(path("data.incomplete"), path("data"))

    def restart(self):
        try:
            if self.fetch() != 0:
                raise OSError("the download failed")
            read(path("data.incomplete"))
        except OSError:
            if not (self.reconnects and MAY_LOSE_CLOSED):
                raise
            os.remove(path("data.incomplete"))
            assert self.fetch() == 0, "the new download failed"
        os.rename(path("data.incomplete"), path("data"))

    def verify(self):
        data, origin = read(path("data")), self.origin()
        assert data == origin, f"wrong checksum: the file has {len(data)} bytes, and the origin {len(origin)}"


class Rows(Workflow):
    """A job appends a line of JSON for each input. After a restart, it counts the lines and skips as many inputs."""

    def __init__(self, count, syncs=False):
        self.count = count
        self.syncs = self.resumes = syncs

    @staticmethod
    def row(number):
        return b'{"row": %d, "text": "%s"}\n' % (number, b"x" * 5000)

    def append(self, file, first, end):
        for number in range(first, end):
            file.write(self.row(number))
            file.flush()
        note("accepted", end)

    def victim(self):
        with open(path("results.jsonl"), "ab") as file:
            self.append(file, 0, 20)
            os.fsync(file.fileno())
            await_phase("BACKLOG")
            self.append(file, 20, self.count - 40)
            if self.syncs:
                os.fsync(file.fileno())
            await_phase("OUTAGE")
            self.append(file, self.count - 40, self.count - 20)
            await_phase("FAILURE")
            self.append(file, self.count - 20, self.count)

    def restart(self):
        done = read(path("results.jsonl")).count(b"\n")
        synced = self.count - 40 if self.syncs and not MAY_LOSE_CLOSED else 20
        assert done >= synced, f"{done} of {synced} durable rows are left"
        require_accepted("rows", done, noted_count("accepted"))
        with open(path("results.jsonl"), "ab") as file:
            self.append(file, done, self.count)

    def verify(self):
        rows = read(path("results.jsonl")).splitlines(keepends=True)
        assert len(rows) == self.count, f"{len(rows)} rows instead of {self.count}"
        wrong = [number for number, row in enumerate(rows) if row != self.row(number)]
        assert not wrong, f"{len(wrong)} rows are wrong, from row {wrong[0]}"


class SharedLog(Workflow):
    """The ranks on both hosts append to one log."""

    resumes = True
    needs_bucket = True
    BATCH = 20

    def __init__(self, forks=False):
        self.forks = forks  # a child process closes its copy of the descriptor

    @contextlib.contextmanager
    def open_log(self, rank):
        """Yields a function that logs a batch of lines."""
        with open(path("train.log"), "ab", buffering=0) as file:
            lines = []

            def log(syncs=False):
                for _ in range(self.BATCH):
                    lines.append(f"{rank} {len(lines)}\n".encode())
                    file.write(lines[-1])
                note(rank, len(lines))
                if syncs:
                    os.fsync(file.fileno())

            yield log

    def victim(self):
        await_note("started")
        with self.open_log("victim") as log:
            log(syncs=True)
            note("synced")
            await_phase("BACKLOG")
            log()
            await_phase("FLUSHED")
            if self.forks:
                run("true")
            await_phase("OUTAGE")
            log()
            await_phase("FAILURE")
            log()

    def start_victim(self):
        note("started")

    def survivor(self):
        with self.open_log("survivor") as log:
            log()
            self.start_victim()
            await_note("synced")
            for phase in "BACKLOG", "OUTAGE", "FAILURE", "DETECTED":
                await_phase(phase)
                log()
        run("sh", "-c", 'echo scheduler 0 >> "$0"', path("train.log"))
        note("scheduler", 1)

    def restart(self):
        with self.open_log("restart") as log:
            log()

    def verify(self):
        logged = {"victim": [], "survivor": [], "scheduler": [], "restart": []}
        for line in read(path("train.log")).splitlines(keepends=True):
            match = re.fullmatch(rb"(victim|survivor|scheduler|restart) (\d+)\n", line)
            assert match, f"nobody wrote the line {line[:60]}"
            logged[match[1].decode()].append(int(match[2]))
        for rank, numbers in logged.items():
            count = noted_count(rank)
            required = self.BATCH if rank == "victim" and MAY_LOSE_UNFLUSHED else count
            assert numbers == sorted(set(numbers)), f"lines of the {rank} are repeated or out of order: {numbers}"
            assert numbers[:required] == list(range(required)), f"the {rank} wrote {count} lines, and the log has {numbers}"


class FollowedLog(SharedLog):
    """'tail -f' follows a shared log on a host that appends to it."""

    def start_victim(self):
        """The follower prints this host's lines before the other host's arrive."""
        await_condition("the follower's first lines", lambda: os.path.getsize("followed"))
        super().start_victim()

    def survivor(self):
        write(path("train.log"), b"")
        with open("followed", "wb") as output:
            tail = start("tail", "-n", "+1", "-s", "0.2", "-f", path("train.log"), stdout=output)
        try:
            super().survivor()
            await_phase("RESTARTED")
            size = len(read(path("train.log")))
            await_condition("the follower", lambda: os.path.getsize("followed") >= size or tail.poll() is not None, 30)
            assert tail.poll() is None, "the follower has ended"
        finally:
            tail.kill()

    def verify(self):
        super().verify()
        followed, log = read("followed"), read(path("train.log"))
        missed = set(log[: len(followed)].splitlines()) - set(followed.splitlines())
        assert log.startswith(followed), f"the follower printed other lines than the log has, and missed {len(missed)}"


class Blocks(Workflow):
    """A job continues a file at offsets, faster than the store takes it. Its next run trusts the progress that it has noted.

    Each block goes into an object of its own. A backlog of so many objects is committed in several steps, so the mount must
    recognize its own first commit while it still holds the rest.
    """

    COUNT, LENGTH, STRIDE = 24, MIB // 2, 4 * MIB

    def block(self, number):
        return bytes([number + 1]) * self.LENGTH

    def write(self, *steps):
        """Each step is a phase to await, and the number of blocks that are written by its end."""
        descriptor = os.open(path("blocks"), os.O_WRONLY | os.O_CREAT)
        for phase, end in steps:
            if phase:
                await_phase(phase)
            for number in range(noted_count("done"), end):
                assert os.pwrite(descriptor, self.block(number), number * self.STRIDE) == self.LENGTH
                note("done", number + 1)
        os.close(descriptor)

    def victim(self):
        self.write((None, 1))
        await_phase("BACKLOG")
        self.write(("OUTAGE", self.COUNT - 2), ("FAILURE", self.COUNT - 1), ("DETECTED", self.COUNT))

    def restart(self):
        self.write((None, self.COUNT))

    def verify(self):
        with open(path("blocks"), "rb") as file:
            wrong = [n for n in range(self.COUNT) if os.pread(file.fileno(), self.LENGTH, n * self.STRIDE) != self.block(n)]
            size = os.fstat(file.fileno()).st_size
        end = (self.COUNT - 1) * self.STRIDE + self.LENGTH
        assert not wrong and size == end, f"the file has {size} bytes, and the blocks {wrong} are wrong"


class BusyLog(Workflow):
    """A program logs without a pause, so that its calls are in progress during an event."""

    SYNCED = 20

    def __init__(self, mode):
        self.mode = mode

    def open_log(self):
        return open(path("job.log"), self.mode, buffering=0)

    @staticmethod
    def line(writer, number):
        """No line crosses a page boundary, at which a kill can cut a write."""
        return f"{writer} {number}".ljust(63).encode() + b"\n"

    def log(self, file, writer, count=1):
        for number in range(noted_count(writer), noted_count(writer) + count):
            assert file.write(self.line(writer, number)) == 64, "a write was short"
            note(writer, number + 1)

    def step(self, file):
        import threading

        self.log(file, "step", self.SYNCED)
        os.fsync(file.fileno())
        await_phase("BACKLOG")
        self.log(file, "step", 20)
        waiter = threading.Thread(target=await_phase, args=["DETECTED"], daemon=True)
        waiter.start()
        while waiter.is_alive():
            self.log(file, "step")
            waiter.join(0.2)

    def victim(self):
        with self.open_log() as file:
            self.step(file)

    def check(self):
        """Each writer's lines must be complete and in order. Returns their numbers."""
        lines, counts = read(path("job.log")).splitlines(keepends=True), {}
        for writer in "start", "step", "end", "restart":
            counts[writer] = 0
            while lines and lines[0] == self.line(writer, counts[writer]):
                counts[writer] += 1
                lines.pop(0)
        assert not lines, f"after {counts}, the log has the wrong line {lines[0][:20]}"
        assert counts["step"] >= self.SYNCED, f"{counts['step']} of {self.SYNCED} durable lines are left"
        return counts

    def restart(self):
        with open(path("job.log"), "ab", buffering=0) as file:
            for writer, count in self.check().items():
                require_accepted(f"lines of '{writer}'", count, noted_count(writer), are_appends="a" in self.mode)
                note(writer, count)
            self.log(file, "restart", 5)

    def verify(self):
        for writer, count in self.check().items():
            assert count >= noted_count(writer), f"the log has {count} of the {noted_count(writer)} lines of '{writer}'"


class Script(BusyLog):
    """A job script runs a step that inherits its log, as in '{ echo start; timeout 1h step; echo end; } >> job.log'."""

    def victim(self):
        with self.open_log() as file:
            self.log(file, "start", 5)
            if not (child := os.fork()):
                self.step(file)
                file.close()
                sys.exit()
            status = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
            assert status <= 0, "the step failed, although it was not killed"
            self.log(file, "end", 5)
            if status:  # otherwise the step has read the announcement
                await_phase("DETECTED")
            self.log(file, "end", 5)


class DetachedScript(Script):
    """The process that has opened the log exits, as a launcher does."""

    def open_log(self):
        import socket

        ours, launchers = socket.socketpair()
        if not (launcher := os.fork()):
            file = super().open_log()
            socket.send_fds(launchers, [b"log"], [file.fileno()])
            os._exit(0)
        launchers.close()
        os.waitpid(launcher, 0)
        return open(socket.recv_fds(ours, 3, 1)[1][0], self.mode, buffering=0)


class Publication(Workflow):
    """A job replaces a file by renaming a temporary one, which always has the same name."""

    @staticmethod
    def publish(label, midway=None):
        write(path("index.tmp"), content(label), midway)
        os.rename(path("index.tmp"), path("index"))
        note("published", label)

    def victim(self):
        self.publish("first")
        await_phase("BACKLOG")
        self.publish("second")
        await_phase("OUTAGE")
        self.publish("third", lambda: await_phase("FAILURE"))

    def restart(self):
        try:
            self.verify()
        except OSError:
            if not MAY_LOSE_CLOSED:
                raise
        self.publish("restarted")

    def verify(self):
        found, published = load(path("index")), read("published").decode()
        assert found == published, f"the {found} version has replaced the {published} one"


class Database(Workflow):
    """A job commits rows to SQLite, and is in a transaction at the failure."""

    holds_lock = True
    COUNT = 8

    def __init__(self, row_size):
        self.row_size = row_size

    @staticmethod
    def connect():
        import sqlite3

        return contextlib.closing(sqlite3.connect(path("results.db"), timeout=120))

    def insert(self, database, first, end, before_commit=lambda: None):
        database.execute("CREATE TABLE IF NOT EXISTS results (id INTEGER PRIMARY KEY, value BLOB)")
        for number in range(first, end):
            database.execute("INSERT INTO results VALUES (?, ?)", (number, content(str(number), self.row_size)))
            before_commit()
            database.commit()
            note("committed", number + 1)

    def count(self, database):
        assert (problems := database.execute("PRAGMA integrity_check").fetchall()) == [("ok",)], problems
        rows = database.execute("SELECT id, value FROM results ORDER BY id").fetchall()
        assert rows == [(number, content(str(number), self.row_size)) for number in range(len(rows))], "wrong rows"
        assert len(rows) >= int(read("committed")), f"{len(rows)} of {int(read('committed'))} committed rows are left"
        return len(rows)

    def victim(self):
        with self.connect() as database:
            self.insert(database, 0, 2)
            await_phase("BACKLOG")
            allow_phase("FAILURE")  # data that is written under a lock waits for its upload
            self.insert(database, 2, 4)
            await_phase("OUTAGE")
            self.insert(database, 4, self.COUNT, lambda: await_phase("FAILURE"))

    def restart(self):
        try:
            read(path("results.db"))
        except OSError:
            if not MAY_LOSE_CLOSED:
                raise
            for name in os.listdir(DIRECTORY):
                os.remove(path(name))
            with self.connect() as database:
                self.insert(database, 0, 1)
        with self.connect() as database:
            self.insert(database, self.count(database), self.COUNT)

    def verify(self):
        with self.connect() as database:
            assert (count := self.count(database)) == self.COUNT, f"{count} rows instead of {self.COUNT}"


class Layout:
    """How a trainer saves, rotates and finds its checkpoints. An entry is a file or directory that one save creates."""

    def __init__(self, *files, ranks=1, temporary=None, pointer=None, rotates=True):
        self.files = files  # may contain {step} and {rank}
        self.ranks = range(ranks)
        self.temporary = temporary  # the name of an entry until it is renamed
        self.pointer = pointer  # a file that holds the newest step
        self.rotates = rotates

    def names(self, step, ranks):
        """Returns each file as its entry and the rest of its path."""
        parts = [re.fullmatch(r"(.*\{step\}[^/]*|.*)(.*)", file).groups() for file in self.files]
        return [tuple(part.format(step=step, rank=rank) for part in file) for file in parts for rank in ranks]

    def entries(self, step):
        return sorted({entry for entry, _ in self.names(step, self.ranks)})

    def steps(self):
        """Returns the steps of which all entries exist."""
        parent, name = os.path.split(self.entries("STEP")[0])
        matches = [re.fullmatch(re.escape(name).replace("STEP", r"(\d+)"), each) for each in os.listdir(path(parent))]
        found = sorted(int(match[1]) for match in matches if match and match.groups())
        return [step for step in found if all(os.path.exists(path(entry)) for entry in self.entries(step))]

    def write(self, step, attempt, ranks, midway=None):
        for entry, rest in self.names(step, ranks):
            name = path((self.temporary or "{}").format(entry) + rest)
            os.makedirs(os.path.dirname(name), exist_ok=True)
            write(name, content(f"{step} {attempt}"), midway)

    def publish(self, step, attempt):
        for entry in self.entries(step) if self.temporary else ():
            os.rename(path(self.temporary.format(entry)), path(entry))
        if self.pointer:
            write(path(self.pointer + ".tmp"), b"%d" % step)
            os.rename(path(self.pointer + ".tmp"), path(self.pointer))
        note(self.note_name(), f"{step} {attempt}")
        if self.rotates and (old := [path(entry) for each in self.steps() if each < step for entry in self.entries(each)]):
            run("rm", "-r", *old)

    def save(self, step, attempt="first", midway=None):
        self.write(step, attempt, self.ranks, midway)
        self.publish(step, attempt)

    def load(self):
        """Loads the step that the pointer names, or else the highest one. Returns its label."""
        step = None
        if self.pointer:
            step = int(read(path(self.pointer)))
        elif "{step}" in self.files[0]:
            assert (steps := self.steps()), f"no checkpoint is left among {sorted(os.listdir(DIRECTORY))}"
            step = steps[-1]
        labels = {load(path(entry + rest)) for entry, rest in self.names(step, self.ranks)}
        assert len(labels) == 1, f"the checkpoint is a mixture of {labels}"
        return labels.pop()

    def note_name(self):
        return "saved-" + self.files[0].replace("/", "-")

    def verify(self):
        loaded, saved = self.load(), read(self.note_name()).decode()
        assert loaded == saved, f"{self.files[0]}: the trainer loads step '{loaded}' instead of '{saved}'"


class Training(Workflow):
    """The last rank is on the host that fails, and the others on the survivor, as is an unrelated job with its own layout."""

    resumes = True

    def __init__(self, *files, neighbour=None, touches=False, **layout):
        self.layout = Layout(*files, **layout)
        self.neighbour = neighbour and Layout(neighbour)
        self.touches = touches  # a script protects the checkpoints from a purge by access time

    def save_last_rank(self, step):
        self.layout.write(step, "first", self.layout.ranks[-1:])
        note(f"last-rank-{step}")
        await_note(f"other-ranks-{step}")
        self.layout.publish(step, "first")

    def save_other_ranks(self, step):
        await_note(f"last-rank-{step}")
        self.layout.write(step, "first", self.layout.ranks[:-1])
        note(f"other-ranks-{step}")

    def victim(self):
        self.save_last_rank(100)
        await_phase("BACKLOG")
        self.save_last_rank(200)
        # A crash within a save breaks the other layouts on a local disk too.
        await_phase("OUTAGE" if self.layout.temporary or self.layout.pointer else "FAILURE")
        self.layout.save(300, midway=lambda: await_phase("FAILURE"))

    def survivor(self):
        self.save_other_ranks(100)
        if self.neighbour:
            self.neighbour.save(100)
        await_phase("BACKLOG")
        self.save_other_ranks(200)
        await_phase("FAILURE")
        if self.neighbour:
            self.neighbour.save(200)
        if self.touches:
            run("find", DIRECTORY, "-mindepth", "1", "-maxdepth", "1", "-exec", "touch", "-ac", "{}", "+")

    def restart(self):
        step = int(self.layout.load().split()[0])
        assert step >= (100 if MAY_LOSE_CLOSED else 200), f"the trainer is back at step {step}"
        self.layout.save(step + 100, "restarted")

    def verify(self):
        self.layout.verify()
        if self.neighbour:
            self.neighbour.verify()


class Export(Workflow):
    """The host that fails only exports step 200. The trainer goes on to step 400, and is requeued."""

    resumes = True

    def __init__(self, file, export):
        self.layout = Layout(file, rotates=False)
        self.export = export

    def victim(self):
        await_phase("BACKLOG")
        write(path(self.export), content("export"))
        await_phase("FAILURE")

    def survivor(self):
        self.layout.save(100)
        self.layout.save(200)
        await_phase("DETECTED")
        self.layout.save(300)
        self.layout.save(400)

    def restart(self):
        self.layout.verify()

    def verify(self):
        self.layout.verify()


class LazyReader(Workflow):
    """A server opens new weights, and reads most tensors only after the trainer's restart. It may get an error."""

    resumes = True
    OFFSETS = range(0, 64 * MIB, 16 * MIB)  # beyond each other's read-ahead

    def save(self, step):
        with open(path(f"step{step}.safetensors"), "wb") as file:
            file.truncate(self.OFFSETS.stop)  # as safetensors does
            for offset in self.OFFSETS:
                file.seek(offset)
                file.write(content(f"{step} {offset}"))
        note("saved", step)
        note(f"saved-{step}")

    @staticmethod
    def check(descriptor, step, offsets):
        for offset in offsets:
            saved = content(f"{step} {offset}")
            found = os.pread(descriptor, len(saved), offset)
            assert found == saved, f"the tensor at {offset} has {len(found)} wrong bytes, of which {found.count(0)} are zeros"

    def victim(self):
        self.save(1)
        await_phase("BACKLOG")
        self.save(2)
        await_phase("FAILURE")
        self.save(3)

    def open_weights(self):
        descriptor = os.open(path("step2.safetensors"), os.O_RDONLY)
        self.check(descriptor, 2, self.OFFSETS[:1])
        return descriptor

    def survivor(self):
        from concurrent.futures import ThreadPoolExecutor

        await_phase("BACKLOG")
        await_note("saved-2")
        opened = ThreadPoolExecutor().submit(self.open_weights)
        if HAS_SHARED_CACHE:  # otherwise it waits for the upload
            opened.result()
        await_phase("RESTARTED")
        try:
            self.check(opened.result(), 2, self.OFFSETS[1:])
        except OSError:
            if not MAY_LOSE_CLOSED:
                raise

    def restart(self):
        self.save(3)

    def verify(self):
        step = int(read("saved"))
        self.check(os.open(path(f"step{step}.safetensors"), os.O_RDONLY), step, self.OFFSETS)


CURL = ("curl", "-qsS", "--noproxy", "*", "-C", "-", "-o")
WGET = ("wget", "--no-config", "--no-proxy", "--no-hsts", "-nv", "--tries=1", "-c", "-O")

TWO_HOSTS = {
    "download-curl": Download(*CURL),
    "download-wget": Download(*WGET),
    "download-reconnected": Download(*CURL, reconnects=True),
    "jsonl": Rows(100),
    "jsonl-synced": Rows(1000, syncs=True),
    "log-shared": SharedLog(),
    "log-inherited": SharedLog(forks=True),
    "log-followed": FollowedLog(),
    "rename": Publication(),
    "lazy-reader": LazyReader(),
    "sqlite": Database(100),
    "sqlite-blobs": Database(100 * KIB),
    "checkpoint-directories": Training("checkpoint-{step}/model.safetensors", "checkpoint-{step}/optimizer.pt"),
    "checkpoint-renamed-directories": Training("step_{step}/shard_{rank}.pt", ranks=2, temporary="{}.tmp"),
    "checkpoint-latest": Training("global_step{step}/rank{rank}.pt", ranks=2, pointer="latest"),
    "checkpoint-files": Training("epoch=0-step={step}.ckpt"),
    "checkpoint-ranks": Training("ckpt_{step}_{rank}.pt", ranks=2),
    "checkpoint-replaced": Training("last.ckpt", temporary="{}.part"),
    "checkpoint-overwritten": Training("model.pt"),
    "checkpoint-touched": Training("checkpoint-{step}/model.pt", rotates=False, touches=True),
    "checkpoint-two-seeds": Training("seed1-step{step}.pt", neighbour="seed2-step{step}.pt"),
    "checkpoint-two-names": Training("base-step{step}.pt", neighbour="large-step{step}.pt"),
    "checkpoint-two-runs": Training("run1/model_{step}.pt", neighbour="run2/model_{step}.pt", rotates=False),
    "checkpoint-export-inside": Export("checkpoint-{step}/model.pt", "checkpoint-200/export.safetensors"),
    "checkpoint-export-beside": Export("step{step}.pt", "predictions-step200.npy"),
}

# Each row names the constants of Fate.java with which it runs.
ONE_HOST = {
    "download-wget": (TWO_HOSTS["download-wget"], "ALIVE KILLED RETRIED"),
    "jsonl": (TWO_HOSTS["jsonl"], "ALIVE KILLED RETRIED"),
    "log-shared": (TWO_HOSTS["log-shared"], "KILLED"),
    "rename": (TWO_HOSTS["rename"], "ALIVE KILLED"),
    "sqlite": (TWO_HOSTS["sqlite"], "ALIVE KILLED"),
    "checkpoint-latest": (TWO_HOSTS["checkpoint-latest"], "ALIVE KILLED"),
    "blocks": (Blocks(), "ALIVE KILLED RETRIED"),
    "log-busy": (BusyLog("ab"), "ALIVE KILLED"),
    "script-appending": (Script("ab"), "KILLED CHILD_KILLED"),
    "script-overwriting": (Script("wb"), "KILLED CHILD_KILLED"),
    "script-detached": (DetachedScript("ab"), "CHILD_KILLED"),
}


def traits(workflow):
    names = [name for name in ("resumes", "needs_bucket", "holds_lock") if getattr(workflow, name)]
    return names if type(workflow).survivor is Workflow.survivor else [*names, "has_survivor"]


if len(sys.argv) > 2:
    getattr(ONE_HOST[sys.argv[1]][0] if IS_ON_ONE_HOST else TWO_HOSTS[sys.argv[1]], sys.argv[2])()
elif sys.argv[1] == "one-host":
    for row, (workflow, fates) in ONE_HOST.items():
        print(row, fates, *traits(workflow))
else:
    for row, workflow in TWO_HOSTS.items():
        print(row, *traits(workflow))
