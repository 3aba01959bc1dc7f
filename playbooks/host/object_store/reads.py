"""Answers a read with what a quorum of replicas holds, or else with an error. Swift alone asks the nearest replica."""

from __future__ import annotations

import json
from typing import Any

from swift.common.swob import HTTPNotFound, HTTPServiceUnavailable, Request, Response, wsgi_to_str
from swift.common.utils import Timestamp, clean_content_type, close_if_possible, drain_and_close

from playbooks.host.object_store.history import split_request_path
from playbooks.host.object_store.replicas import Answer, find_newest, list_existing, list_merged


def read_listing(proxy: Any, request: Request) -> Response:
    """Return a page of a bucket's objects, or of an account's buckets. Raises Swift's 503 response."""
    account, container, _ = split_request_path(request)
    nearest = request.copy_get()
    nearest.params = {**request.params, "limit": "1"}  # only its status and headers are used
    response = nearest.get_response(proxy)
    if response.is_success:
        drain_and_close(response)
        query = {key: wsgi_to_str(value) for key, value in request.params.items()}
        rows = (
            list_existing(proxy, account, container, query) if container else list_merged(proxy, account, None, query)
        )
        response.body = json.dumps(rows).encode()
    return response


def read_object(proxy: Any, request: Request) -> Response:
    """Return the answer to a GET or HEAD of an object. Raises Swift's 503 response."""
    newest = find_newest(proxy, *split_request_path(request))
    if not newest.exists:
        return HTTPNotFound(request=request)
    if request.method == "HEAD" and not (request.if_match or request.if_none_match):
        response = Response(request=request, headers=newest.headers, conditional_response=True)
        response.content_length = int(newest.headers["Content-Length"])
        response.headers["Content-Type"] = clean_content_type(newest.headers["Content-Type"])
    elif _is_older(response := request.get_response(proxy), newest):
        request.headers["X-Newest"] = "true"
        if _is_older(response := request.get_response(proxy), newest):
            raise HTTPServiceUnavailable(body=b"The replica with the newest version did not answer.")
    return response


def _is_older(response: Response, newest: Answer) -> bool:
    """Return whether a response shows an earlier state than `newest`, and close it if so."""
    timestamp = response.headers.get("X-Backend-Timestamp") or (0 if response.status_int == 404 else None)
    if is_older := timestamp is not None and Timestamp(timestamp) < newest.timestamp:
        close_if_possible(response.app_iter)
    return bool(is_older)
