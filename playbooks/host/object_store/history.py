"""Keeps every overwritten or deleted object of an application, in an account for which no key exists.

The copy is made before the change, in the format of Swift's versioned writes. This applies to all buckets of an
account, so that the application cannot turn it off, and to the parts of multipart objects too.

Swift keeps the version with the latest timestamp, so every change is stamped later than the version that it replaces.
"""

from __future__ import annotations

import secrets
import time
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any, cast
from urllib.parse import quote

import eventlet
from swift.common import constraints
from swift.common.middleware.versioned_writes.legacy import DELETE_MARKER_CONTENT_TYPE
from swift.common.swob import (
    HTTPAccepted,
    HTTPBadRequest,
    HTTPException,
    HTTPForbidden,
    HTTPPreconditionFailed,
    HTTPRequestEntityTooLarge,
    HTTPServiceUnavailable,
    Request,
    Response,
    normalize_etag,
    wsgi_to_str,
    wsgify,
)
from swift.common.utils import FileLikeIter, Timestamp, closing_if_possible, drain_and_close
from swift.common.wsgi import make_pre_authed_request
from swift.proxy.controllers.base import clear_info_cache, get_container_info

from playbooks.host.folder_protocol import PLACEHOLDER_KEY
from playbooks.host.object_store.accounts import ACCOUNT_PREFIX, read_accounts
from playbooks.host.object_store.replicas import PROMISE_HEADER, RELEASE_HEADER, Answer, find_newest, list_merged
from playbooks.host.object_store.rings import RINGS

VERSIONS = "versions"
SINCE_HEADER, EXPIRED_HEADER = "X-Container-Meta-Since", "X-Container-Meta-Expired"
"""The Unix times at which history was last turned on, and up to which it has expired."""
NEVER = "9999999999"
"""The value of SINCE_HEADER while history is turned off."""
NAME_LIMIT = 1024
"""S3's limit for an object's name. Swift's own is set higher, because the name of a version is longer."""
RESTORING = "govcloud.restoring"
"""The key of the WSGI environment that exempts a restore from these limits. Clients cannot set it."""
UNUSED = "govcloud.unused"
"""The key of the WSGI environment that deletes an object without a copy, because no restore can need it."""
NEWEST = "govcloud.newest"
"""The key of the WSGI environment in which an earlier filter leaves the newest state of the request's object."""
CONDITION = "govcloud.condition"
"""The key of the WSGI environment with a function that gets the newest state, and raises to refuse the change."""
PARTS_SUFFIX = "+segments"
"""The container BUCKET+segments has a marker NAME/UPLOAD for each unfinished upload, and parts NAME/UPLOAD/NUMBER."""
MULTIPART_SIZE = "X-Object-Sysmeta-Slo-Size"
DELETION = {"Content-Type": DELETE_MARKER_CONTENT_TYPE, "Content-Length": "0"}
"""The headers of the version that records a deletion."""
DISCARDED = {202, 409}
"""Swift's statuses for an upload and a deletion that it discarded, because a replica has a later timestamp."""
WRITE_ATTEMPTS = 5
PROMISE_SECONDS, PROMISE_PAUSE_MS = 8, 50
"""How long a conditional change waits for its turn, and its longest pause between two attempts."""
PARTS_WAIT_SECONDS = 15
"""How long a change waits for the removal of the replaced parts. The removal then continues in the background."""


def get_history_account(account: str) -> str:
    """Return the Swift account with the history of another one. A storage name cannot contain `+`."""
    return f"{account}+history"


def read_history_limit(account: str) -> int:
    """Return the bytes that the history of a Swift account may have; 0 if it keeps none."""
    return int(read_accounts()["history"].get(account.removeprefix(ACCOUNT_PREFIX), {}).get("bytes", 0))


def get_overflow_mark(account: str) -> Path:
    """Return the file that exists while an account's history is so far over its limit that new files are refused."""
    return RINGS / f"overflow-{account}"


def locate_version(path: str, since: str) -> str:
    """Return the ACCOUNT/CONTAINER/NAME in the history for the version of an object that has a timestamp."""
    account, _, rest = path.partition("/")
    return f"{get_history_account(account)}/{VERSIONS}/{len(rest.encode()):03x}{rest}/{since}"


def build_version_headers(headers: Mapping[str, str], replaced_at: str) -> dict[str, str]:
    """Return the headers of an object's copy in the history. Its retention counts from `replaced_at`."""
    kept = {key: value for key, value in headers.items() if key != "X-Delete-At"}
    if size := kept.get(MULTIPART_SIZE):
        kept["Content-Type"] = f"{kept['Content-Type'].partition(';swift_bytes=')[0]};swift_bytes={size}"
    return kept | {"X-Timestamp": replaced_at}


