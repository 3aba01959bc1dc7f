"""Reads a MySQL member's last commit and saved transactions for an incident report."""

import json
from collections.abc import Mapping, Sequence
from datetime import datetime
from pathlib import PurePosixPath
from typing import Any

from dr_drills.evidence.report.incident_runs import ReturnedData
from dr_drills.incidents.database_hosts import CREATED_AT_SCRIPT, OUTAGE_TIMEOUT_S, TIMEOUT_S, DatabaseHosts
from health.probes.http_client import ProbeClient
from health.probes.mysql import read_member
from inventories.fleet import Host
from playbooks.host.mysql.gtids import count_gtids, subtract_gtids
from playbooks.host.mysql.settings import DATA, DIVERGED, STATE

LIST_RECORDS_SCRIPT = (
    f'for file in {STATE}/saved.json {DIVERGED}/*.json; do [ ! -f "$file" ] || tr -d "\\n" <"$file"; echo; done'
)
"""Prints the records of saved files, one per line; older hosts keep one list. The agent reports them only later."""


def read_commits(access: DatabaseHosts, server: Host, _since: float | None) -> list[float]:
    """Return the Unix time of the member's newest commit, if its agent knows it."""
    applied_at = read_member(ProbeClient(access.credentials, OUTAGE_TIMEOUT_S), server.address).applied_at
    return [applied_at] if applied_at else []


def has_every_write(_access: DatabaseHosts, _server: Host) -> bool:
    """Return false: any two members can commit, so no single one is sure to have every write."""
    return False


def inspect_data(access: DatabaseHosts, server: Host, since: float) -> ReturnedData:
    """Return whether the member still has its data. It compares its transactions with the group's whenever it joins."""
    argv = ("sh", "-c", CREATED_AT_SCRIPT, "created", str(DATA / "auto.cnf"))
    is_kept = 0 < float(access.hosts.run(server.name, argv, TIMEOUT_S)) <= since
    return ReturnedData.COMPARED if is_kept else ReturnedData.CHANGED


def list_saved_copies(access: DatabaseHosts, server: Host) -> list[dict[str, Any]]:
    lines = access.hosts.run(server.name, ("sh", "-c", LIST_RECORDS_SCRIPT), TIMEOUT_S).splitlines()
    documents = map(json.loads, filter(None, lines))
    return [describe_saved_file(one) for found in documents for one in (found if isinstance(found, list) else [found])]


def describe_saved_file(record: Mapping[str, Any]) -> dict[str, Any]:
    """Return a member's record of a saved file as a report holds it.

    An older host gives no times, except in the file's name, and also counts the group's own transactions.
    """
    path = record["path"]
    return {
        **{key: record[key] for key in ("path", "transactions", "gtids")},
        "exact": record.get("is_exact", True),
        "saved_at": record.get("saved_at") or datetime.fromisoformat(PurePosixPath(path).stem).timestamp() + 1,
        "commits": [record[key] for key in ("first_commit_at", "last_commit_at") if record.get(key)],
        "command": f"sudo less {path}",
    }


def count_transactions(copies: Sequence[Mapping[str, Any]]) -> tuple[int, bool]:
    """Return how many different transactions the files hold, and whether that number is exact.

    Several members usually save the same transactions, so a file counts only if it shares none with a larger one.
    """
    counted, total, is_exact = "", 0, True
    for copy in sorted(copies, key=lambda one: -count_gtids(one["gtids"])):
        new = count_gtids(subtract_gtids(copy["gtids"], counted))
        if new == count_gtids(copy["gtids"]):
            counted, total = f"{counted},{copy['gtids']}", total + copy["transactions"]
            is_exact = is_exact and copy["exact"]
        elif new:
            is_exact = False
    return total, is_exact
