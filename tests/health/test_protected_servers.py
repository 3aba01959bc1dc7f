"""A server is protected only by a recent point and a test boot, and every report says the same."""

import io
import subprocess
import sys

import pytest
from rich.cells import cell_len

from commands.dashboard.page import render_dashboard
from commands.protect.status import show_status
from commands.status.summary import summarize_status
from govcloud.console import Console
from govcloud.errors import AnswerNo
from govcloud.text import Text
from health.probes.exporter import parse_samples
from health.protected_servers import check_servers
from inventories.protected_servers import record_copy_error
from operations.live.monitor import CloudMonitor
from operations.protection.metrics import METRICS, render_copy_metrics
from operations.readiness.data import check_protection
from operations.readiness.evidence import collect_evidence
from stacks.recovery_points.catalogue import count_kept, list_points, open_points, prune_points
from tests.commands.status.test_health import printed
from tests.health.copied_town import DAY_S, FIRST, SECOND, CopiedTown
from tests.topology.estate_town import ARCHIVE, REGISTRY

PASSED, FAILED, DAMAGED = {"tested": ("pass", 50)}, {"tested": ("fail", 20)}, {"verified": ("fail", 5)}
CASES = [
    ("tested", [(899 - 60, PASSED)]),
    ("tested", [(9000, PASSED), (-30, {})]),
    ("tested", [(9000, {"tested": ("fail", 99)}), (60, PASSED)]),
    ("tested", [(9000, PASSED), (60, {"tested": ("unknown", 5)})]),
    ("tested", [(120, PASSED), (60, DAMAGED)]),
    ("no-point", []),
    ("too-old", [(901, PASSED)]),
    ("future", [(60, PASSED), (-3600, {})]),
    ("damaged", [(901, PASSED), (60, DAMAGED)]),
    ("failed-over", [(120, {"failed_over": ("running", 9)}), (60, PASSED)]),
    ("untested", [(60, {"verified": ("pass", 5), "tested": ("unknown", 5)})]),
    ("untested", [(120, PASSED | DAMAGED), (60, {})]),
    ("test-overdue", [(40 * DAY_S, {"tested": ("pass", 30 * DAY_S + 1)}), (60, {})]),
    ("test-overdue", [(60, {"tested": ("pass", -3600)})]),
    ("test-failed", [(120, PASSED), (60, FAILED)]),
    ("test-failed", [(120, FAILED), (60, PASSED)]),
    ("test-failed", [(120, {"tested": ("pass", 1)}), (60, FAILED)]),
]


@pytest.fixture
def town(tmp_path, monkeypatch):
    return CopiedTown(tmp_path, monkeypatch)


def judge(town):
    return [one.cause.name for one in check_servers(town.open()).servers]


@pytest.mark.parametrize(("cause", "points"), CASES)
def test_points_and_notes_decide_the_cause(town, cause, points):
    town.add_point(SECOND, 10, **PASSED)
    for age_s, notes in points:
        town.add_point(FIRST, age_s, **notes)
    report = check_servers(town.open())

    assert [one.cause.name for one in report.servers] == [cause, "tested"]
    assert (report.exit_code == 0, report.protection[0].is_pass) == (cause == "tested",) * 2


def test_point_that_lost_a_snapshot_does_not_count(town):
    del town.west.rows["snapshots"][town.add_point(FIRST, 10, **PASSED)[1]]

    assert judge(town)[0] == "damaged"


def test_failed_test_survives_pruning_and_an_inconclusive_test(town):
    """Otherwise the older pass would count again."""
    town.add_point(FIRST, 20 * DAY_S, tested=("pass", 20 * DAY_S))
    town.add_point(FIRST, 20 * DAY_S - 1, tested=("fail", 19 * DAY_S))
    for age_s in (*range(12 * DAY_S, DAY_S, -DAY_S), *range(9 * 3600, 0, -3600), 4, 3, 2, 1):
        town.add_point(FIRST, age_s, tested=("unknown", age_s))
    prune_points(storage := open_points(town.west, "oldtown", FIRST), 7 * DAY_S)

    assert judge(town)[0] == "test-failed"
    assert count_kept(7 * DAY_S) - 6 <= len(list_points(storage)) <= count_kept(7 * DAY_S) < town.count


def test_error_of_the_last_copy_explains_only_a_missing_point(town):
    town.add_point(SECOND, 10, **PASSED)
    deployed = town.open()
    deployed.home.make()
    for server in deployed.list_protected_servers():
        record_copy_error(
            deployed.home, server, AnswerNo(Text("it needs a pause", "需暂停"), code="server-needs-pause")
        )
    code, document = town.run(show_status, ())

    assert (code, judge(town)) == (1, ["copy-failed", "tested"])
    assert document["servers"][FIRST]["error"]["code"] == "server-needs-pause"