def get_upload_id(state: Answer) -> str | None:
    """Return the upload whose parts an object consists of. A copy inherits the ID, but has its own content."""
    return state.headers.get("X-Object-Sysmeta-S3Api-Upload-Id") if MULTIPART_SIZE in state.headers else None


def is_placeholder(headers: Mapping[str, str]) -> bool:
    return f"X-Object-Meta-{PLACEHOLDER_KEY}" in headers and headers["Content-Length"] == "0"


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
        if request.method == "UPDATE" and account == ".expiring_objects":
            # Swift queues a deleted object's parts here, but `_remove_parts` does that work. Without the queue, Swift
            # would delete the parts first and ignore refusals, so a full history would leave half an object.
            return HTTPAccepted()
        is_restoring, newest = request.environ.get(RESTORING), request.environ.pop(NEWEST, None)
        if request.method in {"PUT", "POST"} and {"X-Delete-At", "X-Delete-After"} & set(request.headers):
            return HTTPBadRequest(body=b"Objects cannot expire, because they would not enter the history.")
        if not name or request.method not in {"PUT", "DELETE"}:
            return self.app
        if request.method == "PUT" and len(name.encode(errors="surrogateescape")) > NAME_LIMIT and not is_restoring:
            return HTTPBadRequest(body=b"The object's name is too long.")
        if not constraints.check_utf8(wsgi_to_str(request.path_info)):
            return self.app  # which refuses the name
        return find_refusal(request) or self._write(request, newest)

    def _write(self, request: Request, newest: Answer | None) -> Response:
        """Apply a change, and repeat it if Swift discards it, which happens before the body is read."""
        if (request.content_length or 0) > constraints.MAX_FILE_SIZE:
            return HTTPRequestEntityTooLarge()  # Swift would refuse it only after the copy to the history
        account, container, name = split_request_path(request)
        limit = 0 if request.environ.get(UNUSED) else read_history_limit(account)
        if condition := _build_condition(request):
            request.environ[CONDITION] = condition
        needs_lookup = limit or condition or request.method == "DELETE" or MULTIPART_SIZE in request.headers
        request.environ.setdefault("swift.infocache", {})
        for attempt in range(WRITE_ATTEMPTS):
            if attempt or (needs_lookup and not newest):
                newest = find_newest(self.app, account, container, name)
            change = Request(request.environ.copy())
            if newest:
                self._prepare_change(change, newest, limit)
            response = change.get_response(self.app)
            if response.status_int not in DISCARDED:
                upload = newest and get_upload_id(newest)
                if upload and response.is_success and not request.environ.get(RESTORING):
                    with eventlet.Timeout(PARTS_WAIT_SECONDS, exception=False):
                        eventlet.spawn(self._remove_parts, account, container, name, upload).wait()
                return response
            drain_and_close(response)
        return HTTPServiceUnavailable(body=b"Other requests are changing the object.")

    def _remove_parts(self, account: str, bucket: str, name: str, upload: str) -> None:
        """Move the parts of a replaced object to the history. `collect_parts` finds those that a failure leaves."""
        with suppress(HTTPException):
            for row in list_merged(self.app, account, bucket + PARTS_SUFFIX, {"prefix": f"{name}/{upload}/"}):
                if get_upload_id(find_newest(self.app, account, bucket, name)) == upload:
                    return  # the upload was completed twice, or restored
                path = quote(f"/v1/{account}/{bucket}{PARTS_SUFFIX}/{row['name']}")
                drain_and_close(Request.blank(path, {RESTORING: True}, method="DELETE").get_response(self))

    def _prepare_change(self, request: Request, newest: Answer, limit: int) -> None:
        """Copy the current version to the history, and give the request its timestamp."""
        account, container, name = split_request_path(request)
        path = f"{account}/{container}/{name}"
        if condition := request.environ.get(CONDITION):
            condition(newest)
            request.headers.pop("If-None-Match", None)  # a replica that missed a deletion must not refuse the name
        if request.method == "PUT" and _is_upload_marker(container, name):
            # Swift refuses to complete an upload that began in the future of its own clock.
            newest = replace(newest, clock_correction=min(0, newest.clock_correction))
        if is_kept := limit and newest.exists and not is_placeholder(newest.headers):
            if not request.environ.get(RESTORING) and not _is_upload_marker(container, name):
                size = int(newest.headers["Content-Length"]) + int(newest.headers.get(MULTIPART_SIZE, 0))
                self._require_space(request, get_history_account(account), size, limit)
            self._copy_current(request, path, _choose_timestamp(newest))
        elif limit and not request.environ.get(RESTORING) and get_overflow_mark(account).exists():
            raise HTTPForbidden(body=b"The history is full.")
        choose = partial(self._obtain_promise, request, newest) if condition else partial(_choose_timestamp, newest)
        stamp = request.headers["X-Timestamp"] = choose() if request.method == "DELETE" else _choose_timestamp(newest)
        if is_kept and request.method == "DELETE":
            self._add_version(request, locate_version(path, stamp), build_version_headers(DELETION, stamp), [])
        if request.method == "PUT" and (condition or (limit and request.content_length != 0)):
            # Swift calls this after the content, so an upload holds its name only while the replicas commit it.
            request.environ["swift.callback.update_footers"] = lambda footers: footers.update(
                {"X-Timestamp": choose() if condition else max(stamp, choose())}
            )

    def _obtain_promise(self, request: Request, newest: Answer) -> str:
        """Return a timestamp at which a change's condition is true, and before which no other change can succeed."""
        look_up = partial(find_newest, self.app, *split_request_path(request))
        deadline = time.monotonic() + PROMISE_SECONDS
        while time.monotonic() < deadline:
            stamp, is_used = _choose_timestamp(newest), False
            try:
                request.environ[CONDITION](newest := look_up(headers={PROMISE_HEADER: stamp}))
                if is_used := not newest.is_refused and newest.timestamp < Timestamp(stamp):
                    return stamp
            finally:
                if not is_used:
                    look_up(headers={RELEASE_HEADER: stamp})
            eventlet.sleep(secrets.randbelow(PROMISE_PAUSE_MS) / 1000)
        raise HTTPServiceUnavailable(body=b"Other requests are changing the object.")

    def _copy_current(self, request: Request, path: str, replaced_at: str) -> None:
        reading = make_pre_authed_request(request.environ, "GET", quote(f"/v1/{path}"), headers={"X-Newest": "true"})
        source = reading.get_response(self.app)
        with closing_if_possible(source.app_iter):
            if source.is_success:
                version = locate_version(path, source.headers["X-Timestamp"])
                self._add_version(request, version, build_version_headers(source.headers, replaced_at), source.app_iter)
            elif source.status_int != 404:
                raise HTTPServiceUnavailable(body=b"The current version cannot be read.")

    def _add_version(self, request: Request, path: str, headers: Mapping[str, str], body: Iterable[bytes]) -> None:
        upload = make_pre_authed_request(request.environ, "PUT", quote(f"/v1/{path}"), headers=headers)
        upload.environ.update({"wsgi.input": FileLikeIter(body), "swift.content_type_overridden": True})
        drain_and_close(response := upload.get_response(self.app))
        if not response.is_success:  # here 202 means that another request has copied the same version
            raise HTTPServiceUnavailable(body=b"The history cannot be written.")

    def _require_space(self, request: Request, history: str, size: int, limit: int) -> None:
        """Refuse a change if history is full. Expiring versions early would let an intruder remove them by writing."""
        clear_info_cache(request.environ, history, VERSIONS)
        info = get_container_info(request.environ | {"PATH_INFO": f"/v1/{history}/{VERSIONS}"}, self.app)
        if info["bytes"] is None:
            raise HTTPServiceUnavailable(body=b"The history cannot be reached.")
        if info["bytes"] + size > limit:
            raise HTTPForbidden(body=b"The history is full.")


