"""Opens the shared state backend for a URL, importing its driver on demand."""

from __future__ import annotations

import re
from collections.abc import Mapping
from functools import partial
from urllib.parse import parse_qs, urlsplit

from govcloud.errors import InputInvalid
from govcloud.text import Text
from stacks.connections import redact_url
from stacks.store.backend import StateBackend

STORE_VARIABLE = "GOVCLOUD_STORE"
LOCAL_ONLY = "local"
"""The GOVCLOUD_STORE value that selects local state only, ignoring other operators' changes."""


def open_state_backend(addresses: str, environ: Mapping[str, str]) -> StateBackend:
    """Return the state backend at a URL, or a replicated backend for several URLs separated by spaces.

    Raises InputInvalid for an invalid URL, and StoreSilent if the backend is unavailable.
    """
    several = addresses.split()
    if len(several) < 2:
        return _open(addresses, environ)
    from stacks.store.replicated import ReplicatedBackend  # noqa: PLC0415 - needed only for several URLs

    return ReplicatedBackend(STORE_VARIABLE, [partial(_open, address, environ) for address in several])


def _open(address: str, environ: Mapping[str, str]) -> StateBackend:
    where, url = redact_url(address), urlsplit(address)
    if url.password or "password" in parse_qs(url.query):
        raise InputInvalid(
            Text("the state backend URL must not contain a password", "状态后端地址中不得包含口令"),
            code="backend-url-has-password",
            where=re.sub(r"password=[^&]*", "password=...", where),
            fix=Text("put the password in ~/.pgpass or PGPASSWORD", "请写入 ~/.pgpass 或 PGPASSWORD"),
        )
    match url.scheme:
        case "file":
            from stacks.store.objects import open_folder_backend  # noqa: PLC0415 - the import takes a tenth of a second

            return open_folder_backend(where, url)
        case "s3":
            from stacks.store.objects import open_bucket_backend  # noqa: PLC0415 - as above

            return open_bucket_backend(where, url, environ)
        case "postgresql" | "postgres":
            from stacks.store.postgres import PostgresBackend  # noqa: PLC0415 - as above

            return PostgresBackend(where, address)
    raise InputInvalid(
        Text(f"not a valid state backend URL: {where}", f"不是有效的状态后端地址：{where}"),
        code="backend-url-invalid",
        where=STORE_VARIABLE,
        fix=Text(
            "use file:///FOLDER, s3://BUCKET/PREFIX or postgresql://HOST/DATABASE",
            "file:///目录、s3://桶/前缀 或 postgresql://主机/数据库",
        ),
    )
