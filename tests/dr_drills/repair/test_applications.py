"""What `recover` finds and repairs on the hosts of a managed application."""

from dataclasses import replace

import pytest

from dr_drills.repair import client_probes
from dr_drills.repair.diagnosis import diagnose_cloud
from dr_drills.repair.observe import drop_untrusted_state
from dr_drills.repair.progress import STALL_S, RecoveryProgress
from dr_drills.repair.state import ETCD_UNIT, CloudState, HostState, Repair, RepairAction
from govcloud.parallel import NoAnswer
from govcloud.text import Text
from health.probes.application_agent import InstanceReading, InstanceState
from health.verdicts import CheckResult, Verdict
from inventories.fleet import Host
from inventories.units import list_units
from playbooks.host.host_report import DatabaseHostState, HostReport, UnitState
from tests.dr_drills.pretence import KEYS
from tests.health.status.test_applications import EAST, TRACKER, build_cloud

AGENT, PROXY = "govcloud-application.service", "haproxy.service"
WHY = Text("why", "原因")


def get_host() -> Host:
    return build_cloud("one")[0].get_host(EAST)


def build_state(state: InstanceState, *rules: str, stopped: str = "") -> CloudState:
    units = {name: UnitState("inactive" if name == stopped else "active") for name in list_units(get_host())}
    checks = tuple(CheckResult(rule, Verdict.FAIL, TRACKER, EAST if rule == "S32" else "", WHY) for rule in rules)
    return CloudState(
        (HostState(get_host(), HostReport(units)),), checks=checks, instances={EAST: InstanceReading(state)}
    )


@pytest.mark.parametrize("unit", [AGENT, PROXY])
def test_stopped_platform_unit_is_started_and_the_program_is_not(unit: str) -> None:
    """Starting the program's own units could run a single instance twice."""
    (finding,) = diagnose_cloud(build_state(InstanceState.FAILED, "S32", stopped=unit))

    assert finding.repair == Repair(RepairAction.START_SERVICE, EAST, unit)
    assert not set(get_host().application.units) & set(list_units(get_host()))


def test_stopped_server_of_an_application_is_started() -> None:
    """The lease, not the server's power state, keeps a single instance from running twice."""
    (finding,) = diagnose_cloud(CloudState((HostState(get_host(), None, "SHUTOFF"),)))

    assert finding.repair == Repair(RepairAction.START_SERVER, EAST)


def test_failing_program_is_named_unless_its_database_is_down() -> None:
    """A standby is not a problem."""
    (finding,) = diagnose_cloud(build_state(InstanceState.FAILED, "S32"))
    assert (finding.id, finding.where, finding.repair) == ("application-failing", EAST, None)
    assert "-u tracker.service" in finding.command

    assert all(one.is_symptom for one in diagnose_cloud(build_state(InstanceState.FAILED, "S32", "S35")))
    assert diagnose_cloud(build_state(InstanceState.STANDBY)) == ()


@pytest.mark.parametrize(
    ("state", "rules", "seconds", "waits"),
    [
        (InstanceState.STARTING, ("S32",), STALL_S + 1, True),
        (InstanceState.FAILED, ("S32",), STALL_S + 1, False),
        (InstanceState.FAILED, ("S32", "S37"), STALL_S - 1, True),
        (InstanceState.READY, ("S37",), 1, False),
    ],
)
def test_wait_allows_for_a_slow_start(state: InstanceState, rules: tuple[str], seconds: float, *, waits: bool) -> None:
    """A failed job neither causes a wait nor ends the wait for something else."""
    assert RecoveryProgress(0).should_wait(diagnose_cloud(build_state(state, *rules)), seconds) is waits


def test_application_host_cannot_report_a_database_or_etcd() -> None:
    """A department may run its own etcd or Patroni there. A database host's report is unchanged."""
    report = HostReport({ETCD_UNIT: UnitState(), AGENT: UnitState()}, etcd_has_data=False, database=DatabaseHostState())

    assert drop_untrusted_state(get_host(), report) == HostReport({AGENT: UnitState()})
    assert drop_untrusted_state(build_cloud("one")[0].of_kind("postgresql")[0], report) == report


def test_ready_application_is_not_served_without_its_database(monkeypatch: pytest.MonkeyPatch) -> None:
    """The readiness path may answer without using the database."""

    def refuse(*_: object) -> None:
        raise NoAnswer(WHY)

    fleet, keys = build_cloud("one")[0], replace(KEYS, passwords={"application/govcloud_probe": "secret"})
    monkeypatch.setattr(client_probes, "_request_by_name", lambda *_: None)
    for write, served in ((lambda *_: None, "yes"), (refuse, "no")):
        monkeypatch.setattr(client_probes, "make_test_write", write)
        impacts = {one.service: one.served for one in client_probes.probe_clients(fleet, keys, None)}
        assert impacts == dict.fromkeys(("citizen-db", TRACKER, "roads-portal"), served)