def _build_condition(request: Request) -> Callable[[Answer], None] | None:
    """Return the check of a conditional change. Swift's S3 API itself refuses an upload with any other condition."""
    if request.method == "PUT" and request.headers.get("If-None-Match") == "*":
        return _require_free_name
    if request.method == "DELETE" and request.if_match:
        return partial(_require_etag, request.if_match)
    return cast("Callable[[Answer], None] | None", request.environ.get(CONDITION))


def _require_free_name(newest: Answer) -> None:
    if newest.exists:
        raise HTTPPreconditionFailed(body=b"The object exists.")


def _require_etag(accepted: Any, newest: Answer) -> None:
    etag = newest.headers.get("X-Object-Sysmeta-S3Api-Etag") if get_upload_id(newest) else newest.headers.get("Etag")
    if newest.exists and normalize_etag(etag) not in accepted:
        raise HTTPPreconditionFailed(body=b"The object has other content.")


def _choose_timestamp(newest: Answer) -> str:
    """Return the present time, unless `newest` is later. The random step keeps two servers from choosing the same."""
    successor = Timestamp(max(newest.timestamp, newest.promised).normal, delta=1 + secrets.randbelow(100))
    return str(max(Timestamp(time.time() + newest.clock_correction), successor).internal)


def _is_upload_marker(container: str, name: str) -> bool:
    return container.endswith(PARTS_SUFFIX) and not name.rpartition("/")[2].isdigit()


def filter_factory(_global_conf: dict[str, str], **_local_conf: str) -> Callable[[Any], History]:
    """Return the filter; paste.deploy calls this."""
    return History
