"""The builds, metaservers and mounts that are measured."""

import contextlib
import http.client
import json
import os
import re
import shlex
import subprocess
import uuid
from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass, field
from pathlib import Path

from harness.host import HOME, Environment, Finished, Host, Process, install, is_listening
from harness.store import CERTIFICATE
from harness.usage import fuse_processes

LOCAL_COMMANDS = "--version", "clone", "copy", "remove", "snapshot", "stats", "warmup", "writeback"  # need no metaserver
DATA_GROUPS = 3  # the default of a new cluster
FILE_SYSTEM = "bench"
KEYS = "--access-key", "access", "--secret-key", "secret"
UNMOUNT_SECONDS_MAX = 20
LIVENESS = "HEARTBEAT", "KEEP_OPEN", "polls"


@dataclass(eq=False)
class System:
    """A column of the table."""

    name: str

    def processes(self) -> dict[str, list[int]]:
        """Returns the processes whose CPU time and memory are reported, by role."""
        return {}


@dataclass(eq=False)
class Build(System):
    home: Path

    def environment(self, isolated: bool = True) -> Environment:
        """If isolated, the user's clusters, credentials and proxies are left out."""
        private = re.compile(r"AWS_.*|CURVEFS_(META|TOKEN.*|SECRET_KEY)|(https?|all)_proxy", re.IGNORECASE)
        env = {name: value for name, value in os.environ.items() if not (isolated and private.fullmatch(name))}
        if self.home != HOME:
            env.pop("CURVEFS_LIB", None)
        if isolated:
            env["AWS_EC2_METADATA_DISABLED"] = "true"
            env |= {"AWS_CA_BUNDLE": str(CERTIFICATE)} if CERTIFICATE.exists() else {}
        return env

    def java(self, host: Host, module: str) -> list[str]:
        """Compiles the tests of a module, and returns a java command with their class path."""
        path = os.environ.get("CURVEFS_TEST_CLASSPATH") if self.home == HOME else None
        if not path:
            install()
            goals = "test-compile", "dependency:build-classpath", "-Dmdep.outputFile=target/test-classpath"
            host.run("env", "-C", self.home, "libexec/mvn", "-q", "-B", "-pl", module, "-am", *goals)
            target = self.home / module / "target"
            path = f"{target}/test-classes:{target}/classes:{(target / 'test-classpath').read_text()}"
        return ["java", "-Dlogback.statusListenerClass=ch.qos.logback.core.status.NopStatusListener", "-cp", path]


@dataclass(eq=False)
class Directory(System):
    """A directory of any file system. Its shell commands 'evict' and 'warm' take a path in place of {}."""

    host: Host
    root: Path
    commands: dict[str, str] = field(default_factory=dict)
    env: Environment | None = None

    def processes(self) -> dict[str, list[int]]:
        return {"mount": fuse_processes(self.root)}

    def cache(self, action: str, path: Path) -> None:
        if command := self.commands.get(action):
            self.host.run("sh", "-c", command.replace("{}", shlex.quote(str(path))), env=self.env)


