"""The object store's rules for accounts that are mounted as folders: current reads, and no unnoticed overwrite.

The buckets of restic's repositories get the current reads too.
"""

from __future__ import annotations

import json
import stat
import time
from collections.abc import Callable
from typing import Any
from urllib.parse import quote

from swift.common.swob import (
    HTTPForbidden,
    HTTPNotFound,
    HTTPServiceUnavailable,
    Request,
    Response,
    wsgi_to_str,
    wsgify,
)
from swift.common.utils import Timestamp, close_if_possible, drain_and_close
from swift.common.wsgi import make_pre_authed_request

from playbooks.host.folder_protocol import BUCKET, DIRECTORY_TYPE, VERSION_KEY, WRITER_HEADER, WRITER_KEY
from playbooks.host.object_store.accounts import ACCOUNT_PREFIX, read_accounts
from playbooks.host.object_store.history import NEWEST, RESTORING, History, find_refusal, split_request_path
from playbooks.host.object_store.replicas import Answer, find_newest, list_existing, list_merged

VERSION, WRITER = (f"X-Object-Meta-{key}" for key in (VERSION_KEY, WRITER_KEY))


class Folders:
    """The filter in front of `History`."""

    def __init__(self, history: History) -> None:
        self.app, self._proxy = history, history.app

    @wsgify  # type: ignore[untyped-decorator]  # Swift has no type annotations
    def __call__(self, request: Request) -> Any:
        account, container, name = split_request_path(request)
        accounts, owner = read_accounts(), account.removeprefix(ACCOUNT_PREFIX)
        if owner not in accounts["folders"] or container != accounts["buckets"].get(owner, BUCKET):
            return self.app
        if find_refusal(request):
            return self.app
        if not name:
            return self._list(request, account, container) if request.method == "GET" else self.app
        if request.method in {"GET", "HEAD"}:
            return self._read(request, find_newest(self._proxy, account, container, name))
        if request.method == "PUT" and container == BUCKET:
            newest = request.environ[NEWEST] = find_newest(self._proxy, account, container, name)
            if not _check_write(request, newest, name) and not newest.exists:
                self._create_parent(request, account, name)
        return self.app

    def _list(self, request: Request, account: str, container: str) -> Response:
        response = request.get_response(self.app)
        if response.is_success:
            drain_and_close(response)
            query = {key: wsgi_to_str(value) for key, value in request.params.items()}
            # A mount looks up each entry itself, but restic fails on a listed lock or index that it cannot read.
            list_rows = list_merged if container == BUCKET else list_existing
            response.body = json.dumps(list_rows(self._proxy, account, container, query)).encode()
        return response

    def _read(self, request: Request, newest: Answer) -> Response:
        if not newest.exists:
            return HTTPNotFound(request=request)
        if request.method == "HEAD" and not (request.if_match or request.if_none_match):
            response = Response(request=request, headers=newest.headers, conditional_response=True)
            response.content_length = int(newest.headers["Content-Length"])
        elif _is_older(response := request.get_response(self.app), newest):
            request.headers["X-Newest"] = "true"
            if _is_older(response := request.get_response(self.app), newest):
                raise HTTPServiceUnavailable(body=b"The replica with the newest version did not answer.")
        response.headers[VERSION] = response.headers.get("X-Backend-Timestamp")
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


def _check_write(request: Request, newest: Answer, name: str) -> bool:
    """Record which host writes a file, and return whether a mount sent the request.

    Raises Swift's 403 response if the write would undo a change that another host made since the file was opened.
    s3fs sends back the metadata that it read when it opened the file, and that includes the version.
    """
    opened, writer = request.headers.pop(VERSION, None), request.headers.get(WRITER_HEADER)
    request.headers[WRITER] = writer
    is_upload = request.environ.get("swift.source") != "SSC" and not name.endswith("/")  # a rename is a copy
    if writer and is_upload and newest.exists:
        is_known = opened == newest.timestamp.internal or newest.headers.get(WRITER) == writer
        if not is_known and request.headers.get("Etag") != newest.headers["Etag"].strip('"'):
            raise HTTPForbidden(body=b"Another host has changed the file since it was opened.")
    return bool(writer)


def _is_older(response: Response, newest: Answer) -> bool:
    """Return whether a response shows an earlier state than `newest`, and close it if so."""
    timestamp = response.headers.get("X-Backend-Timestamp") or (0 if response.status_int == 404 else None)
    if is_older := timestamp is not None and Timestamp(timestamp) < newest.timestamp:
        close_if_possible(response.app_iter)
    return bool(is_older)


def filter_factory(_global_conf: dict[str, str], **_local_conf: str) -> Callable[[History], Folders]:
    """Return the filter; paste.deploy calls this."""
    return Folders
