"""Keeps every overwritten or deleted object of an application, in an account for which no key exists.

Swift's versioned writes make the copy before the change. They are applied here to all buckets of an account, so that
the application cannot turn them off, and to the parts of multipart objects too.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from swift.common.middleware.versioned_writes.legacy import VersionedWritesContext
from swift.common.swob import (
    HTTPBadRequest,
    HTTPForbidden,
    HTTPPreconditionFailed,
    HTTPServiceUnavailable,
    Request,
    wsgi_to_str,
    wsgify,
)
from swift.proxy.controllers.base import get_container_info

from playbooks.host.folder_protocol import PLACEHOLDER_KEY
from playbooks.host.object_store.accounts import ACCOUNT_PREFIX, read_accounts
from playbooks.host.object_store.replicas import Answer, find_newest

VERSIONS = "versions"
SINCE_HEADER, EXPIRED_HEADER = "X-Container-Meta-Since", "X-Container-Meta-Expired"
"""The Unix times at which history was last turned on, and up to which it has expired."""
NEVER = "9999999999"
"""The value of SINCE_HEADER while history is turned off."""
NAME_LIMIT = 1024
"""S3's limit for an object's name. Swift's own is set higher, because the name of a version is longer."""
RESTORING = "govcloud.restoring"
"""The key of the WSGI environment that exempts a restore from these limits. Clients cannot set it."""
NEWEST = "govcloud.newest"
"""The key of the WSGI environment in which an earlier filter leaves the newest state of the request's object."""


def get_history_account(account: str) -> str:
    """Return the Swift account with the history of another one. A storage name cannot contain `+`."""
    return f"{account}+history"


def parse_version_name(name: str) -> tuple[str, float]:
    """Return the BUCKET/NAME of a version or deletion marker, and the Unix time from which it was current."""
    path, _, since = name[3:].rpartition("/")
    return path, float(since.partition("_")[0])


def split_request_path(request: Request) -> tuple[str, str, str]:
    """Return the account, container and object of a request; "" for those that it does not name."""
    account, container, name, *_ = (*str(wsgi_to_str(request.path_info)).split("/", 4)[2:], "", "", "")
    return account, container, name


def find_refusal(request: Request) -> Any:
    """Return the response that refuses a request, or None if the account's owner sent it and it is within the quota."""
    return request.environ.get("swift.authorize", lambda _: None)(request)


class History:
    """The last filter of the proxies' pipeline. A change whose old version cannot be kept is refused."""

    def __init__(self, proxy: Any) -> None:
        self.app = proxy

    @wsgify  # type: ignore[untyped-decorator]  # Swift has no type annotations
    def __call__(self, request: Request) -> Any:
        account, _, name = split_request_path(request)
        is_restoring, newest = request.environ.get(RESTORING), request.environ.pop(NEWEST, None)
        if not name or request.method not in {"PUT", "DELETE"}:
            return self.app
        if request.method == "PUT" and len(name.encode(errors="surrogateescape")) > NAME_LIMIT and not is_restoring:
            return HTTPBadRequest(body=b"The object's name is too long.")
        limit = read_accounts()["history"].get(account.removeprefix(ACCOUNT_PREFIX), {}).get("bytes")
        if not limit and not newest:
            return self.app
        return find_refusal(request) or self._keep_version(request, newest, limit)

    def _keep_version(self, request: Request, newest: Answer | None, limit: int) -> Any:
        account, container, name = split_request_path(request)
        newest = newest or find_newest(self.app, account, container, name)
        if not newest.exists:
            if newest.timestamp:  # a replica that missed the deletion must not refuse the name
                request.headers.pop("If-None-Match", None)
            return self.app
        if request.method == "PUT" and request.headers.get("If-None-Match") == "*":
            return HTTPPreconditionFailed(request=request)
        is_placeholder = (
            f"X-Object-Meta-{PLACEHOLDER_KEY}" in newest.headers and newest.headers["Content-Length"] == "0"
        )
        if is_placeholder or not limit:
            return self.app
        history = get_history_account(account)
        if not request.environ.get(RESTORING):
            self._require_space(request, history, newest, limit)
        context, path = VersionedWritesContext(self.app, self.app.logger), request.path_info.split("/", 3)[3]
        if request.method == "PUT":
            return context.handle_obj_versions_put(request, VERSIONS, "v1", history, path)
        return context.handle_obj_versions_delete_push(request, VERSIONS, "v1", history, container, path)

    def _require_space(self, request: Request, history: str, current: Answer, limit: int) -> None:
        """Refuse a change if history is full. Expiring versions early would let an intruder remove them by writing."""
        info = get_container_info(request.environ | {"PATH_INFO": f"/v1/{history}/{VERSIONS}"}, self.app)
        if info["bytes"] is None:
            raise HTTPServiceUnavailable(body=b"The history cannot be reached.")
        if info["bytes"] + int(current.headers["Content-Length"]) > limit:
            raise HTTPForbidden(body=b"The history is full.")


def filter_factory(_global_conf: dict[str, str], **_local_conf: str) -> Callable[[Any], History]:
    """Return the filter; paste.deploy calls this."""
    return History
