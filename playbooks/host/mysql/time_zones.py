"""Loads the host's named time zones into a MySQL server.

A zone that is already in use changes only at the server's next restart.
"""

from __future__ import annotations

import re
import shutil
import tempfile
from pathlib import Path

from playbooks.host.mysql.server import Server, feed_client, run_program
from playbooks.host.mysql.settings import PROGRAM

ZONES = Path("/usr/share/zoneinfo")
LEFT_OUT = ("posix", "right", "localtime", "leapseconds", "*.*")
"""Two further copies of every zone, and the files that are not zones."""
READ_RELEASE = "SELECT MAX(name) FROM mysql.time_zone_name WHERE name LIKE 'tzdata/%'"


def load_time_zones(server: Server) -> bool:
    """Load the zones unless the server has this release of them or a newer one, and return whether it did.

    The release is stored as a further name of UTC, so that it is committed and replicated with the zones.
    """
    with (ZONES / "tzdata.zi").open(encoding="utf-8") as source:
        release = f"tzdata/{source.readline().split()[-1]}"
    if (server.read_value(READ_RELEASE) or "") >= release:
        return False
    with tempfile.TemporaryDirectory() as folder:
        shutil.copytree(ZONES, folder, ignore=shutil.ignore_patterns(*LEFT_OUT), dirs_exist_ok=True)
        Path(folder, release).parent.mkdir()
        shutil.copy(ZONES / "UTC", Path(folder, release))
        script = run_program([str(PROGRAM / "bin/mysql_tzinfo_to_sql"), folder], "install")
    # In one transaction, so that no client sees empty tables during an update.
    script = re.sub(rb"(?m)^TRUNCATE TABLE", b"DELETE FROM", script.replace(b"START TRANSACTION;", b""))
    feed_client(server.socket, "root", "mysql", [b"BEGIN;\n", script, b"COMMIT;\n"], "install")
    return True