class Cluster(System):
    """The metaservers of one build, with one file system."""

    def __init__(self, host: Host, build: Build, mount_options: str, existing: str = "") -> None:
        super().__init__(build.name)
        self.host, self.program, self.mount_options = host, build.home / "bin/curvefs", mount_options
        self.directory, self.bucket = host.directory("cluster"), f"bench-{uuid.uuid4().hex[:12]}"
        self.address, _, name = existing.partition("/")
        self.file_system = name or FILE_SYSTEM
        self.env = build.environment(isolated=not existing)
        self.env |= {"CURVEFS_META": self.address} if existing else {"XDG_CONFIG_HOME": f"{self.directory}/config"}
        self.commands: list[list[object]] = []
        self.metrics_ports: list[int] = []
        self.servers: list[Process] = []
        self.data_groups = DATA_GROUPS
        self.needs_no_auth = False

    def start(self, metaservers: int, auth: bool, data_groups: int = DATA_GROUPS) -> None:
        self.data_groups = data_groups
        addresses = {n + 1: f"127.0.0.1:{self.host.ports(2)}" for n in range(metaservers)}
        self.address = self.env["CURVEFS_META"] = ",".join(addresses.values())
        shared = ["--peers", ",".join(f"{n}={at}" for n, at in addresses.items()), *([] if auth else ["--no-auth"])]
        shared += "--groups", str(data_groups)
        for n, address in addresses.items():
            self.commands.append(["--id", n, "--listen", address, "--data-dir", self.directory / str(n), *shared])
            self.metrics_ports.append(self.host.ports())
            self.commands[-1] += "--metrics", f"127.0.0.1:{self.metrics_ports[-1]}"
        # This host may have tokens of other clusters. Builds that lack the option accept the cluster anyway.
        self.needs_no_auth = not auth and "--no-auth" in self.curvefs("fs", "list", "--help").output
        if self.needs_no_auth:
            self.mount_options = ",".join(filter(None, ["noauth", self.mount_options]))
        self.restart()
        self.servers[0].wait_until(lambda: not auth or any(self.directory.glob("config/curvefs/tokens.d/cluster*")))

    def launch(self, words: Iterable[object]) -> Process:
        return self.host.start("metaserver", self.program, "metaserver", *words, env=self.env)

    def restart(self) -> None:
        """Kills and starts the metaservers. Returns when each group has a leader, which has replayed its log."""
        for server in self.servers:
            server.stop()
        self.servers = [self.launch(words) for words in self.commands]
        leader = re.compile(r"group (\d+): became leader")
        self.servers[0].wait_until(
            lambda: len({group for server in self.servers for group in leader.findall(server.logged())}) > self.data_groups
        )

    def processes(self) -> dict[str, list[int]]:
        return {"metaserver": [server.pid for server in self.servers]}

    def command(self, *words: object) -> list[object]:
        return [self.program, *words, *(["--no-auth"] if self.needs_no_auth and words[0] not in LOCAL_COMMANDS else [])]

    def curvefs(self, *words: object) -> Finished:
        return self.host.run(*self.command(*words), env=self.env)

    def mount(self, options: str = "") -> Mount:
        return Mount(self, options)

    def add_memcached(self, servers: Iterable[Iterable[object]]) -> list[int]:
        """Binds the file system to new memcached servers with these arguments, and returns their ports."""
        install("memcached:memcached")

        def start(arguments: Iterable[object]) -> int:
            port = self.host.ports()
            process = self.host.start("memcached", "memcached", "-u", "root", "-l", "127.0.0.1", "-p", port, *arguments)
            process.wait_until(lambda: is_listening(port))
            return port

        ports = [start(arguments) for arguments in servers]
        self.curvefs("cachecluster", "add", "bench", ",".join(f"127.0.0.1:{port}" for port in ports))
        self.curvefs("cachecluster", "bind", "bench", "--fs", self.file_system)
        return ports


class Mount(Directory):
    """A CurveFS mount with its own disk cache, like that of another host."""

    def __init__(self, cluster: Cluster, options: str, launcher: Iterable[str] = ()) -> None:
        directory, warmup = cluster.host.directory("host"), f"{shlex.quote(str(cluster.program))} warmup"
        commands = {"evict": warmup + " evict {}", "warm": warmup + " add {}"}
        super().__init__(cluster.name, cluster.host, directory / "mount", commands, cluster.env)
        self.cluster, self.cache_dir, self.gc_log = cluster, directory / "cache", directory / "gc.log"
        self.root.mkdir()
        flags = f"{cluster.env.get('CURVEFS_JAVA_FLAGS', '')} -Xlog:gc:file={self.gc_log}::filecount=0"
        options = ",".join(filter(None, [f"cache_dir={self.cache_dir}", cluster.mount_options, options]))
        words = "mount", f"{cluster.address}/{cluster.file_system}", self.root, "--foreground", "-o", options
        self.host.callback(detach, self.root)  # for a mount that was interrupted while it started
        env = cluster.env | {"CURVEFS_JAVA_FLAGS": flags}
        self.process = self.host.start("mount", *launcher, cluster.program, *words, env=env)
        self.process.wait_until(lambda: re.search("(?m)^mounted", self.process.logged()))
        self.host.callback(self.unmount)

    def unmount(self) -> None:
        detach(self.root)
        self.process.stop(UNMOUNT_SECONDS_MAX)

    def processes(self) -> dict[str, list[int]]:
        return {"mount": [int(os.getxattr(self.root, "curvefs.pid"))], **self.cluster.processes()}

    def counters(self) -> dict[str, float]:
        return dict(json.loads(self.cluster.curvefs("stats", "--json", self.root).output))

    def drop_caches(self, only_memory: bool = False) -> None:
        os.getxattr(self.root, f"curvefs.drop_caches.{'memory' if only_memory else 1}")


def metrics_page(port: int) -> str:
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
        connection.request("GET", "/metrics")
        return connection.getresponse().read().decode()


def server_counters(port: int) -> Counter[str]:
    """Returns the requests by operation, the lease polls, the proposed Raft entries, the log writes and the groups led."""
    page = metrics_page(port)
    counters: Counter[str] = Counter()
    for pattern in (
        r'server_requests_seconds_count\S*operation="(\w+)"',
        "server_lease_(polls)_total",
        "raft_(entries)_total",
        "raft_(log_writes)_seconds_count",
        "raft_(leader){",
    ):
        for name, value in re.findall(rf"(?m)^curvefs_{pattern}\S* (\d\S*)$", page):
            counters[name] += int(float(value))
    return counters


def detach(mount_point: Path) -> None:
    subprocess.run(["umount", "--lazy", "--no-canonicalize", mount_point], capture_output=True, check=False)
