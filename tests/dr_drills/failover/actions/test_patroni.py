"""Changes through Patroni's REST API, against a scripted server."""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from typing import Any

import pytest

from dr_drills.failover.actions import patroni
from dr_drills.failover.actions.errors import Refused
from dr_drills.failover.actions.tools import ActionTools
from dr_drills.failover.observe.keys import PatroniKeys
from govcloud.parallel import NoAnswer
from health.probes import patroni as probe
from playbooks.host.etcd_api import EtcdKeyValue
from tests.dr_drills import city
from tests.dr_drills.error_codes import raises_code
from tests.dr_drills.failover.actions.scripted import CONTEXT, HEALTHY, LOST, step, tools
from tests.dr_drills.pretence import certified, serving
from topology.planning.city_rules import SWITCH
from topology.planning.dr_rules import DEMOTE_DR, DR_TAKES_OVER, PROMOTE_DR
from topology.planning.steps import PlanContext

SYNC = f'{{"leader": "{city.PRIMARY}", "sync_standby": "{city.STANDBY}"}}'


@contextmanager
def local_patroni(
    patch: pytest.MonkeyPatch, status: int = 200
) -> Iterator[tuple[ActionTools, list[tuple[str, str, Any]]]]:
    """Yield action tools whose servers all point to one local server, and the requests that it receives."""
    requests: list[tuple[str, str, Any]] = []

    def handle(method: str, path: str, body: Any) -> tuple[int, Any]:
        if method == "GET":
            return 200, {"role": "primary", "state": "running"}
        requests.append((method, path, body))
        return status, "because"

    action_tools = tools()
    database = action_tools.database
    assert database.dr is not None
    here = [replace(c, servers=tuple(replace(p, address="127.0.0.1") for p in c.servers)) for c in database.clusters]
    action_tools.database = replace(database, city=here[0], dr=here[1])
    with serving(handle, certified("127.0.0.1"), client=True) as port:
        patch.setattr(patroni, "PORT", port)
        patch.setattr(probe, "PORT", port)
        yield action_tools, requests


def held(leader: str = city.PRIMARY) -> PatroniKeys:
    return PatroniKeys("citizen-db", 9, {"leader": EtcdKeyValue(leader, 3), "sync": EtcdKeyValue(SYNC, 4)})


@pytest.mark.parametrize(("rule", "waiver"), [(PROMOTE_DR, {"second_site_waived": True}), (DR_TAKES_OVER, {})])
def test_dr_promotion_removes_standby_configuration(monkeypatch: pytest.MonkeyPatch, rule, waiver) -> None:
    """Only an approved one lets the DR site commit alone. A new timeline begins, so comparisons are discarded."""
    with local_patroni(monkeypatch) as (action_tools, requests):
        action_tools.record_evidence(action_tools.service_evidence.with_fork_result(forked=False))
        patroni.promote_dr(action_tools, LOST, CONTEXT, step(rule, "changle"))

    assert requests == [
        ("PATCH", "/config", {"standby_cluster": None, "slots": {"citizen_db_city": {"type": "physical"}}, **waiver})
    ]
    assert action_tools.service_evidence.forked is None


def test_dr_demotion_restores_declared_standby_configuration(monkeypatch: pytest.MonkeyPatch) -> None:
    """It replicates from all servers at the active sites, through a slot."""
    with local_patroni(monkeypatch) as (action_tools, requests):
        patroni.demote_dr(action_tools, LOST, CONTEXT, step(DEMOTE_DR, "changle"))

    source = requests[0][2]["standby_cluster"]
    assert (source["port"], source["primary_slot_name"]) == (5432, "citizen_db_changle")
    assert len(source["host"].split(",")) == 2


@pytest.mark.parametrize(("status", "failure"), [(401, Refused), (412, Refused), (503, NoAnswer)])
def test_patroni_error_is_reported_with_its_message(
    status: int, failure: type[Exception], monkeypatch: pytest.MonkeyPatch
) -> None:
    """A rejection is final, but after a server error the outcome is unknown."""
    with local_patroni(monkeypatch, status) as (action_tools, _), pytest.raises(failure, match="because"):
        patroni.promote_dr(action_tools, LOST, CONTEXT, step(PROMOTE_DR, "changle"))


@pytest.mark.parametrize(("leader", "wanted"), [(city.PRIMARY, 1), (city.STANDBY, 0)])
def test_switchover_names_leader_and_candidate_once(leader: str, wanted: int, monkeypatch: pytest.MonkeyPatch) -> None:
    """No request is sent once the target site is primary."""
    monkeypatch.setattr(patroni, "read_from_first_member", lambda *_: ("", held(leader)))
    with local_patroni(monkeypatch) as (action_tools, requests):
        patroni.switch_over(action_tools, HEALTHY, PlanContext((), "anxi"), step(SWITCH))

    order = {"leader": city.PRIMARY, "candidate": city.STANDBY}
    assert requests == [("POST", "/switchover", order)] * wanted


def test_candidate_without_synchronous_standby_is_refused() -> None:
    """The error names the synchronous standbys."""
    with raises_code(Refused, "sync-standby-missing", f": {city.STANDBY}"):
        patroni.choose_candidate(tools().database.city, held(), "donghai", synchronous=True)
