"""One database's flood shortens only its own records, and is reported."""

import json
import re
import socket
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import pytest

from playbooks.host.audit import trail as module
from playbooks.host.audit.trail import Event, Trail


def test_flood_is_counted_and_leaves_other_databases_complete(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(module, "WINDOW_BYTES", 300)
    monkeypatch.chdir(tmp_path)  # A socket's path is short.
    grant = Event("privilege", "quiet", "clerk", command="GRANT", detail="GRANT a TO b")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as journal, ThreadPoolExecutor() as pool:
        journal.bind("journal")
        journal.settimeout(60)
        entries = pool.submit(lambda: list(iter(lambda: journal.recv(65536), b"")))
        with closing(Trail({"loud", "quiet"}, Path("journal"))) as trail:
            for number in range(1000):
                trail.record(Event("schema", "loud", "batch", command="DROP", detail=f"DROP t{number}"), 0)
                trail.record(Event("login-failed", "quiet", f"user{number}"), 0)
            trail.record(grant, 0)
            trail.record(grant, 1)
        journal.sendto(b"", "journal")
        records = [json.loads(re.findall(rb'\{"time.*\}', entry)[0]) for entry in entries.result()]

    loud = [(one["detail"], one["count"]) for one in records if one.get("database") == "loud"]
    assert loud == [("DROP t0", 1), ("DROP t1", 1), ("(shortened)", 1), ("(shortened)", 997)]
    assert [one["detail"] for one in records if one["event"] == "privilege"] == [grant.detail] * 2
    assert set(re.findall(r'"shortened",database="(.*)"', trail.format_metrics())) == {"loud", "login-attempts"}