def test_unreadable_points_are_unknown_everywhere(town):
    """One edited manifest does not hide the other servers."""
    first, _ = (town.add_point(server, 10, **PASSED) for server in (FIRST, SECOND))
    town.change({ARCHIVE: None})
    assert (town.run(show_status, ())[0], list(check_protection(collect_evidence(town.open())))) == (0, [])

    town.west.rows["snapshots"][first[0]]["metadata"]["manifest_000"] = "edited"
    assert judge(town) == ["unknown", "tested"]
    town.lost.add("west")
    status = town.read_status()

    assert (town.run(show_status, ())[0], judge(town)) == (5, ["unknown", "unknown"])
    assert [one.verdict for one in check_protection(collect_evidence(town.open()))] == ["unknown"]
    assert status.document()["applications"]["health-registry"]["protection"] == "unverified"
    assert [one.verdict for one in summarize_status(status, town.path).problems] == ["warning"]


def test_status_warns_of_broken_copies_without_failing(town):
    """Copies that have not begun are no warning, like any unprotected application. A dependent one follows."""
    town.change({f"{ARCHIVE}.protect": {"to": "west"}, f"{ARCHIVE}.needs": {"db": {"application": "health-registry"}}})
    town.add_point(town.open().list_protected_servers()[-1].id, 10, **PASSED)

    def observe():
        status = town.read_status()
        states = [one["protection"] for one in status.document()["applications"].values()]
        return status.exit_code, states, len(summarize_status(status, town.path).problems)

    assert observe() == (0, ["unprotected"] * 2, 0)
    for server in (FIRST, SECOND):
        town.add_point(server, 7300, **PASSED)
    assert observe() == (0, ["unprotected"] * 2, 1)
    assert "2h01m" in printed(town.read_status(), "zh")
    assert [one.verdict for one in check_protection(collect_evidence(town.open()))] == ["fail"] * 2
    for server in (FIRST, SECOND):
        town.add_point(server, 10)
    assert observe() == (0, ["protected"] * 2, 0)


def test_cloud_without_protect_neither_imports_nor_asks(town):
    town.change({f"{REGISTRY}.protect": None})
    town.west.before = town.east.before = lambda *request: pytest.fail(str(request))
    program = "import sys, commands.status.health, health.status.cloud; print(*sys.modules)"
    modules = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True, timeout=120)

    assert town.read_status().servers is None
    assert "recovery_points" not in modules.stdout


@pytest.mark.parametrize("lang", ["en", "zh"])
def test_one_application_is_listed_with_its_points(town, lang):
    for age_s, notes in ((7300, PASSED), (200, {"verified": ("pass", 9)}), (100, DAMAGED)):
        town.add_point(FIRST, age_s, **notes)
    found, out = town.run(show_status, ["health-registry"])[1]["servers"][FIRST], io.StringIO()
    show_status(Console(lang, out=out), town.path, ["health-registry"])

    assert [point["usable"] for point in found["points"]] == [True, True, False]
    assert (found["newest"], found["oldest"]) == (found["points"][1]["taken"], found["points"][0]["taken"])
    assert (200 <= found["age_s"] < 260, found["verified"]["result"], found["cause"]) == (True, "fail", "tested")
    assert out.getvalue().count(" UTC") == 3
    assert max(map(cell_len, out.getvalue().splitlines())) <= 100


def test_dashboard_shows_the_real_rpo_while_it_is_current(town, monkeypatch):
    for server, age_s in ((FIRST, 10), (SECOND, 425)):
        town.add_point(server, age_s, **PASSED)
    monitor = CloudMonitor(town.path)

    def render():
        for poller in (monitor.sites, monitor.servers, monitor.probes, monitor.status):
            poller.refresh()
            assert poller.error is None
        return render_dashboard(monitor, "en", "")

    assert "protected</b> <small>RPO 7 min" in render()
    monkeypatch.setattr("operations.live.monitor.MAX_SERVERS_AGE_S", 0)
    assert '"chip pass">protected' not in render()


def test_metrics_are_times_that_age_without_a_publisher(town):
    def read(server):
        samples = parse_samples(render_copy_metrics(report := check_servers(town.open())))
        values = {name: value for name, labels, value in samples if labels["server"] == server}
        return report.servers[0], [values.get(name) for name in METRICS]

    assert read(FIRST)[1] == [0, 900, None, 0]
    town.add_point(FIRST, 100)
    one, values = read(FIRST)
    assert values == [round(one.newest.timestamp()), 900, round(one.newest.timestamp() + DAY_S), 0]
    town.add_point(FIRST, 90, **PASSED)
    one, values = read(FIRST)
    assert values[2:] == [round(one.tested.at.timestamp() + 30 * DAY_S), 0]
    town.add_point(FIRST, -3600, **FAILED)
    assert read(FIRST)[1] == [0, 900, None, 1]
