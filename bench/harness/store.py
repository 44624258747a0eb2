"""Starts and controls the object store, far-s3.go."""

import contextlib
import fcntl
import http.client
import json
import re
import ssl
import time
import urllib.parse
from collections.abc import Iterator

from harness.host import OUTPUT, BenchError, Host, install, is_listening, require, tool

CERTIFICATE = OUTPUT / "tools/ca.pem"
SETTLE_SECONDS_MAX = 10


def start_store(host: Host, https: bool) -> str:
    """Returns the URL. All runs of a checkout use the same certificate, so that a peer has to trust it only once."""
    program, port, key = tool("far-s3.go"), host.ports(), CERTIFICATE.with_name("server.pem")
    key.touch(0o600)
    with key.open("r+") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        if https and not file.read():
            install("openssl:openssl")
            request = "req -x509 -newkey rsa:2048 -nodes -days 3650 -subj /CN=far-s3 -keyout -".split()
            extensions = "-addext", "subjectAltName=IP:127.0.0.1"
            file.write(host.run("openssl", *request, *extensions, "-out", CERTIFICATE).output + CERTIFICATE.read_text())
    process = host.start("store", program, "-listen", f"127.0.0.1:{port}", "-tls", key if https else "")
    process.wait_until(lambda: is_listening(port))
    return f"{'https' if https else 'http'}://127.0.0.1:{port}"


class Store:
    """One connection to the store. Not thread-safe."""

    def __init__(self, url: str) -> None:
        self.url = url if "://" in url else f"http://{url}"
        self.scheme, address = self.url.rstrip("/").split("://")
        self.connection = http.client.HTTPConnection(address, timeout=300)
        if self.scheme == "https":
            context = ssl.create_default_context(cafile=CERTIFICATE)
            self.connection = http.client.HTTPSConnection(address, timeout=300, context=context)

    def request(self, method: str, path: str, body: bytes | None = None, /, **query: object) -> bytes:
        try:
            self.connection.request(method, f"/{path}?{urllib.parse.urlencode(query)}", body)
            response = self.connection.getresponse()
            content = response.read()
        except (OSError, http.client.HTTPException) as error:
            raise BenchError(f"no store responds at {self.url}: {error}") from error
        require(response.status in (200, 204), f"the store at {self.url} returned status {response.status} for /{path}")
        return content

    def control(self, action: str = "stats", /, **query: object) -> dict[str, float]:
        """Returns the settings, and the counters since the previous call."""
        return dict(json.loads(self.request("GET", f"_{action}", **query)))

    @contextlib.contextmanager
    def settings(self, **changes: object) -> Iterator[None]:
        old = self.control()
        self.control("set", **changes)
        try:
            yield
        finally:
            self.connection.close()  # a signal may have interrupted a request
            self.control("set", latency=f"{old['latency_seconds']:f}s", mbps=old["mbps"], link=old.get("link", 0))

    def undelayed(self) -> contextlib.AbstractContextManager[None]:
        """Removes the latency and the bandwidth limits while a dataset is prepared."""
        return self.settings(latency="0s", mbps=0, link=0)

    def settle(self) -> dict[str, float]:
        """Returns the counters once transfers have ceased, so that they include read-ahead that nobody waited for."""
        total = latest = self.control()
        deadline = time.monotonic() + SETTLE_SECONDS_MAX
        while (latest["gets"] or latest["puts"] or latest.get("in_flight")) and time.monotonic() < deadline:
            time.sleep(0.1)
            latest = self.control()
            total |= {key: total[key] + latest[key] for key in ("gets", "puts", "lists", "sent", "taken")}
        return total

    def objects(self, bucket: str, after: str = "", limit: int = 1 << 60) -> dict[str, int]:
        """Returns the sizes of the objects by key."""
        found: dict[str, int] = {}
        while len(found) < limit:
            query = {"list-type": 2, "start-after": after, "max-keys": min(1000, limit - len(found))}
            page = re.findall(r"<Key>([^<]*)</Key><Size>(\d+)", self.request("GET", bucket, **query).decode())
            if not page:
                break
            found |= {key: int(size) for key, size in page}
            after = page[-1][0]
        return found
