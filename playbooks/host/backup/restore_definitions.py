"""Reads a database's object definitions with pg_dump, to compare them and to re-create some of them.

An object is known by a label such as `VIEW public.bills` or `POLICY public.cases own_unit`.
"""

from __future__ import annotations

import os
import re
import tempfile
from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import contextmanager
from hashlib import sha256
from typing import IO, Any

from playbooks.host.backup.restore_process import run, run_while_progressing
from playbooks.host.backup.restore_tables import KEPT, Server
from playbooks.host.paths import PROGRAMS

PG_RESTORE = str(PROGRAMS / "pg_restore")
_OPTIONS = ("--schema-only", "--no-blobs", "--no-subscriptions", "--no-publications", "--encoding=UTF8")
_HEADER = re.compile(
    r"^--\n(?:-- TOC entry (?P<id>\d+) .*\n(?:-- Dependencies:(?P<needs>[ \d]+)\n)?)?"
    r"-- Name: (?P<name>.*); Type: (?P<kind>[A-Z ]+); Schema: (?P<schema>.*); Owner: (?P<owner>[^;\n]*).*\n"
    r"(?:-- Data Pos: .*\n)?--\n",
    re.MULTILINE,
)
_NEXT_ENTRYS_SETTINGS = re.compile(r"^SET default_\w+ = .*;$", re.MULTILINE)
_VARCHAR = r"'(?:[^']|'')*'::character varying"
# The order in which a partition can join a parent that already has indexes. A NOT VALID check follows, because pg_dump
# adds it only to the parent, from which it reaches the attached partitions.
_LATE_KINDS = {"CONSTRAINT": 0, "INDEX": 0, "TABLE ATTACH": 1}


def locate_file(file: IO[bytes]) -> str:
    """Return a path to a file without a name, which not even kill -9 leaves behind."""
    file.flush()
    return f"/proc/{os.getpid()}/fd/{file.fileno()}"


def list_entries(archive: str, *options: str) -> list[str]:
    return re.findall(r"^\d+;", run([PG_RESTORE, "--list", *options, archive]), re.MULTILINE)


def normalize_definition(text: str) -> str:
    """Remove the differences that dumping and loading alone make: in lists of varchar values, and around BETWEEN."""
    text = re.sub(rf"\(({_VARCHAR})\)::text", r"\1", _NEXT_ENTRYS_SETTINGS.sub("", text).strip())
    text = re.sub(rf"\((ARRAY\[(?:{_VARCHAR}(?:, )?)+\])\)::text\[\]", r"\1", text)
    parts, opened, conjunctions = re.split(r"([()]| AND )", text), list[int](), set[int]()
    for at, part in enumerate(parts):
        if part == "(":
            opened.append(at)
        elif part == " AND " and opened:
            conjunctions.add(opened[-1])
        elif part == ")" and opened and (first := opened.pop()) in conjunctions:
            is_first_operand = opened[-1:] == [first - 2] and not parts[first - 1]
            if is_first_operand and parts[at + 1 : at + 3] == ["", " AND "]:
                parts[first] = parts[at] = ""
    return "".join(parts)


def _split_script(script: str) -> Iterator[tuple[str, re.Match[str], str]]:
    """Yield the label, the header and the statements of each entry in a script of pg_dump or pg_restore."""
    script = script.rpartition("--\n-- PostgreSQL database dump complete")[0]
    headers = list(_HEADER.finditer(script))
    for header, end in zip(headers, [*(one.start() for one in headers[1:]), None], strict=False):
        schema = "" if header["schema"] == "-" else f"{header['schema']}."
        yield f"{header['kind']} {schema}{header['name']}", header, script[header.end() : end]


def _run_pg_dump(server: Server, database: str, *options: str) -> str:
    argv = [str(PROGRAMS / "pg_dump"), *server.address(database), *_OPTIONS, *options]
    return run_while_progressing(argv, server.measure_work)


def checksum_definitions(server: Server, database: str, tables: Iterable[str] = ()) -> dict[str, str]:
    """Return the checksum of each object of a database, or of these tables with their indexes, policies and so on."""
    checksums: dict[str, str] = {}
    # The schema govcloud changes with the application's agents, not with its data.
    options = [f"--table={name}" for name in tables] or [f"--exclude-schema={KEPT}", "--exclude-schema=govcloud"]
    for label, _, text in _split_script(_run_pg_dump(server, database, *options)):
        checksums[label] = sha256((checksums.get(label, "") + normalize_definition(text)).encode()).hexdigest()[:32]
    return checksums


@contextmanager
def _open_archive(server: Server, database: str) -> Iterator[tuple[str, list[tuple[str, re.Match[str]]]]]:
    """Yield the path of an archive of all definitions, and each entry's label and header in the order of loading."""
    with tempfile.TemporaryFile() as file:
        _run_pg_dump(server, database, "--format=custom", f"--file={(archive := locate_file(file))}")
        script = run([PG_RESTORE, "--verbose", "--file=-", archive])
        yield archive, [(label, header) for label, header, _ in _split_script(script)]


def describe_dependencies(server: Server, database: str) -> dict[str, dict[str, Any]]:
    """Return the kind and owner of each object, and the labels of those that it needs, in the order of loading."""
    with _open_archive(server, database) as (_, entries):
        labels = {header["id"]: label for label, header in entries}
    return {
        label: {
            "kind": header["kind"],
            "owner": header["owner"],
            "needs": [labels[one] for one in (header["needs"] or "").split() if one in labels],
        }
        for label, header in entries
    }


def build_definition_scripts(server: Server, database: str, labels: Collection[str]) -> tuple[str, str]:
    """Return the scripts that create these objects: one to run before the rows are loaded, and one after."""
    with _open_archive(server, database) as (archive, entries):
        early = set(list_entries(archive, "--section=pre-data", "--no-acl"))
        kinds = {f"{header['id']};": header["kind"] for label, header in entries if label in labels}
        before = [entry for entry, kind in kinds.items() if entry in early and kind not in _LATE_KINDS]
        after = [entry for entry, kind in kinds.items() if entry not in early or kind in _LATE_KINDS]
        after.sort(key=lambda entry: _LATE_KINDS.get(kinds[entry], 2))
        return _print_entries(archive, before), _print_entries(archive, after)


def _print_entries(archive: str, entries: Sequence[str]) -> str:
    return run([PG_RESTORE, "--use-list=/dev/stdin", "--file=-", archive], "".join(f"{one}\n" for one in entries))
