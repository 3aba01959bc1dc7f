"""Checks state backend URLs and opens them, importing each driver on demand."""

import re
from collections.abc import Mapping
from functools import partial
from pathlib import Path
from urllib.parse import unquote, urlsplit

from govcloud.errors import InputInvalid
from govcloud.text import Text
from stacks.connections import redact_url
from stacks.store.backend import StateBackend, invalid_address
from stacks.store.directory import DirectoryBackend
from stacks.store.replicated import ReplicatedBackend
from stacks.store.s3_settings import parse_bucket_address, resolve_bucket_settings

STORE_VARIABLE = "GOVCLOUD_STORE"
LOCAL_ONLY = "local"
"""The GOVCLOUD_STORE value that selects local state only, ignoring other operators' changes."""
# A URL parser misses a password that contains an unescaped "/", "?" or "#", so the text is searched as well.
_PASSWORD = re.compile(r"://[^:/@\[]*:(?!\d+(?:[/?,&]|$))[^@]*@|[?&](?:ssl)?password=")
_URL_FORMS = Text(
    "use file:///FOLDER, s3://BUCKET/PREFIX or postgresql://HOST/DATABASE",
    "file:///目录、s3://桶/前缀 或 postgresql://主机/数据库",
)


def open_state_backend(addresses: str, environ: Mapping[str, str]) -> ReplicatedBackend:
    """Return the state backend whose replicas are at these URLs, separated by spaces. No request is sent yet.

    Raises InputInvalid for an invalid URL.
    """
    listed = addresses.split() or [""]
    for address in listed:
        _check_address(address)
    openers = {redact_url(address): partial(open_replica, address, environ) for address in listed}
    if len(openers) < len(listed):
        raise InputInvalid(
            Text("the same replica is listed twice", "同一个副本被列出了两次"),
            code="backend-replicas-identical",
            where=STORE_VARIABLE,
            fix=Text("list each replica once", "每个副本只列出一次"),
        )
    return ReplicatedBackend(STORE_VARIABLE, openers)


def open_replica(address: str, environ: Mapping[str, str]) -> StateBackend:
    """Return the storage at one URL. Raises InputInvalid for an invalid URL or missing settings."""
    _check_address(address)
    where, url = redact_url(address), urlsplit(address)
    if url.scheme == "file":
        return DirectoryBackend(where, Path(unquote(url.path)))
    if url.scheme == "s3":
        settings = resolve_bucket_settings(where, parse_bucket_address(url), environ)
        from stacks.store.objects import BucketBackend  # noqa: PLC0415 - the import takes a tenth of a second

        return BucketBackend(where, settings)
    from stacks.store.postgres import PostgresBackend  # noqa: PLC0415 - as above

    return PostgresBackend(where, address)


def _check_address(address: str) -> None:
    """Raise InputInvalid if a URL is malformed. The message omits the URL, which may contain a misplaced secret."""
    malformed = invalid_address(
        STORE_VARIABLE, Text("not a valid state backend URL", "不是有效的状态后端地址"), _URL_FORMS
    )
    try:
        url = urlsplit(address)
    except ValueError:
        raise malformed from None
    if url.password or _PASSWORD.search(unquote(address)):
        raise InputInvalid(
            Text("the state backend URL must not contain a password", "状态后端地址中不得包含口令"),
            code="backend-url-has-password",
            where=STORE_VARIABLE,
            fix=Text(
                "put a database password in ~/.pgpass or PGPASSWORD, and S3 keys in ~/.aws/credentials",
                "数据库口令请写入 ~/.pgpass 或 PGPASSWORD，S3 密钥请写入 ~/.aws/credentials",
            ),
        )
    if url.scheme == "s3":
        parse_bucket_address(url)
    elif url.scheme == "file":
        if url.netloc not in {"", "localhost"} or not url.path or url.query or url.fragment:
            raise malformed
    elif url.scheme not in {"postgresql", "postgres"}:
        raise malformed
