"""Measures, exports or imports one account's objects. It runs on a host of an object store, with that store's Python.

It talks to Swift's proxy in this process and without middleware. It therefore needs no key, reads only this site's
replica, and copies the manifests and parts of multipart objects unchanged.

The stream has a line of JSON for each bucket and object, each object followed by its content, and an empty last line.
"""

from __future__ import annotations

import json
import sys
from collections.abc import Iterator
from importlib import import_module
from typing import IO, Any
from urllib.parse import quote

KEPT_HEADERS = ("content-type", "content-encoding", "content-disposition", "cache-control", "expires", "etag")
KEPT_PREFIXES = (
    *("x-object-meta-", "x-object-sysmeta-", "x-object-manifest", "x-static-large-object"),
    *("x-container-meta-", "x-container-sysmeta-s3api-"),
)
SETTINGS = {"swift_dir": "/run/govcloud-objects/site-proxy", "account_autocreate": "true", "log_level": "CRITICAL"}


class LimitedReader:
    """A file-like reader that returns only the next `size` bytes of a stream: the content of one object."""

    def __init__(self, stream: IO[bytes], size: int) -> None:
        self._stream, self._remaining = stream, size

    def read(self, size: int = -1) -> bytes:
        chunk = self._stream.read(self._remaining if size < 0 else min(size, self._remaining))
        self._remaining -= len(chunk)
        return chunk


class SwiftAccount:
    """A client for one Swift account in the local site's replica of the object store."""

    def __init__(self, name: str) -> None:
        self._proxy = import_module("swift.proxy.server").Application(SETTINGS)
        self._requests = import_module("swift.common.swob").Request
        self._root = f"/v1/AUTH_{name}"

    def send(self, method: str, path: str, query: str = "", headers: Any = None, body: Any = None) -> Any:
        """Send a request to Swift and return the response. Exits on any failure except a 404 for a GET."""
        request = self._requests.blank(f"{self._root}{quote(path)}?{query}", method=method, headers=headers)
        if body:
            request.environ["wsgi.input"] = body
        response = request.get_response(self._proxy)
        if not response.is_success and not (method == "GET" and path and response.status_int == 404):
            sys.exit(f"the object store answered a {method} request with {response.status}")
        return response

    def list_entries(self, path: str) -> Iterator[dict[str, Any]]:
        """Yield the buckets of the account, or the objects of the bucket at `path`."""
        marker = ""
        while (response := self.send("GET", path, f"format=json&marker={quote(marker)}")).is_success:
            if not (page := json.loads(response.body or "[]")):
                return
            yield from page
            marker = page[-1]["name"]

    def list_paths(self) -> Iterator[tuple[str, int | None]]:
        """Yield each bucket, without a size, followed by its objects with their sizes."""
        for bucket in self.list_entries(""):
            yield (path := f"/{bucket['name']}"), None
            yield from ((f"{path}/{entry['name']}", entry["bytes"]) for entry in self.list_entries(path))


def measure_objects(account: SwiftAccount) -> None:
    count = total = 0
    for _, size in account.list_paths():
        count, total = count + (size is not None), total + (size or 0)
    print(json.dumps({"items": count, "bytes": total}))


def export_objects(account: SwiftAccount) -> None:
    output = sys.stdout.buffer
    for path, size in account.list_paths():
        response = account.send("GET", path, "limit=1" if size is None else "")
        if not response.is_success:  # it was deleted after it was listed
            continue
        headers = {name.lower(): value for name, value in response.headers.items()}
        kept = {name: value for name, value in headers.items() if name.startswith(KEPT_PREFIXES)}
        if size is not None:
            kept |= {name: headers[name] for name in (*KEPT_HEADERS, "content-length") if name in headers}
        output.write(json.dumps({"path": path, "headers": kept}).encode() + b"\n")
        if size is not None:
            output.writelines(response.app_iter or [response.body])
    output.write(b"\n")


def import_objects(account: SwiftAccount) -> None:
    """Import the buckets and objects on stdin. Swift rejects an object that does not match its original ETag."""
    stream = sys.stdin.buffer
    while (line := stream.readline()) != b"\n":
        if not line:
            sys.exit("the stream of objects ended early")
        entry = json.loads(line)
        body = LimitedReader(stream, int(entry["headers"].get("content-length", 0)))
        account.send("PUT", entry["path"], headers=entry["headers"], body=body)


if __name__ == "__main__":
    ACTIONS = {"measure": measure_objects, "export": export_objects, "import": import_objects}
    ACTIONS[sys.argv[1]](SwiftAccount(sys.argv[2]))
