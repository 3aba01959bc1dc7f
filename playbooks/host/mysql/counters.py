"""Keeps a restored table from issuing an AUTO_INCREMENT value that was issued after the restore point.

Such a value may be printed on a receipt or stored in another system, although the restore removes its row.
"""

from __future__ import annotations

import re
import time
from collections.abc import Iterator, Mapping
from typing import NamedTuple

from playbooks.host.mysql.dump_checks import ROW_ID
from playbooks.host.mysql.loading import prepare_session, read_zone
from playbooks.host.mysql.progress import track_phase
from playbooks.host.mysql.server import Server, build_command, quote, stream_output
from playbooks.host.mysql.settings import DATA
from playbooks.host.mysql.swap import LOADER, STAGING

READ_COUNTERS = """SELECT table_name, IFNULL(auto_increment, 1), ordinal_position, column_type LIKE '%%unsigned%%',
    UNIX_TIMESTAMP(create_time)
    FROM information_schema.tables JOIN information_schema.columns USING (table_schema, table_name)
    WHERE table_schema = %s AND table_type = 'BASE TABLE' AND extra LIKE '%%auto_increment%%'
    AND NOT (column_name = %s AND extra LIKE '%%INVISIBLE%%')"""
LONGEST_TRANSACTION_S = 3600
"""A log has the time at which a statement began, so it is read from this long before the restore point."""
MAX_LINE_BYTES = 1024
"""Only the lines of integers and table names matter, so the line of a large value is cut."""
OTHER_TABLE = ("", b"", False)
# For an integer with the highest bit set, mysqlbinlog prints the signed value, and the unsigned one in parentheses.
_LOGGED = re.compile(
    rb"^### (?:(?:INSERT INTO|UPDATE|DELETE FROM) (.*)|  @(\d+)=(?:(\d+)|-\d+ \((\d+)\)))$", re.MULTILINE
)


class TableCounter(NamedTuple):
    """A table's next AUTO_INCREMENT value, the position and sign of that column, and when the table was created."""

    next_value: int
    position: int
    is_unsigned: bool
    created: float


def _read_counters(server: Server, database: str) -> dict[str, TableCounter]:
    server.run("SET information_schema_stats_expiry = 0")
    return {name: TableCounter(*values) for name, *values in server.run(READ_COUNTERS, database, ROW_ID)}


def find_lost_counters(live: Server, database: str, at: float) -> dict[str, int]:
    """Return the next value of each staged table whose live counter went with DROP TABLE or TRUNCATE, from the logs."""
    present, lost = _read_counters(live, database), {}
    for name, staged in _read_counters(live, STAGING).items():
        if not (own := present.get(name)) or own.next_value < staged.next_value or own.created > at:
            lost[quote(database, name).encode()] = name, str(staged.position).encode(), staged.is_unsigned
    counters: dict[str, int] = {}
    name, position, is_unsigned = OTHER_TABLE
    for block in _read_logged_rows(live, database, at - LONGEST_TRANSACTION_S) if lost else ():
        for table, column, positive, high in _LOGGED.findall(block):
            if table:
                name, position, is_unsigned = lost.get(table, OTHER_TABLE)
            elif column == position and (positive or is_unsigned):
                counters[name] = max(counters.get(name, 0), int(positive or high) + 1)
    return counters


def _read_logged_rows(live: Server, database: str, since: float) -> Iterator[bytes]:
    """Yield whole lines of the database's row changes, as far as this server still has their binary logs."""
    live.run("FLUSH BINARY LOGS")
    logs = [DATA / name for name, *_ in live.run("SHOW BINARY LOGS")[:-1]]
    start = time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(since))
    options = ("--verbose", "--base64-output=DECODE-ROWS", f"--database={database}", f"--start-datetime={start}")
    sizes = {log: found.st_size for log in logs if (found := log.stat()).st_mtime >= since}
    with track_phase("compare", sum(sizes.values())) as phase:
        for log, size in sizes.items():
            rest = b""
            for block in stream_output(build_command("mysqlbinlog", *options, str(log)), "load"):
                lines, _, rest = (rest + block).rpartition(b"\n")
                rest = rest[:MAX_LINE_BYTES]
                yield lines
            phase.add(size)


def raise_counters(live: Server, database: str, lost: Mapping[str, int]) -> None:
    """Raise the staged tables' counters to the live and the `lost` ones. The application must be locked out."""
    present = {name: one.next_value for name, one in _read_counters(live, database).items()}
    with Server(live.socket, user=LOADER) as loader:
        prepare_session(loader, read_zone(live))
        for name, staged in _read_counters(live, STAGING).items():
            if (wanted := max(present.get(name, 0), lost.get(name, 0))) > staged.next_value:
                loader.run(f"ALTER TABLE {quote(STAGING, name)} AUTO_INCREMENT = {wanted}")
