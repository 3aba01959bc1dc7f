"""What `status` makes of the servers of an object store."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from govcloud.parallel import Unknown
from govcloud.text import Text
from health.kinds import app, object_store
from health.kinds.object_store import RULES, ObjectStoreView
from health.probes.application import ReceiptReading
from health.probes.credentials import ProbeCredentials
from health.probes.fleet import Fleet
from health.probes.http_client import HttpResponse, ProbeClient
from health.probes.objects import ObjectServerReading, list_object_stores
from health.smoke_tests.context import SmokeTestContext
from health.smoke_tests.runner import run_smoke_tests
from inventories.derive import derive_inventory
from tests.inventories import clouds

WELL = ObjectServerReading("2.38", (), in_sync=True, free_bytes=1 << 30, alone=False)
DARK = Unknown(Text("dark", "dark"))


@pytest.mark.parametrize(
    ("changed", "may_lose", "rules"),
    [
        ({}, 1, []),
        ({"a": DARK}, 0, ["S53"]),
        ({"a": DARK, "b": DARK}, None, ["S53", "S53"]),
        ({"a": replace(WELL, unreachable=["b"])}, 0, ["S53"]),
        ({"a": replace(WELL, in_sync=False)}, 1, ["S54"]),
        ({"a": replace(WELL, free_bytes=0), "b": replace(WELL, in_sync=False)}, 0, ["S55"]),
        ({"a": replace(WELL, alone=True)}, 1, ["S56"]),
        ({"a": DARK, "b": DARK, "c": replace(WELL, alone=True, takeover=True)}, 0, ["S53", "S53", "S56"]),
    ],
)
def test_store_is_judged_by_what_takes_writes(changed: dict[str, Any], may_lose: int | None, rules: list[str]) -> None:
    """Each trouble is named by its own rule."""
    view = ObjectStoreView("files", dict.fromkeys("abc", WELL) | changed, {"a": 0, "b": 1, "c": 2}, 2)

    assert (view.may_lose, [rule.id for rule in RULES for _ in rule.evaluate(view)]) == (may_lose, rules)


def test_store_of_an_older_version_is_not_asked() -> None:
    """Until the next deploy gives it keys it holds backups only, and drills go on as before."""
    fleet = Fleet.from_variables(derive_inventory(clouds.hosts()).variables)

    assert not list_object_stores(fleet, ProbeCredentials(""))
    assert list(list_object_stores(fleet, ProbeCredentials("", passwords={"files/operator": "x"}))) == ["files"]


@pytest.mark.parametrize(("lacking", "verdict"), [("", "pass"), ("far", "fail")])
def test_proofs_want_the_bytes_back(monkeypatch: pytest.MonkeyPatch, lacking: str, verdict: str) -> None:
    """An acknowledgement alone proves nothing; the objects are deleted either way."""
    kept: dict[str, bytes] = {}
    monkeypatch.setattr(object_store, "put_object", lambda _web, _at, name, content: kept.update({name: content}))
    monkeypatch.setattr(
        object_store, "get_local_object", lambda _web, at, name: None if at.site == lacking else kept[name]
    )
    monkeypatch.setattr(object_store, "delete_object", lambda _web, _at, name: kept.pop(name))
    monkeypatch.setattr(SmokeTestContext, "submit_test_form", lambda *_: ReceiptReading("1", "east", "east"))
    monkeypatch.setattr(app, "fetch_scan", lambda *_: HttpResponse(200, b"" if lacking else app.TEST_SCAN))
    fleet = Fleet.from_variables(
        derive_inventory(clouds.hosts(permits=clouds.service("app", uses=["files"]))).variables
    )
    tools = SmokeTestContext(
        fleet, ProbeCredentials("", passwords={"files/operator": "x"}), ProbeClient(None, 1.0), 1.0
    )

    rows = run_smoke_tests((*object_store._list_replication_tests(tools), *app._list_scan_tests(tools)), 0.0)

    assert [(row.rule, row.verdict) for row in rows] == [("V20", verdict)] * 3 + [("V21", verdict)] * 2
    assert not kept
