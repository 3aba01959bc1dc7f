"""Authorises requests to etcd's JSON gateway by account and key prefix. Anything not allow-listed is denied."""

from __future__ import annotations

import base64
import json
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any

PUBLIC_PAGES = frozenset({"/version", "/health", "/metrics"})
MESSAGE_BY_PATH = {
    "/v3/cluster/member/list": "empty",
    "/v3/maintenance/status": "empty",
    "/v3/kv/range": "range",
    "/v3/kv/put": "put",
    "/v3/kv/deleterange": "delete",
    "/v3/kv/txn": "txn",
    "/v3/watch": "watch",
    "/v3/lease/grant": "grant",
    "/v3/lease/keepalive": "keepalive",
}
MAX_DEPTH = 8


class Forbidden(Exception):
    """The request is malformed, or the account may not send it."""


@dataclass(frozen=True)
class MessageRule:
    """The allowed fields of one etcd API message type, and the access (`read`, `write` or `lease`) that it requires.

    `fields` is separated by spaces. `nested` maps each field that holds messages to their type.
    """

    access: str = ""
    fields: str = ""
    nested: tuple[tuple[str, str], ...] = ()


_OPERATIONS = (
    ("request_range", "range"),
    ("request_put", "put"),
    ("request_delete_range", "delete"),
    ("request_txn", "txn"),
)
RULES = {
    "empty": MessageRule(),
    "range": MessageRule("read", "key range_end limit revision sort_order sort_target serializable keys_only"),
    "put": MessageRule("write", "key value lease"),
    "delete": MessageRule("write", "key range_end"),
    "txn": MessageRule(nested=(("compare", "compare"), ("success", "operation"), ("failure", "operation"))),
    "compare": MessageRule("read", "key range_end target result version create_revision mod_revision value lease"),
    "operation": MessageRule(nested=_OPERATIONS),
    "watch": MessageRule(nested=(("create_request", "watched"),)),
    "watched": MessageRule("read", "key range_end start_revision filters progress_notify"),
    "grant": MessageRule("lease", "TTL"),
    "keepalive": MessageRule("lease", "ID"),
}
FIELD_ALIASES = {
    "requestRange": "request_range",
    "requestPut": "request_put",
    "requestDeleteRange": "request_delete_range",
    "requestTxn": "request_txn",
}


@dataclass(frozen=True)
class Account:
    """A host's etcd permissions: the key prefixes that it may read and write. Write access includes read access."""

    read: tuple[bytes, ...] = ()
    write: tuple[bytes, ...] = ()

    @classmethod
    def from_settings(cls, settings: Mapping[str, Iterable[str]]) -> Account:
        write = tuple(prefix.encode() for prefix in settings["write"])
        return cls((*write, *(prefix.encode() for prefix in settings["read"])), write)


def authorize_request(account: Account, method: str, path: str, body: bytes) -> bytes:
    """Check an etcd request against the account's permissions, and return the body to forward. Raises Forbidden.

    The body is re-serialised from the checked message, so that etcd cannot parse ambiguous JSON differently.
    """
    if method == "GET" and path in PUBLIC_PAGES:
        return b""
    if method != "POST" or path not in MESSAGE_BY_PATH:
        raise Forbidden(f"{method} {path} is for administrators only")
    try:
        message = json.loads(body or b"{}")
    except (ValueError, RecursionError) as error:
        raise Forbidden("the request is not JSON") from error
    return json.dumps(_authorize_message(account, MESSAGE_BY_PATH[path], message, 0)).encode()


def _authorize_message(account: Account, kind: str, message: Any, depth: int) -> dict[str, Any]:
    if not isinstance(message, dict) or depth > MAX_DEPTH:
        raise Forbidden(f"the {kind} message is malformed")
    rule, nested = RULES[kind], dict(RULES[kind].nested)
    fields = {FIELD_ALIASES.get(name) or str(name): value for name, value in message.items()}
    if unknown := fields.keys() - nested.keys() - set(rule.fields.split()):
        raise Forbidden(f"the field {min(unknown)!r} is not permitted in a {kind} message")
    if rule.access == "lease" and not account.write:
        raise Forbidden("an account that writes no keys may not use leases")
    if rule.access in {"read", "write"}:
        key, end = _decode_key(fields.get("key", "")), _decode_key(fields.get("range_end", ""))
        prefixes = account.write if rule.access == "write" else account.read
        if not any(_is_within(prefix, key, end) for prefix in prefixes):
            span = f"{key!r} to {end!r}" if end else repr(key)
            raise Forbidden(f"no permission to {rule.access} {span}")
    for name in fields.keys() & nested.keys():
        value = fields[name]
        if isinstance(value, list):
            fields[name] = [_authorize_message(account, nested[name], part, depth + 1) for part in value]
        else:
            fields[name] = _authorize_message(account, nested[name], value, depth + 1)
    return fields


def _decode_key(text: Any) -> bytes:
    try:
        key = base64.b64decode(text)
    except (ValueError, TypeError) as error:
        raise Forbidden("a key is not base64") from error
    if base64.b64encode(key).decode() != text:  # Decoders disagree on stray characters and padding.
        raise Forbidden("a key is not base64")
    return key


def _is_within(prefix: bytes, key: bytes, end: bytes) -> bool:
    """Return whether an etcd key, or every key in the range from `key` to `end`, starts with `prefix`.

    etcd reads an `end` of one zero byte as "all later keys"; that sorts before `key`, and so is refused.
    """
    limit = prefix[:-1] + bytes([prefix[-1] + 1])
    return key.startswith(prefix) and (not end or key < end <= limit)
