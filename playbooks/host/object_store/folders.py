"""Gives every account current reads, and refuses a change to a folder that would undo another host's unnoticed."""

from __future__ import annotations

import stat
import time
from collections.abc import Callable, Mapping
from functools import partial
from hashlib import md5
from typing import Any
from urllib.parse import quote

from swift.common.swob import HTTPForbidden, HTTPServiceUnavailable, Request, Response, wsgify
from swift.common.utils import close_if_possible, drain_and_close
from swift.common.wsgi import make_pre_authed_request

from playbooks.host.folder_protocol import (
    APPEND_HEADER,
    BUCKET,
    DIRECTORY_TYPE,
    OPENED_HEADER,
    VERSION_KEY,
    WRITER_HEADER,
    WRITER_KEY,
)
from playbooks.host.object_store.accounts import ACCOUNT_PREFIX, read_accounts
from playbooks.host.object_store.history import (
    CONDITION,
    MULTIPART_SIZE,
    NEWEST,
    RESTORING,
    History,
    find_refusal,
    split_request_path,
)
from playbooks.host.object_store.reads import read_listing, read_object
from playbooks.host.object_store.replicas import Answer, find_newest

VERSION, WRITER = (f"X-Object-Meta-{key}" for key in (VERSION_KEY, WRITER_KEY))
COPY_SOURCE = "govcloud/copy-source"
"""The key in Swift's cache of a request under which a copy finds the name and the version that it has read."""
MAX_RENAMES = 1000


class Folders:
    """The filter in front of `History`."""

    def __init__(self, history: History) -> None:
        self.app, self._proxy = history, history.app
        self._renames: dict[tuple[str, str, str], str] = {}
        """The version that a mount has copied and will now delete, by account, name and host."""

    @wsgify  # type: ignore[untyped-decorator]  # Swift has no type annotations
    def __call__(self, request: Request) -> Any:
        account, container, name = split_request_path(request)
        if not account or find_refusal(request):
            return self.app
        if not name:
            return read_listing(self._proxy, request) if request.method == "GET" else self.app
        is_folder = container == BUCKET and account.removeprefix(ACCOUNT_PREFIX) in read_accounts()["folders"]
        if request.method in {"GET", "HEAD"}:
            response = read_object(self._proxy, request)
            return _add_version(request, response, name) if is_folder and response.is_success else response
        if is_folder and request.method == "PUT":
            return self._write(request, account, name)
        if is_folder and (copied := self._renames.pop((account, name, request.headers.get(WRITER_HEADER)), None)):
            request.environ[CONDITION] = partial(_require_version, copied, None)
        return self.app

    def _write(self, request: Request, account: str, name: str) -> Response:
        """Record which host writes a file, and on which version the write depends.

        s3fs sends back the metadata that it read when it opened the file, and that includes the version. It changes
        dates and modes by copying a file onto itself, and renames one by copying and deleting it.
        """
        newest = request.environ[NEWEST] = find_newest(self._proxy, account, BUCKET, name)
        opened, writer = request.headers.pop(VERSION, None), request.headers.get(WRITER_HEADER)
        if opened and request.headers.get(OPENED_HEADER, opened) != opened:
            opened = "mixed"  # the file changed while it was open, so the upload matches no version
        source, copied = request.environ.get("swift.infocache", {}).pop(COPY_SOURCE, (None, None))
        request.headers[WRITER] = writer
        if not writer:
            if not newest.exists:
                self._create_parent(request, account, name)
        elif name.endswith("/"):
            pass  # a directory has no content to lose
        elif source == name:
            request.headers.update({VERSION: copied, WRITER: newest.headers.get(WRITER)})
            request.environ[CONDITION] = partial(_require_version, copied, None)
        elif not source:
            request.environ[CONDITION] = partial(_require_version, opened, writer)
            is_append = APPEND_HEADER in request.headers and request.content_length  # an empty upload is a truncation
            if is_append and newest.exists and MULTIPART_SIZE not in newest.headers:
                request.environ["wsgi.input"] = AppendCheck(request.environ["wsgi.input"], newest)
        response = request.get_response(self.app)
        if writer and source not in {None, name} and response.is_success:
            self._renames[account, source, writer] = copied
            if len(self._renames) > MAX_RENAMES:
                del self._renames[next(iter(self._renames))]
        return response

    def _create_parent(self, request: Request, account: str, name: str) -> None:
        """Create the directories above a new object, without which a mount would not show it."""
        parent = name.removesuffix("/").rpartition("/")[0]
        if parent and not find_newest(self._proxy, account, BUCKET, f"{parent}/").exists:
            headers = {"Content-Type": DIRECTORY_TYPE, "Content-Length": "0", "If-None-Match": "*"}
            headers |= {"X-Object-Meta-Mode": str(stat.S_IFDIR | 0o750), "X-Object-Meta-Mtime": f"{time.time():.0f}"}
            creation = make_pre_authed_request(request.environ, "PUT", quote(f"/v1/{account}/{BUCKET}/{parent}/"))
            creation.headers.update(headers)
            creation.environ[RESTORING] = True
            drain_and_close(response := creation.get_response(self))
            if response.status_int >= 500:
                raise HTTPServiceUnavailable(body=b"The directory cannot be created.")


class AppendCheck:
    """An upload's content, which must begin with the stored file.

    s3fs replaces a part of its local copy with zeros if the file is opened again while it is being uploaded.
    """

    def __init__(self, content: Any, stored: Answer) -> None:
        self._content, self._digest = content, md5(usedforsecurity=False)
        self._left, self._etag = int(stored.headers["Content-Length"]), stored.headers["Etag"].strip('"')

    def read(self, size: int) -> bytes:
        """Return the next bytes. Raises Swift's 403 response instead of ending an upload that would lose content."""
        chunk: bytes = self._content.read(size)
        self._digest.update(known := chunk[: self._left])
        self._left -= len(known)
        if not chunk and self._digest.hexdigest() != self._etag:
            raise HTTPForbidden(body=b"The append does not begin with the file's content.")
        return chunk


def _get_version(headers: Mapping[str, str]) -> str:
    """Return the timestamp of the last change of a file's content."""
    return headers.get(VERSION) or headers["X-Backend-Timestamp"]


def _add_version(request: Request, response: Response, name: str) -> Response:
    """Raises Swift's 403 response for a mount's read of a file that another host has replaced since it was opened."""
    response.headers[VERSION] = version = _get_version(response.headers)
    is_own = response.headers.get(WRITER) == request.headers.get(WRITER_HEADER, "")
    if request.environ.get("swift.source") == "SSC":
        request.environ["swift.infocache"][COPY_SOURCE] = name, version
    elif request.method == "GET" and not is_own and request.headers.get(OPENED_HEADER, version) != version:
        close_if_possible(response.app_iter)
        raise HTTPForbidden(body=b"Another host has changed the file since it was opened.")
    return response


def _require_version(version: str | None, writer: str | None, newest: Answer) -> None:
    """Raise Swift's 403 response if a file was changed or deleted since `version`, unless `writer` wrote it last."""
    is_own = writer and newest.headers.get(WRITER) == writer
    if not is_own and (_get_version(newest.headers) if newest.exists else None) != version:
        raise HTTPForbidden(body=b"Another host has changed the file since it was opened.")


def filter_factory(_global_conf: dict[str, str], **_local_conf: str) -> Callable[[History], Folders]:
    """Return the filter; paste.deploy calls this."""
    return Folders
