"""Health rules and smoke tests for object store servers."""

from dataclasses import replace
from typing import Any

import pytest

from govcloud.parallel import Unknown
from govcloud.text import Text
from health.kinds import app, object_store
from health.kinds.object_store import RULES, ObjectStoreView
from health.probes.application import ReceiptReading
from health.probes.credentials import ProbeCredentials
from health.probes.http_client import HttpResponse, ProbeClient
from health.probes.objects import ObjectServerReading, list_object_stores
from health.smoke_tests.context import SmokeTestContext
from health.smoke_tests.runner import run_smoke_tests
from inventories.derive import derive_inventory
from inventories.fleet import Fleet
from tests.inventories import clouds

HEALTHY = ObjectServerReading("2.38", (), in_sync=True, free_bytes=1 << 30, alone=False)
UNREACHABLE = Unknown(Text("dark", "dark"))


@pytest.mark.parametrize(
    ("changed", "may_lose", "rules"),
    [
        ({}, 1, []),
        ({"a": UNREACHABLE}, 0, ["S53"]),
        ({"a": UNREACHABLE, "b": UNREACHABLE}, None, ["S53", "S53"]),
        ({"a": replace(HEALTHY, unreachable=["b"])}, 0, ["S53"]),
        ({"a": replace(HEALTHY, in_sync=False)}, 1, ["S54"]),
        ({"a": replace(HEALTHY, free_bytes=0), "b": replace(HEALTHY, in_sync=False)}, 0, ["S55"]),
        ({"a": replace(HEALTHY, alone=True)}, 1, ["S56"]),
        ({"a": replace(HEALTHY, history_percent=79)}, 1, []),
        ({"a": replace(HEALTHY, history_percent=80)}, 1, ["S58"]),
        (
            {"a": UNREACHABLE, "b": UNREACHABLE, "c": replace(HEALTHY, alone=True, takeover=True)},
            0,
            ["S53", "S53", "S56"],
        ),
    ],
)
def test_object_store_fault_tolerance_counts_writable_servers(
    changed: dict[str, Any], may_lose: int | None, rules: list[str]
) -> None:
    """Each kind of fault is reported by its own rule."""
    view = ObjectStoreView("files", dict.fromkeys("abc", HEALTHY) | changed, {"a": 0, "b": 1, "c": 2}, 2)

    assert (view.may_lose, [rule.id for rule in RULES for _ in rule.evaluate(view)]) == (may_lose, rules)


def test_object_store_without_an_operator_key_is_not_probed() -> None:
    """Its first deployment has not created its keys yet."""
    fleet = Fleet.from_variables(derive_inventory(clouds.hosts()).variables)

    assert not list_object_stores(fleet, ProbeCredentials(""))
    assert list(list_object_stores(fleet, ProbeCredentials("", passwords={"files/operator": "x"}))) == ["files"]


@pytest.mark.parametrize(("missing_at", "verdict"), [("", "pass"), ("far", "fail")])
def test_smoke_tests_require_the_uploaded_bytes_back(
    monkeypatch: pytest.MonkeyPatch, missing_at: str, verdict: str
) -> None:
    """An acknowledged upload is not enough to pass, and the test objects are deleted in both cases."""
    objects: dict[str, bytes] = {}
    monkeypatch.setattr(object_store, "put_object", lambda _web, _at, name, content: objects.update({name: content}))
    monkeypatch.setattr(
        object_store, "get_local_object", lambda _web, at, name: None if at.site == missing_at else objects[name]
    )
    monkeypatch.setattr(object_store, "delete_object", lambda _web, _at, name: objects.pop(name))
    monkeypatch.setattr(SmokeTestContext, "submit_test_form", lambda *_: ReceiptReading("1", "east", "east"))
    monkeypatch.setattr(app, "fetch_scan", lambda *_: HttpResponse(200, b"" if missing_at else app.TEST_SCAN))
    fleet = Fleet.from_variables(
        derive_inventory(clouds.hosts(permits=clouds.service("app", uses=["files"]))).variables
    )
    tools = SmokeTestContext(
        fleet, ProbeCredentials("", passwords={"files/operator": "x"}), ProbeClient(None, 1.0), 1.0
    )

    results = run_smoke_tests((*object_store._list_replication_tests(tools), *app._list_scan_tests(tools)), 0.0)

    assert [(result.rule, result.verdict) for result in results] == [("V20", verdict)] * 3 + [("V21", verdict)] * 2
    assert not objects
