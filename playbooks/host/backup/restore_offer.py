"""Divides the dump of a restored database into parts, and offers them to the primary for one put-back."""

from __future__ import annotations

import json
import secrets
import sys
from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Any

from playbooks.host.backup.restore_access import needs_superuser
from playbooks.host.backup.restore_definitions import build_definition_scripts, checksum_definitions
from playbooks.host.backup.restore_dump import list_dump_options
from playbooks.host.backup.restore_reader import TableReader
from playbooks.host.backup.restore_stream import OfferedDump, PartServer, open_listener
from playbooks.host.backup.restore_tables import OBJECT_BYTES, RELATIONS, SESSION, Server
from playbooks.host.backup.restore_types import (
    PostgresCall,
    PutBack,
)
from playbooks.host.calls import Channel, PausingCall
from playbooks.host.paths import PROGRAMS, locate_program

LARGE_TABLE_BYTES = 8 << 20
SLICE_BYTES = 128 << 20
"""Each slice is one transaction, whose commit waits for the standby. That bounds the lag that other databases feel."""
# An enum's hash depends on its OIDs, so a row may belong to another hash partition in the new database. The limit
# bounds the command line of pg_dump. Materialized views are copied too, because a refresh can give other rows.
LARGE_TABLES = f"""
SELECT coalesce(json_agg(large), '[]') FROM (
SELECT name, columns, own -> 'is_binary' AS is_binary, relkind = 'm' AS is_view,
    (own ->> 'row_bytes')::bigint AS bytes,
    pg_relation_size(name) / current_setting('block_size')::int AS pages,
    CASE WHEN EXISTS (SELECT FROM pg_partition_ancestors(name) JOIN pg_partitioned_table ON partrelid = relid
        WHERE partstrat = 'h') THEN pg_partition_root(name)::text ELSE name END AS target
FROM json_each(({RELATIONS} AND relpersistence = 'p' AND relispopulated)) AS tables (name, own)
JOIN pg_class c ON c.oid = name::regclass, LATERAL (
    SELECT string_agg(quote_ident(attname), ', ' ORDER BY attnum) AS columns
    FROM pg_attribute WHERE attrelid = name::regclass AND attnum > 0 AND NOT attisdropped AND attgenerated = ''
) AS listed
WHERE (relkind = 'm' OR (own ->> 'row_bytes')::bigint > {LARGE_TABLE_BYTES}) AND columns IS NOT NULL
ORDER BY is_view DESC, bytes DESC LIMIT 5000
) AS large
"""


def slice_table(reader: TableReader, table: dict[str, Any], options: str) -> Iterator[tuple[str, str]]:
    """Yield the COPY statements that read and write each range of a table's pages."""
    pages = table["pages"]
    step = pages // (table["bytes"] // SLICE_BYTES + 1) + 1
    for first in range(0, pages, step):
        rows = f"WHERE ctid >= '({first},0)' AND ctid < '({first + step},0)'"
        yield (
            f"{reader.build_copy(table['name'], table['columns'], rows)} {options}",
            f"COPY {table['target']} ({table['columns']}) FROM STDIN {options}",
        )


def plan_parts(server: Server, request: PutBack, source: OfferedDump) -> tuple[OfferedDump, dict[str, list[str]]]:
    """Return what the primary must know of the parts, and the command that writes each, by its token.

    Nothing writes to a restored copy, so the parts need no shared snapshot.
    """
    database, commands = request.database, dict[str, list[str]]()
    dump = [sys.executable, str(locate_program("restore_scratch.py")), "dump", server.socket, database]

    def add_part(*argv: str) -> str:
        commands[token := secrets.token_hex(16)] = list(argv)
        return token

    if not request.action.endswith("-database"):
        selection = [str(request.share)] if request.share else list(request.tables)
        before = after = ""
        if request.action == "create-table":
            labels = request.created or checksum_definitions(server, database, selection)
            before, after = build_definition_scripts(server, database, set(labels))
        return replace(source, script=add_part(*dump, request.action, *selection), before=before, after=after), commands
    large = json.loads(server.ask(f"SET jit = off; {LARGE_TABLES}", database))
    encoding, options = list_dump_options(server, database)
    options += "--format=custom", "--compress=0", "--no-subscriptions"
    options += (f"--exclude-table-data={table['name']}" for table in large)
    reader, scan = server.build_reader(database, is_copy=True), "SET enable_tidscan = on; SET enable_seqscan = off"
    psql = [*server.psql(database), "-c", f"{SESSION} SET jit = off; {scan}", "-c", reader.preamble]
    slices, text_slices = {}, {}
    for table in large:
        forms = f"(ENCODING {encoding})", "(FORMAT binary)"
        for text, binary in zip(*(slice_table(reader, table, form) for form in forms), strict=True):
            read, write = binary if table["is_binary"] else text
            slices[token := add_part(*psql, "-c", read)] = write
            if table["is_binary"]:
                text_slices[token] = add_part(*psql, "-c", text[0]), text[1]
    return replace(
        source,
        archive=add_part(str(PROGRAMS / "pg_dump"), *server.address(database), *options),
        objects=add_part(*dump, "objects") if server.ask(OBJECT_BYTES, database) else "",
        slices=slices,
        text_slices=text_slices,
        views=[table["name"] for table in large if table["is_view"]],
    ), commands


@dataclass(frozen=True)
class OfferDump(PausingCall[OfferedDump, None], PostgresCall[None]):
    """Serves the dump of the restored copy at `socket` to the host `peer`, for as long as the call is paused.

    `source` has the name and address of this host.
    """

    request: PutBack
    socket: str
    source: OfferedDump
    peer: str

    def run(self, channel: Channel, /) -> None:
        request, server = self.request, Server(self.socket)
        offered, commands = plan_parts(server, request, self.source)
        tables = request.tables if request.action == "create-table" else ()
        offered = replace(offered, needs_superuser=needs_superuser(server, request.database, tables))
        with open_listener(offered.address) as listener, PartServer(self.peer, commands).serve(listener):
            self.pause(channel, replace(offered, port=listener.getsockname()[1]))
