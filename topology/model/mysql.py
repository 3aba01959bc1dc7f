"""The topology model of a MySQL service's own settings."""

from typing import Annotated, Literal

from pydantic import Field, StringConstraints

from topology.model.applications import Checksum, DownloadUrl, RelativePath
from topology.model.values import Strict

SqlMode = Literal[
    "ALLOW_INVALID_DATES", "ANSI_QUOTES", "ERROR_FOR_DIVISION_BY_ZERO", "IGNORE_SPACE", "NO_AUTO_VALUE_ON_ZERO",
    "NO_ENGINE_SUBSTITUTION", "NO_UNSIGNED_SUBTRACTION", "NO_ZERO_DATE", "NO_ZERO_IN_DATE", "ONLY_FULL_GROUP_BY",
    "PIPES_AS_CONCAT", "STRICT_ALL_TABLES", "STRICT_TRANS_TABLES",
]  # fmt: skip
UtcOffset = Annotated[str, StringConstraints(pattern=r"^(\+|-)(0[0-9]|1[0-3]):[0-5][0-9]$")]


class ServerArchive(Strict):
    """The vendor's binary archive of MySQL 8.4, from `url` or from `file` (relative to the topology)."""

    url: DownloadUrl | None = None
    file: RelativePath | None = None
    sha256: Checksum


class MysqlSettings(Strict):
    """The settings of a MySQL service on which its applications depend. `sql_mode` is None for MySQL's default."""

    lower_case_table_names: Annotated[int, Field(ge=0, le=1, strict=True)] = 0
    sql_mode: tuple[SqlMode, ...] | None = None
    time_zone: UtcOffset | None = None
    archive: ServerArchive | None = None
