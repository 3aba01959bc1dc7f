"""Tests of `govcloud protect test` on a fake site, whose guests behave according to their restored disks."""

import base64
import io
import json
import signal
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from commands.protect.boot_tests import run_tests
from govcloud.console import Console
from govcloud.interrupts import SIGNALS
from govcloud.parallel import NoAnswer
from govcloud.polling import poll
from govcloud.text import Text
from operations.isolated_failover import removal
from operations.protection import movers, prober
from playbooks.controller.calls import CallFailed
from playbooks.controller.deployed_cloud import open_cloud
from playbooks.host.prober import NO_CONNECTION, AwaitGuest, GuestAddress, JoinNetwork
from stacks.isolated_network import resources
from stacks.recovery_points.catalogue import list_site_points
from tests.stacks.recovery_points.booting_site import BootingSite, describe_guest
from tests.topology.estate_town import ARCHIVE, REGISTRY, make_server_id, write_estate_town

CLOUD, SYSTEM = "oldtown", b"system"
DATABASE, WEB, STORE = (describe_guest(make_server_id(n), f"192.168.{n}.{n + 1}") for n in (1, 2, 3))
PROBE = {
    "ready": "/ready",
    "write": [{"post": "/add", "body": "{mark}"}],
    "read": [{"get": "/all", "contains": "{mark}"}],
}
WITH_PROBE = {f"{REGISTRY}.probe": PROBE}


class Killed(BaseException):
    """The controller's death."""


class Town:
    """The target site, and the prober in it. A guest boots if its root disk is `SYSTEM`.

    Its data disk says what it serves: `ledger`, `forgetful` (it loses writes), `broken`, or nothing.
    """

    def __init__(self, folder: Path) -> None:
        self.folder, self.site = folder, BootingSite("west", folder)
        self.records, self.requests, self.seen_up = b"", [], []
        self.on_boot = lambda: None

    def add_points(self, root: bytes = SYSTEM, service: bytes = b"ledger", **fields: Any) -> None:
        self.site.add_point(CLOUD, DATABASE, root, b"tables", **fields)
        self.site.add_point(CLOUD, WEB, SYSTEM, service, **fields)

    def test(self, *changes: dict[str, Any], at: str = "", only_due: bool = False) -> dict[str, Any]:
        """Run the command, check that it leaves nothing behind, and return its document."""
        before, out = self.site.list_ids(), io.StringIO()
        console = Console(as_json=True, out=out)
        code = run_tests(console, write_estate_town(self.folder, *changes), (), at, only_due=only_due)
        assert self.site.list_ids() == before
        document = json.loads(out.getvalue())
        assert document["exit_code"] == code
        return document

    def list_notes(self) -> list[str]:
        return [
            point.get_result("tested") for points in list_site_points(self.site, CLOUD).values() for point in points
        ]

    def close(self) -> None:
        """The prober has no connection."""

    @contextmanager
    def start(self, _host: str, call: AwaitGuest) -> Iterator[Any]:
        def resume() -> str:
            self.on_boot()
            self.seen_up.append((call.addresses[0].address, len(self.site.started)))
            return "ping" if self._read_disks(call.addresses[0])[0] == SYSTEM else ""

        yield SimpleNamespace(wait_for_pause=lambda: None, resume=resume)

    def call(self, host: str, call: Any, _seconds: float) -> str | None:
        if isinstance(call, JoinNetwork):
            return None
        service = self._read_disks(call.guest)[1]
        if service not in {b"ledger", b"forgetful", b"broken"}:
            raise CallFailed(host, NO_CONNECTION, "Connection refused")
        self.requests.append(call.request)
        self.records += call.request.partition(b"\r\n\r\n")[2] if service == b"ledger" else b""
        status = b"503" if service == b"broken" else b"201" if call.request.startswith(b"POST") else b"200"
        return base64.b64encode(b"HTTP/1.0 %b -\r\n\r\nrecords: %b" % (status, self.records)).decode()

    def _read_disks(self, guest: GuestAddress) -> list[bytes]:
        ports = {port["mac_address"]: port for port in self.site.rows["ports"].values()}
        port, nic = ports[guest.mac], ports[guest.nic]
        assert nic["device_id"]
        assert port["fixed_ips"] == [{"subnet_id": nic["fixed_ips"][0]["subnet_id"], "ip_address": guest.address}]
        assert self.site.rows["subnets"][port["fixed_ips"][0]["subnet_id"]]["enable_dhcp"]
        return self.site.read_disks(self.site.rows["servers"][port["device_id"]])


