"""Collects the settings of a dump's database, for the session that loads it and for the loaded database.

A load evaluates checks, generated columns and materialized views, so each setting takes effect as soon as it is read.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass

from playbooks.host.source_settings import CLIENT_SETTINGS, DEFAULT_COLLATION, DatabaseLocale

VALUE = r"""(?:(?:'[^'\\]*')+|(?:"[^"]*")+|[\w$.-]+)"""


@dataclass(frozen=True)
class ImportTarget:
    """The application's live database, and what the controller has said about the load.

    `search_path` and `time_zone` are those of the application's sessions, and `role_settings` names the settings that
    its `role` has itself. The need declares `declared_zone`, and could declare the `offered` extensions. Any role may
    create the `trusted` ones.
    """

    role: str = ""
    locale: DatabaseLocale = DatabaseLocale(DEFAULT_COLLATION)  # noqa: RUF009 - a tuple
    search_path: str = '"$user", public'
    time_zone: str = "UTC"
    role_settings: Collection[str] = ()
    trusted: Collection[str] = ()
    offered: Collection[str] = ()
    declared_zone: str = ""
    source_roles: Sequence[str] = ()


def split_values(text: str) -> list[str]:
    values = re.findall(VALUE, text)
    return [one[1:-1].replace(one[0] * 2, one[0]) if one[0] in "'\"" else one.lower() for one in values]


def parse_locale(statement: str) -> DatabaseLocale:
    """Return the locale of a CREATE DATABASE statement. Its `collate` is empty if the statement has none."""
    options = {name.upper(): split_values(value)[0] for name, value in re.findall(rf"(\w+) = ({VALUE})", statement)}
    icu_locale = options.get("ICU_LOCALE", "") + ("@rules" if "ICU_RULES" in options else "")
    collate = options.get("LC_COLLATE") or options.get("LOCALE", "")
    return DatabaseLocale(collate, options.get("LOCALE_PROVIDER", "libc"), icu_locale, options.get("ENCODING", "UTF8"))


def _format_clause(name: str, values: Sequence[str]) -> str:
    """Return a clause for SET that is one line of ASCII, and so means the same in every encoding and session."""
    escaped = (re.sub(r"[^\w $,./:+-]", lambda one: f"\\U{ord(one[0]):08x}", text, flags=re.ASCII) for text in values)
    quoted = ", ".join(f"E'{text}'" for text in escaped)
    return f'"{name}" TO {quoted}'


class DumpSettings:
    """The settings that the application had in the source, by their names in lower case.

    `user_schema` is the schema that "$user" meant there. `extension_schemas` are added to an unknown search path.
    """

    def __init__(self, target: ImportTarget) -> None:
        self._target = target
        self.values: dict[str, list[str]] = {}
        self.user_schema, self.extension_schemas = "", list[str]()

    @property
    def search_path(self) -> list[str]:
        path = self.values.get("search_path") or [*split_values(self._target.search_path), *self.extension_schemas]
        return list(dict.fromkeys((self.user_schema or one) if one == "$user" else one for one in path))

    def build_session(self, *, is_qualified: bool) -> bytes:
        """Return the SQL that gives the importer these settings.

        If the script `is_qualified`, pg_dump wrote it for an empty search path, in which only pg_catalog is found. The
        path then serves the bodies of functions.
        """
        path = [self._target.role if one == "$user" else one for one in self.search_path]
        values = self.values | {"search_path": ["pg_catalog", *path, "public"] if is_qualified else [*path, "public"]}
        clauses = (_format_clause(name, one) for name, one in values.items() if name not in CLIENT_SETTINGS)
        return "".join(f"SET {clause};" for clause in clauses).encode()

    def list_changes(self) -> Mapping[str, list[str]]:
        """Return the settings that the loaded database needs beyond those of the live one."""
        is_changed = "search_path" in self.values or self.search_path != split_values(self._target.search_path)
        return self.values | ({"search_path": self.search_path} if is_changed else {})

    def build_statements(self, database: str) -> Iterator[str]:
        for name, values in self.list_changes().items():
            yield f"ALTER DATABASE {database} SET {_format_clause(name, values)};"
            if name in self._target.role_settings:
                yield f'ALTER ROLE "{self._target.role}" IN DATABASE {database} SET {_format_clause(name, values)};'
