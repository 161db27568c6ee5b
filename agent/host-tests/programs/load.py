"""Writes patterns of keys through etcd's JSON gateway, for the host tests."""

import argparse
import base64
import http.client
import json
import random
import ssl
import time
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

MAX_BATCH_BYTES = 1_000_000


def encode(data: bytes) -> str:
    return base64.b64encode(data).decode()


class Etcd:
    def __init__(self, url: str, certificates: Path) -> None:
        context = ssl.create_default_context(cafile=certificates / "ca.pem")
        context.load_cert_chain(certificates / "client.pem", certificates / "client-key.pem")
        self.connection = http.client.HTTPSConnection(urlsplit(url).netloc, timeout=60, context=context)

    def call(self, method: str, **request: Any) -> int:
        """Returns the revision after the request."""
        self.connection.request("POST", f"/v3/kv/{method}", json.dumps(request))
        response = self.connection.getresponse()
        body = response.read()
        if response.status != 200:
            raise SystemExit(f"{method} has failed: {body!r}")
        return int(json.loads(body)["header"]["revision"])

    def put_all(self, pairs: list[tuple[bytes, bytes]]) -> int:
        return self.call("txn", success=[{"request_put": {"key": encode(key), "value": encode(value)}} for key, value in pairs])

    def compact(self) -> None:
        self.call("compaction", revision=self.put_all([(b"/compacted", b"")]), physical=True)


def fill(etcd: Etcd, prefix: str, count: int, size: int) -> None:
    """Creates keys with random values. Every hundredth name is not text."""
    generator = random.Random(prefix)
    batch = max(1, min(128, MAX_BATCH_BYTES // size))
    for start in range(0, count, batch):
        names = [b"%s%d%s" % (prefix.encode(), n, b"" if n % 100 else b"\0\xff\n") for n in range(start, min(count, start + batch))]
        etcd.put_all([(name, generator.randbytes(size)) for name in names])


def busy(etcd: Etcd, rounds: int) -> None:
    """Rewrites one key, and creates and deletes others, for about a minute at 400 rounds."""
    for number in range(rounds):
        job = f"/jobs/{number}".encode()
        etcd.put_all([(b"/election/leader", b"n1")])
        etcd.put_all([(job, b"x")])
        etcd.call("deleterange", key=encode(job))
        time.sleep(0.15)


def steady(etcd: Etcd, seconds: int, mib_per_minute: int, keys: int) -> None:
    """Writes values of 16 KiB to so many keys in turn, and compacts as Kubernetes does."""
    interval = 60 / (64 * mib_per_minute)
    start = time.monotonic()
    noted = etcd.put_all([(b"/steady/0", b"")])
    etcd.call("compaction", revision=noted)
    noted += 1
    for number in range(1, int(seconds / interval)):
        time.sleep(max(0, start + number * interval - time.monotonic()))
        revision = etcd.put_all([(b"/steady/%d" % (number % keys), bytes(16 << 10))])
        if number % int(300 / interval) == 0:
            etcd.call("compaction", revision=noted)
            noted = revision


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("url")
    parser.add_argument("certificates", type=Path)
    parser.add_argument("pattern", choices=["fill", "busy", "steady", "compact"])
    parser.add_argument("arguments", nargs="*")
    options = parser.parse_args()
    etcd = Etcd(options.url, options.certificates)
    if options.pattern == "fill":
        fill(etcd, options.arguments[0], int(options.arguments[1]), int(options.arguments[2]))
    elif options.pattern == "busy":
        busy(etcd, int(options.arguments[0]))
    elif options.pattern == "steady":
        steady(etcd, *map(int, options.arguments))
    else:
        etcd.compact()


if __name__ == "__main__":
    main()
