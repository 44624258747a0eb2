"""A sample of a directory tree, in the packages from which programs install it."""

import io
import itertools
import json
import os
import shutil
import tarfile
import zipfile
from pathlib import Path

from harness.host import Host, require

WHEEL_FILES = {
    "METADATA": "Metadata-Version: 2.1\nName: sample\nVersion: 1\n",
    "WHEEL": "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n",
    "RECORD": "",
}
CONDA_INDEX = {"name": "sample", "version": "1", "build": "0", "build_number": 0, "depends": []}


class Sample:
    """The first regular files of a tree, by path. A tree with too few files is repeated."""

    def __init__(self, host: Host, source: Path, files: int) -> None:
        self.host, self.directory = host, host.directory("sample")
        self.tree = self.directory / "tree"
        found = sorted(Path(parent, name) for parent, _, names in os.walk(source) for name in names)
        found = [path for path in found if path.is_file() and not path.is_symlink() and ".git" not in path.parts]
        require(found, f"{source} has no files")
        self.names: list[str] = []
        for n, path in enumerate(itertools.islice(itertools.cycle(found), files)):
            self.names.append(f"part{n // len(found)}/{path.relative_to(source)}")
            (self.tree / self.names[-1]).parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(path, self.tree / self.names[-1])

    def archive(self) -> Path:
        path = self.directory / "sample.tar"
        if not path.exists():
            self.host.run("tar", "-C", self.tree, "-cf", path, ".")
        return path

    def repository(self) -> Path:
        path = self.directory / "sample.git"
        if not path.exists():
            self.host.run("git", "init", "--bare", path)
            git = "git", "--git-dir", path, "--work-tree", self.tree, "-c", "user.name=bench", "-c", "user.email=bench@localhost"
            self.host.run(*git, "add", "--force", "--all")
            self.host.run(*git, "commit", "-m", "sample")
        return path

    def wheel(self) -> Path:
        path = self.directory / "sample-1-py3-none-any.whl"
        if not path.exists():
            with zipfile.ZipFile(path, "w") as wheel:
                for name in self.names:
                    wheel.write(self.tree / name, name)
                for name, text in WHEEL_FILES.items():
                    wheel.writestr(f"sample-1.dist-info/{name}", text)
        return path

    def conda_package(self) -> Path:
        path = self.directory / "sample-1-0.tar.bz2"
        if not path.exists():
            with tarfile.open(path, "w:bz2", compresslevel=1) as package:
                for name, text in ("index.json", json.dumps(CONDA_INDEX)), ("files", "\n".join(self.names)):
                    member = tarfile.TarInfo(f"info/{name}")
                    member.size = len(text.encode())
                    package.addfile(member, io.BytesIO(text.encode()))
                for name in self.names:
                    package.add(self.tree / name, name)
        return path