@pytest.fixture
def town(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Town]:
    made = Town(tmp_path)
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    monkeypatch.setenv("GOVCLOUD_FAULTS", "production")  # a lab of this name may be running
    for module in (movers, removal):
        monkeypatch.setattr(module, "connect_to_site", lambda *_: made.site)
    monkeypatch.setattr(movers.MoverFleet, "user_data", "")
    monkeypatch.setattr(movers.MoverFleet, "log_in", lambda *_: (made, ""))
    monkeypatch.setattr(resources, "POLL_INTERVAL_S", 0)
    monkeypatch.setattr(prober, "poll", lambda *_: poll(0, 0))
    handlers = {number: signal.getsignal(number) for number in SIGNALS}
    yield made
    for number, handler in handlers.items():
        signal.signal(number, handler)


def test_points_boot_in_order_and_pass_the_probe(town: Town) -> None:
    """The prober is the first server, so each guest was started only after the one before it was up."""
    town.add_points()
    (report,) = town.test(WITH_PROBE)["tests"]
    assert (report["verdict"], report["isolation"], report["resources"]) == ("pass", "pass", "removed")
    assert town.seen_up == [("192.168.1.2", 2), ("192.168.2.3", 3)]
    assert town.list_notes() == ["pass", "pass"]
    assert town.records
    assert all(b"\r\nHost: 192.168.2.3:1521\r\n" in request for request in town.requests if request)
    assert "guest 192.168.2.3" in Path(report["folder"], "report.txt").read_text()


@pytest.mark.parametrize(
    ("root", "service", "changes", "verdict"),
    [
        (SYSTEM, b"broken", {}, "pass"),
        (b"garbage", b"ledger", {}, "fail"),
        (SYSTEM, b"nothing", {}, "fail"),
        (SYSTEM, b"broken", WITH_PROBE, "fail"),
        (SYSTEM, b"forgetful", WITH_PROBE, "fail"),
        (SYSTEM, b"ledger", {f"{REGISTRY}.port": None}, "unknown"),
        (SYSTEM, b"ledger", {f"{REGISTRY}.needs": {"files": {"application": "health-archive"}}}, "unknown"),
    ],
)
def test_verdict_follows_the_guests_and_what_can_be_checked(town: Town, root, service, changes, verdict) -> None:
    town.add_points(root, service)
    document = town.test(changes)
    (application,) = document["tests"][0]["applications"]
    assert (application["verdict"], bool(application["reason"])) == (verdict, verdict != "pass")
    assert document["exit_code"] == {"pass": 0, "fail": 1, "unknown": 6}[verdict]
    assert town.list_notes() == [verdict, verdict]


def test_needed_application_boots_first_and_is_tested_once(town: Town) -> None:
    town.add_points()
    town.site.add_point(CLOUD, STORE, SYSTEM, b"ledger")
    needs = {f"{REGISTRY}.needs": {"files": {"application": "health-archive"}}}
    (report,) = town.test(needs | {f"{ARCHIVE}.protect": {"to": "west"}, f"{ARCHIVE}.port": 80})["tests"]
    assert [(one["name"], one["verdict"]) for one in report["applications"]] == [
        ("health-archive", "pass"),
        ("health-registry", "pass"),
    ]


def test_chosen_time_boots_the_point_from_before_the_damage(town: Town) -> None:
    town.add_points(taken=datetime.now(UTC) - timedelta(hours=2))
    town.add_points(b"ransomed")
    assert [town.test(at=at)["exit_code"] for at in ("", "1h ago")] == [1, 0]
    assert town.list_notes() == ["pass", "fail", "pass", "fail"]
    assert town.test(at="3h ago")["errors"]["health-registry"]["code"] == "recovery-point-missing"


def test_only_applications_without_a_recent_pass_are_due(town: Town) -> None:
    town.add_points()
    assert [len(town.test(only_due=True)["tests"]) for _ in range(2)] == [1, 0]
    noted = next(row for row in town.site.rows["snapshots"].values() if "tested" in row["metadata"])
    noted["metadata"]["tested"] = f"pass {(datetime.now(UTC) - timedelta(days=16)).isoformat()}"
    assert len(town.test(only_due=True)["tests"]) == 1


