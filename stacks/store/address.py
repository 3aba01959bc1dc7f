"""From the address of a store to the store; what is imported for it is imported here."""

from __future__ import annotations

import re
from collections.abc import Mapping
from functools import partial
from urllib.parse import parse_qs, urlsplit

from govcloud.errors import InputInvalid
from govcloud.text import Text
from stacks.connections import shown
from stacks.store.store import Store

VARIABLE = "GOVCLOUD_STORE"
LOCAL = "local"
"""In the place of an address: work with what this machine has, whatever others do."""


def open_store(addresses: str, environ: Mapping[str, str]) -> Store:
    """Return the store at an address, or at several with spaces between, which then hold the same.

    Raises InputInvalid for what is no address, StoreSilent where nothing is there.
    """
    several = addresses.split()
    if len(several) < 2:
        return _open(addresses, environ)
    from stacks.store.copies import Copies  # noqa: PLC0415 - only where there are several

    return Copies(VARIABLE, [partial(_open, address, environ) for address in several])


def _open(address: str, environ: Mapping[str, str]) -> Store:
    where, url = shown(address), urlsplit(address)
    if url.password or "password" in parse_qs(url.query):
        raise InputInvalid(
            Text("the address of a store may hold no password", "存储地址中不得包含口令"),
            where=re.sub(r"password=[^&]*", "password=...", where),
            fix=Text("put it into ~/.pgpass or PGPASSWORD", "请写入 ~/.pgpass 或 PGPASSWORD"),
        )
    match url.scheme:
        case "file":
            from stacks.store.objects import in_folder  # noqa: PLC0415 - a tenth of a second, only where it is used

            return in_folder(where, url)
        case "s3":
            from stacks.store.objects import in_bucket  # noqa: PLC0415 - as above

            return in_bucket(where, url, environ)
        case "postgresql" | "postgres":
            from stacks.store.tables import Rows  # noqa: PLC0415 - as above

            return Rows(where, address)
    raise InputInvalid(
        Text(f"this is not the address of a store: {where}", f"这不是存储地址：{where}"),
        where=VARIABLE,
        fix=Text(
            "file:///FOLDER, s3://BUCKET/PREFIX or postgresql://HOST/DATABASE",
            "file:///目录、s3://桶/前缀 或 postgresql://主机/数据库",
        ),
    )
