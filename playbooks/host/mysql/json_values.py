"""Copies JSON documents that their text does not describe exactly.

MySQL's JSON holds decimals, dates, times and binary values. It prints the first like any number, and the others as
strings, so their types are read by path.
"""

from __future__ import annotations

import json
import re
from base64 import b64decode
from decimal import Decimal
from typing import Any

JsonPath = tuple[str | int, ...]
_PATH_STEP = re.compile(r'\.("(?:[^"\\]|\\.)*")|\.([^.\[]+)|\[(\d+)\]')
_OPAQUE = re.compile(r"base64:type(\d+):(.*)", re.DOTALL)
_CASTS = {"DATE": "DATE", "TIME": "TIME(6)", "DATETIME": "DATETIME(6)"}
_BIT, _BINARY = 16, 254
_COLUMN_TYPES = {249: "TINYBLOB", 250: "MEDIUMBLOB", 251: "LONGBLOB", 252: "BLOB"}
"""A binary value keeps the type of the column that it came from, by MySQL's number."""


def _reparse(name: str) -> str:
    return f"CAST(CAST({name} AS CHAR) AS JSON)"


def _map_types(name: str) -> str:
    """Return the expression for a JSON object with the type of each value that only looks like a string, by path."""
    paths = f"JSON_MERGE_PRESERVE('[]', JSON_SEARCH({_reparse(name)}, 'all', '%'))"
    table = f"JSON_TABLE({paths}, '$[*]' COLUMNS (govcloud_path longtext CHARSET utf8mb4 PATH '$')) AS govcloud_paths"
    kind = f"JSON_TYPE(JSON_EXTRACT({name}, govcloud_path))"
    types = f"SELECT JSON_OBJECTAGG(govcloud_path, {kind}) FROM {table} WHERE {kind} <> 'STRING'"  # noqa: S608 - quoted
    return f"CAST(IFNULL(({types}), JSON_OBJECT()) AS BINARY)"


def hash_json_types(name: str) -> str:
    """Return the expression for a digest of the types that the text of a column's document hides."""
    return f"IF({name} IS NULL OR {_reparse(name)} = {name}, SHA1('{{}}'), SHA1({_map_types(name)}))"


def build_json_literal(name: str) -> str:
    """Return the expression that prints a column's document as SQL, or as a mark for `expand_json_marks`."""
    text = f"HEX(CAST({name} AS BINARY))"
    is_stable = f"CAST({_reparse(name)} AS BINARY) = CAST({name} AS BINARY) AND {_reparse(name)} = {name}"
    mark = f"CONCAT('J', {text}, '_', HEX({_map_types(name)}))"
    return f"IF({is_stable}, CONCAT('_utf8mb4 0x', {text}), {mark})"


def expand_json_marks(rows: bytes) -> bytes:
    """Replace each mark with the SQL that constructs its document."""
    return re.sub(rb"J([0-9A-F]+)_([0-9A-F]+)", _expand_mark, rows) if b"J" in rows else rows


def _expand_mark(mark: re.Match[bytes]) -> bytes:
    document, found = (json.loads(bytes.fromhex(part.decode()), parse_float=str.encode) for part in mark.groups())
    types = {_parse_path(path): kind for path, kind in found.items()}
    return f"CAST({_build_value(document, (), types)} AS JSON)".encode()


def _parse_path(path: str) -> JsonPath:
    return tuple(
        json.loads(quoted) if quoted else bare or int(index) for quoted, bare, index in _PATH_STEP.findall(path)
    )


def _build_value(value: Any, path: JsonPath, types: dict[JsonPath, str]) -> str:
    """Return the SQL that constructs a parsed JSON value, whose fractions are their text as bytes."""
    if isinstance(value, dict):
        members = (f"{_build_string(key)},{_build_value(one, (*path, key), types)}" for key, one in value.items())
        return f"JSON_OBJECT({','.join(members)})"
    if isinstance(value, list):
        return f"JSON_ARRAY({','.join(_build_value(one, (*path, at), types) for at, one in enumerate(value))})"
    if isinstance(value, str):
        return _build_typed_value(value, types[path]) if path in types else _build_string(value)
    if isinstance(value, bytes):  # it was a DECIMAL unless MySQL prints a DOUBLE like that
        text, number = value.decode(), float(value)
        is_double = text == f"{Decimal(repr(number)):f}" and (not number or 1e-15 <= abs(number) < 1e15)
        return f"{text}e0" if is_double else text
    return json.dumps(value)


def _build_string(text: str) -> str:
    return f"_utf8mb4 x'{text.encode().hex()}'"


def _build_typed_value(text: str, kind: str) -> str:
    """If no expression gives this value, the table's checksum differs, and the table is refused."""
    if kind == "TIMESTAMP":
        return _read_from_column(_build_string(text), "TIMESTAMP(6)")
    if not (opaque := _OPAQUE.fullmatch(text)):
        return f"CAST({_build_string(text)} AS {_CASTS.get(kind, 'CHAR')})"
    number, data = int(opaque[1]), b64decode(opaque[2])
    source = str(int.from_bytes(data, "big")) if number == _BIT else f"x'{data.hex()}'"
    column = {**_COLUMN_TYPES, _BIT: f"BIT({8 * len(data)})", _BINARY: f"BINARY({len(data)})"}.get(number)
    return _read_from_column(source, column) if column else source


def _read_from_column(value: str, column: str) -> str:
    """CAST has none of these types."""
    table = f"JSON_TABLE(JSON_ARRAY({value}), '$[*]' COLUMNS (v {column} PATH '$')) AS t"
    return f"(SELECT CAST(v AS JSON) FROM {table})"  # noqa: S608 - constants and digits
