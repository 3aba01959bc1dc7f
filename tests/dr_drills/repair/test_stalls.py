"""Which repair `recover` chooses for a host that answers but cannot write."""

from dataclasses import replace

import pytest

from dr_drills.repair.diagnosis import diagnose_cloud
from dr_drills.repair.progress import STALL_S, RecoveryProgress
from dr_drills.repair.state import PATRONI_UNIT, ClientImpact
from playbooks.host.host_report import DatabaseHostState, UnitState
from tests.dr_drills.repair.model import SERVICE, SILENT, ModelCloud, get_host
from tests.topology.planning.test_recovery import STATES
from topology.planning.cluster_state import Tristate

PRIMARY, STANDBY, ETCD = get_host("postgresql", "a"), get_host("postgresql", "b"), get_host("etcd", "a")
STALLED, FAILING, READ_ONLY = (
    {"volume_faults": {"/data": f"disk-{how}"}} for how in ("stalled", "failing", "read-only")
)
HUNG, WAITING = ({"database": DatabaseHostState(hang=f"{what}-hung")} for what in ("postgresql", "replication"))
SUSPENDED = {"units": {PATRONI_UNIT: UnitState(suspended=True)}}
STOPPED = {"units": {PATRONI_UNIT: UnitState("failed")}}


def diagnose(reports, served="no", situation="well", **cluster):
    state = ModelCloud.from_truth(STATES[situation][0]).observe()
    hosts = [
        replace(one, report=one.report and replace(one.report, **reports.get(one.name, {}))) for one in state.hosts
    ]
    worlds = {SERVICE: replace(state.worlds[SERVICE], holder_host=PRIMARY, **cluster)}
    clients = (ClientImpact(SERVICE, "postgresql", Tristate(served), SILENT, SERVICE),)
    return diagnose_cloud(replace(state, hosts=tuple(hosts), worlds=worlds, clients=clients))


def list_repairs(findings):
    return {one.where: one.repair.action for one in findings if one.repair}


@pytest.mark.parametrize("fault", [STALLED, FAILING, READ_ONLY, HUNG, WAITING])
def test_primary_moves_only_to_a_working_synchronous_standby(fault):
    """It stays if clients may be served, if the standby has the same fault, or if that is not synchronous."""
    (repair,) = (one.repair for one in diagnose({PRIMARY: fault}) if one.repair)

    assert (repair.action, repair.host, repair.to) == ("move-primary", PRIMARY, "b")
    assert list_repairs(diagnose({PRIMARY: fault}, "yes")) == list_repairs(diagnose({PRIMARY: fault}, "unknown")) == {}
    assert "move-primary" not in list_repairs(diagnose({PRIMARY: fault, STANDBY: fault})).values()
    assert "move-primary" not in list_repairs(diagnose({PRIMARY: fault}, copies=frozenset())).values()


@pytest.mark.parametrize(
    ("reports", "repairs"),
    [
        ({STANDBY: STALLED | STOPPED}, {}),
        ({STANDBY: FAILING | STOPPED}, {STANDBY: "reboot-server"}),
        ({ETCD: READ_ONLY}, {ETCD: "reboot-server"}),
        ({PRIMARY: HUNG | SUSPENDED}, {PRIMARY: "resume-service"}),
        ({PRIMARY: WAITING, STANDBY: HUNG}, {STANDBY: "restart-service"}),
        ({PRIMARY: HUNG, STANDBY: STALLED}, {PRIMARY: "restart-service"}),
    ],
)
def test_repair_addresses_the_cause_and_nothing_else(reports, repairs):
    """No unit is started on a faulty volume, and a primary is not restarted for its standby's hang."""
    assert list_repairs(diagnose(reports)) == repairs


def test_suspended_server_that_missed_a_promotion_is_not_resumed():
    """It may still believe that it is the primary."""
    findings = diagnose({PRIMARY: SUSPENDED}, outdated=frozenset("a"))

    assert list_repairs(findings) == {PRIMARY: "restart-service"}


def test_host_is_not_rebooted_after_another_site_took_over():
    """A reboot has the same limits as a start."""
    assert list_repairs(diagnose({STANDBY: FAILING}, situation="dr-leads")) == {}


def test_host_is_rebooted_only_once():
    """A volume that fails again is left to the operator."""
    progress, findings = RecoveryProgress(0), diagnose({STANDBY: FAILING})
    (due,) = progress.select_due(findings, 0)
    progress.record_attempts([due.repair], 0)

    assert not progress.select_due(findings, STALL_S / 2)
    assert not progress.should_wait(findings, STALL_S / 2)