def test_failure_stays_and_is_due_until_a_pass_overrules_it(town: Town) -> None:
    town.add_points()
    town.test()
    town.add_points(SYSTEM, b"nothing")
    assert [town.test()["exit_code"], town.test({f"{REGISTRY}.port": None}, only_due=True)["exit_code"]] == [1, 6]
    assert town.list_notes() == ["pass", "fail"] * 2


def find_row(site: BootingSite, collection: str, suffix: str) -> dict[str, Any]:
    return next(row for row in site.rows[collection].values() if row["name"].endswith(suffix))


def open_group(site: BootingSite, suffix: str, peer: str) -> None:
    rule = {"direction": "egress", "ethertype": "IPv4", "remote_ip_prefix": peer}
    site._add_rule(security_group_id=find_row(site, "security_groups", suffix)["id"], **rule)


def add_router_port(site: BootingSite, network: str, router: str) -> None:
    fields = {"device_id": router, "device_owner": "network:router_interface"}
    site.create("ports", {"network_id": find_row(site, "networks", network)["id"], **fields})


@pytest.mark.parametrize(
    "weaken",
    [
        lambda site: open_group(site, "-inside", "169.254.169.254/32"),
        lambda site: open_group(site, "-inside", "192.168.1.0/24"),
        lambda site: open_group(site, "-login", "192.168.1.2/32"),
        lambda site: find_row(site, "ports", "port-192.168.1.2").update(port_security_enabled=False),
        lambda site: find_row(site, "networks", "network-192.168.1").update(shared=True),
        lambda site: add_router_port(site, "transfer", find_row(site, "routers", "-inside")["id"]),
        lambda site: site.hidden.add(find_row(site, "ports", "port-192.168.1.2")["id"]),
    ],
)
def test_no_guest_starts_in_a_network_that_is_not_isolated(town: Town, weaken) -> None:
    def interfere(method: str, path: str) -> None:
        if (method, path) == ("POST", "/volumes") and not weakened:
            weakened.append(weaken(town.site))
        elif method == "DELETE":
            town.site.hidden.clear()

    town.add_points()
    town.site.before, weakened = interfere, []
    (report,) = town.test()["tests"]
    assert (report["verdict"], report["isolation"], len(town.site.started)) == ("fail", "fail", 1)
    assert town.list_notes() == ["unknown", "unknown"]


def test_needed_quota_is_checked_before_anything_is_created(town: Town) -> None:
    town.add_points()
    town.site.limits["maxTotalCores"] = 4
    assert town.test()["errors"]["health-registry"]["code"] == "test-failover-quota-short"
    assert (town.site.started, town.list_notes()) == ([], ["", ""])
    town.site.limits["maxTotalCores"] = 5
    assert town.test()["ok"]


def test_lost_prober_is_no_failure_of_the_point(town: Town, monkeypatch: pytest.MonkeyPatch) -> None:
    def lose_requests(host: str, call: Any, seconds: float, answer=town.call) -> str | None:
        if getattr(call, "request", b""):
            raise NoAnswer(Text("gone", "失联"), code="ssh-connection-closed")
        return answer(host, call, seconds)

    town.add_points()
    monkeypatch.setattr(town, "call", lose_requests)
    assert town.test(WITH_PROBE)["tests"][0]["verdict"] == "unknown"
    assert town.list_notes() == ["unknown", "unknown"]


def test_ctrl_c_removes_the_test_and_keeps_an_earlier_pass(town: Town) -> None:
    """It also ends the series, so the archive is not tested."""
    town.add_points()
    town.test()
    town.on_boot = lambda: signal.raise_signal(signal.SIGTERM)
    document = town.test({f"{ARCHIVE}.protect": {"to": "west"}})
    assert (document["exit_code"], document["errors"], town.list_notes()) == (130, {}, ["pass", "pass"])


def test_killed_test_is_removed_by_the_command_for_test_failovers(town: Town) -> None:
    def die(*_: str) -> None:
        town.site.before = die
        raise Killed

    town.add_points()
    town.on_boot, before = die, town.site.list_ids()
    with pytest.raises(Killed):
        town.test()
    town.site.before = lambda *_: None
    assert town.site.rows["routers"]
    outcome = removal.remove_test_failovers(open_cloud(write_estate_town(town.folder), print), with_kept=True)
    assert (len(outcome.removed), outcome.errors, town.site.list_ids()) == (1, [], before)
