"""fio on a file of a volume, beside the bare device and a FUSE file system in C (fuse2fs or nbdfuse)."""

from argparse import Namespace

from harness.cluster import FILE_SYSTEM, Build, System, detach
from harness.fixture import Fixture
from harness.host import Host, install
from harness.options import Parser
from harness.workloads import fio

SMOKE = "--mib=4"
KINDS = ["file", "block", "nbd"]
DEPTH = 16


def add_options(parser: Parser) -> None:
    parser.add_argument("kinds", nargs="*", metavar="KIND", help="the devices: file, block or nbd (all)")
    parser.count("--mib", 1024, "size of the file")
    parser.count("--seconds", None, "duration of the random reads; by default they read half of the file's size")


def check_options(options: Namespace) -> str | None:
    return None if set(options.kinds) <= set(KINDS) else f"choose devices from {', '.join(KINDS)}"


def new_device(host: Host, kind: str, mib: int) -> str:
    """Returns a path, or an NBD URI."""
    file = host.directory("device") / "image"
    host.run("truncate", "-s", f"{max(1024, 3 * mib)}M", file)
    if kind == "block":
        loop = host.run("losetup", "--direct-io=on", "--find", "--show", file).output.strip()
        host.callback(host.run, "losetup", "-d", loop)
        return loop
    if kind == "nbd":
        path = file.with_name("socket")
        host.start("nbdkit", "nbdkit", "--foreground", "--unix", path, "file", file).wait_until(path.exists)
        return f"nbd+unix:///?socket={path}"
    return str(file)


def targets(bench: Fixture, host: Host, build: Build, kind: str) -> list[tuple[System, str, str]]:
    """Returns the name and the file or URI of each target."""
    bare, ours, theirs = (new_device(host, kind, bench.options.mib) for _ in range(3))
    cluster, point = bench.cluster(build, host=host, empty=True), host.directory("other")
    cluster.curvefs("fs", "create", FILE_SYSTEM, "--volume", ours if kind == "nbd" else f"{kind}://{ours}")
    mount = cluster.mount("" if "cache_size" in bench.options.o else "cache_size=0")
    host.callback(detach, point)
    if kind == "nbd":
        other = ["nbdfuse", f"{point}/file", theirs]
    else:
        host.run("mkfs.ext4", "-q", "-F", theirs)
        other = ["fuse2fs", theirs, str(point), "-f", "-o", "fakeroot,allow_other"]
    host.start(other[0], *other).wait_until(point.is_mount)
    return [(build, "bare", bare), (mount, "curvefs", f"{mount.root}/file"), (build, other[0], f"{point}/file")]


def measure(bench: Fixture, kind: str, system: System, target: str, file: str) -> None:
    mib, seconds = bench.options.mib, bench.options.seconds
    is_uri = file.startswith("nbd+")
    where = ["--ioengine=nbd", f"--uri={file}"] if is_uri else [f"--filename={file}", f"--direct={kind == 'block':d}"]
    depth = f"--iodepth={DEPTH}" if is_uri else f"--numjobs={DEPTH} --group_reporting"
    amount = f"--runtime={seconds} --time_based" if seconds else f"--io_size={mib * 512 // (1 if is_uri else DEPTH)}k"
    for step, unit, job in (
        ("write", "MiB/s", "--rw=write --bs=1M --end_fsync=1"),
        ("read", "MiB/s", "--rw=read --bs=1M"),
        ("random", "ops/s", f"--rw=randread --bs=4k --direct=1 --norandommap {depth} {amount}"),
    ):
        if bench.options.drop == "all":  # otherwise fio drops the pages of its file
            bench.drop_page_cache(bench.host.root)
        with bench.measure(system, f"{kind}, {target}: {step}", unit, reference=f"{kind}, bare: {step}") as run:
            run.update(fio(bench.host, f"--size={mib}M", *where, *job.split()), part=kind, target=target, step=step)


def run(bench: Fixture) -> None:
    install("fio:fio", "e2fsprogs:mkfs.ext4", "fuse2fs:fuse2fs", "nbdkit:nbdkit", "libnbd-bin:nbdfuse")
    for kind in bench.options.kinds or KINDS:
        with bench.host.scope() as host:
            everything = [target for build in bench.builds for target in targets(bench, host, build, kind)]
            for target in bench.turns(everything, warmups=1):
                measure(bench, kind, *target)
