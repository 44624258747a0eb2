"""The options that all suites have, and the types of their own options."""

import argparse
import re
from collections.abc import Callable
from pathlib import Path


def directory(text: str) -> Path:
    if not text or not Path(text).is_dir():
        raise argparse.ArgumentTypeError(f"'{text}' is not a directory")
    return Path(text).resolve()


def assignment(text: str) -> tuple[str, str]:
    name, value = text.split("=", 1)
    return name, value


def peer(text: str) -> tuple[str, Path, str]:
    name, path, *evict = text.split("=", 2) if "=" in text else ("peer", text)
    return name, directory(path), "".join(evict)


def size(text: str) -> int:
    if not (match := re.fullmatch(r"([\d.]+) *([KMGT]?)(I?B)?", text.upper())):
        raise argparse.ArgumentTypeError(f"expected a size such as 256M, not '{text}'")
    return int(float(match[1]) * 1024 ** " KMGT".index(match[2] or " "))


def at_least(minimum: int) -> Callable[[str], int]:
    def integer(text: str) -> int:
        if int(text) < minimum:
            raise argparse.ArgumentTypeError(f"must be at least {minimum}")
        return int(text)

    return integer


class Parser(argparse.ArgumentParser):
    def count(self, flag: str, default: int | None, description: str, minimum: int = 1) -> None:
        description += "" if default is None else " (%(default)s)"
        self.add_argument(flag, type=at_least(minimum), default=default, metavar="N", help=description)

    def flag(self, flag: str, description: str) -> None:
        self.add_argument(flag, action="store_true", help=description)

    def parts(self, *names: str) -> None:
        def parse(text: str) -> list[str]:
            if not set(text.split(",")) <= set(names):
                raise argparse.ArgumentTypeError(f"choose from {', '.join(names)}")
            return text.split(",")

        self.add_argument("--only", type=parse, default=names, metavar="PARTS", help=f"some of {','.join(names)}")

    def peers(self, second: bool = False) -> None:
        """Adds the options of a suite that works on any file system."""
        peer_help = "another mounted file system; the command evicts a directory ({}) from its caches"
        self.add_argument("--peer", type=peer, action="append", metavar="NAME=DIR[=COMMAND]", help=peer_help)
        warm_help = "loads a directory ({}) into a peer's disk cache"
        self.add_argument("--warm", type=assignment, action="append", metavar="NAME=COMMAND", help=warm_help)
        self.flag("--peers-only", "do not start and measure this checkout")
        if second:
            second_help = "a peer's directory in another mount with a cache of its own"
            self.add_argument("--second", type=assignment, action="append", metavar="NAME=DIR", help=second_help)

    def shared(self) -> None:
        add = self.add_argument
        self.set_defaults(peer=[], warm=[], second=[], peers_only=False)
        add("--baseline", type=directory, metavar="DIR", help="also measure this built checkout or unpacked package")
        self.count("--rounds", 3, "measurements of each row")
        self.count("--warmup-rounds", 0, "unrecorded rounds that come first, if the suite has fewer", 0)
        self.flag("--smoke", "one round at tiny sizes, to check that the suite works")
        self.flag("--http", "use HTTP instead of HTTPS to the store")
        self.count("--latency-millis", None, "the store's time to the first byte (30)", 0)
        self.count("--mbps", None, "MB/s of one connection to the store; 0: no limit (100)", 0)
        add("--s3", metavar="URL", help="use the running store of 'bench/run store'")
        self.flag("--no-auth", "start the metaservers without authentication and TLS")
        self.count("--metaservers", 1, "metaservers in each cluster")
        add("-o", default="", metavar="OPTIONS", help="additional options for all mounts")
        add("--drop", choices=["all", "files"], default="all", help="drop all kernel caches, or the dataset's pages")
        add("--data", type=Path, default="/var/tmp", metavar="DIR", help="holds the working directory (%(default)s)")
        self.flag("--keep", "keep the working directory with its logs")
        self.count("--port", None, "use the free loopback ports from this one on")
        add("--timeout", type=float, default=3600, metavar="SECONDS", help="fail if a command takes longer (3600)")
        add("--out", type=Path, metavar="PREFIX", help="of the .json, .md and .svg files (target/bench/SUITE)")
        self.flag("--append", "keep the rows in PREFIX.json that this run does not measure")
        self.flag("--json", "print JSON instead of tables")
