"""Mounts with the configuration of a large host, and the CPU times of their threads and locks, from bench/agent."""

import contextlib
import ctypes
import os
import re
import shutil
import socket
import time
import zipfile
from pathlib import Path

from harness import usage
from harness.cluster import Cluster, Mount
from harness.host import HOME, Host, require

CORES = 128
MEMORY_KIB = 1 << 30
# The budget is the default for that memory. It must be given, because only the launcher reads /proc/meminfo.
MOUNT_OPTIONS = f"norestart,cache_size=30T,memory_budget={MEMORY_KIB // 8}K"
CLONE_NEWNS = 0x20000
IDLE_SECONDS = 0.25
IDLE_WAIT_SECONDS_MAX = 120
MANIFEST = "Premain-Class: agent.CpuTimeAgent\nCan-Retransform-Classes: true\n"
# With a class archive, OpenJDK 17 crashes in the agent's hook. Without priority, the workload's threads starve the compilers.
JAVA_FLAGS = f"-XX:ActiveProcessorCount={CORES} -Xshare:off -XX:ThreadPriorityPolicy=1 -XX:CompilerThreadPriority=-20"


def compiler_flags(cluster: Cluster) -> str:
    """Returns the build's flags for this machine's cores. With few, full profiling and C2 would not finish in a short run."""
    script = '. "$0" && choose_compiler "$(nproc)" && echo "${compiler[*]}"'
    functions = cluster.program.parents[1] / "libexec/java-env.sh"
    return cluster.host.run("bash", "-c", script, functions, env=cluster.env).output.strip()


def simulate_memory(host: Host) -> None:
    """Moves this thread to a mount namespace in which the launcher sees the memory of a large host, and no cgroup limit."""
    require(not ctypes.CDLL(None).unshare(CLONE_NEWNS), "cannot create a mount namespace: run as root, with CAP_SYS_ADMIN")
    meminfo = host.directory("proc") / "meminfo"
    meminfo.write_text(re.sub(r"(Mem\w+:) +\d+", rf"\1 {MEMORY_KIB}", Path("/proc/meminfo").read_text()))
    host.run("mount", "--make-rprivate", "/")
    host.run("mount", "--bind", meminfo, "/proc/meminfo")
    host.run("mount", "-t", "tmpfs", "none", "/sys/fs/cgroup")


def build_agent(host: Host) -> Path:
    """Returns a directory with agent.jar, the agent's classes, and those of ASM, which is among the build's libraries."""
    require(shutil.which("javac"), "javac is missing: add a JDK's bin directory to PATH")
    directory = host.directory("agent")
    for library in Path(os.environ.get("CURVEFS_LIB") or HOME / "dist/current").glob("asm-*.jar"):
        with zipfile.ZipFile(library) as jar:
            jar.extractall(directory, [name for name in jar.namelist() if name.startswith("org/")])
    host.run("javac", "-J-XX:TieredStopAtLevel=1", "-cp", directory, "-d", directory, *HOME.glob("bench/agent/*.java"))
    with zipfile.ZipFile(directory / "agent.jar", "w") as jar:
        jar.writestr("META-INF/MANIFEST.MF", MANIFEST)
    return directory


class LargeMount(Mount):
    def __init__(self, cluster: Cluster, agent: Path, disks: list[Path], options: str) -> None:
        self.disks, self.agent_port = disks, cluster.host.ports()
        flags = f"{JAVA_FLAGS} {compiler_flags(cluster)} -Xbootclasspath/a:{agent} -javaagent:{agent}/agent.jar={self.agent_port}"
        launcher = "env", f"CURVEFS_JAVA_FLAGS={flags} {cluster.env.get('CURVEFS_JAVA_FLAGS', '')}"
        super().__init__(cluster, f"{MOUNT_OPTIONS},cache_dir={':'.join(map(str, disks))},{options}", launcher)

    def serial_seconds(self, threads: str = "") -> dict[str, dict[str, float]]:
        """Returns the times since the previous call by 'thread' and 'lock', the longest first. 'threads' matches names."""
        with socket.create_connection(("127.0.0.1", self.agent_port), 60) as agent, agent.makefile() as reply:
            agent.sendall(f"{threads}\n".encode())
            lines = sorted((line.rstrip().split(" ", 2) for line in reply), key=lambda words: -int(words[1]))
        times: dict[str, dict[str, float]] = {"thread": {}, "lock": {}}
        for kind, nanos, name in lines:
            if int(nanos) > 0:
                times[kind][name] = int(nanos) / 1e9
        return times

    def await_idle(self) -> None:
        """Waits until compilers and background work have finished."""
        pid, deadline = self.process.pid, time.monotonic() + IDLE_WAIT_SECONDS_MAX
        while True:
            before = usage.cpu_seconds(pid)
            time.sleep(IDLE_SECONDS)
            if usage.cpu_seconds(pid) - before < IDLE_SECONDS / 10 and not has_active_thread(pid):
                return
            require(time.monotonic() < deadline, f"the mount is still busy after {IDLE_WAIT_SECONDS_MAX} s")


def has_active_thread(pid: int) -> bool:
    """Returns whether a thread runs, or waits for a core or a disk."""
    for stat in Path(f"/proc/{pid}/task").glob("*/stat"):
        with contextlib.suppress(OSError):  # it has exited
            if stat.read_text().rpartition(") ")[2][0] in "RD":
                return True
    return False
