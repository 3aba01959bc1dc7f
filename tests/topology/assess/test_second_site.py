"""What `assess` predicts for a PostgreSQL database whose commits always wait for a second site."""

from pathlib import Path

import pytest

from tests.topology.model.test_defaults import write_city
from topology.assess.database_outcomes import DataLoss, Survival, predict_database_outcomes
from topology.assess.server_changes import predict_write_pause
from topology.failure_model.databases import list_healthy_states, predict_states_after_failures
from topology.failure_model.failure_state import Connectivity, FailureState, ServerSlot
from topology.kinds.postgresql import build_database_model
from topology.load import load_cloud

SITES = frozenset({"east", "west", "remote"})
NO_DR = {"placement": {"east": 1, "west": 1}}
TWO_AT_EAST = {"placement": {"east": 2, "west": 1, "remote": 1}}


def lose(*sites: str, hosts: tuple[str, ...] = ()) -> FailureState:
    left = SITES - {*sites}
    return FailureState(Connectivity(dict.fromkeys(left, left)), tuple(ServerSlot("database", one) for one in hosts))


@pytest.mark.parametrize(
    ("rpo", "database", "steps", "expected"),
    [
        ("0s", {}, [lose("west")], (Survival.ITSELF, "east", DataLoss.NONE)),
        ("0s", {}, [lose("west"), lose("west", "east")], (Survival.PERSON, "remote", DataLoss.NONE)),
        ("0s", {}, [lose("east"), lose("west", "east")], (Survival.PERSON, "remote", DataLoss.NONE)),
        ("0s", TWO_AT_EAST, [lose("west"), lose("west", "east")], (Survival.PERSON, "remote", DataLoss.NONE)),
        ("1s", {}, [lose("west"), lose("west", "east")], (Survival.PERSON, "remote", DataLoss.UNSENT)),
        ("0s", {}, [lose("west", "east")], (Survival.PERSON, "remote", DataLoss.UNSENT)),
        ("0s", {}, [lose(hosts=("west", "remote"))], (Survival.PERSON, "east", DataLoss.NONE)),
        ("0s", NO_DR, [lose("west")], (Survival.PERSON, "east", DataLoss.NONE)),
        ("0s", NO_DR, [lose("east")], (Survival.PERSON, "west", DataLoss.NONE)),
        ("1s", NO_DR, [lose("east")], (Survival.ITSELF, "west", DataLoss.NONE)),
    ],
)
def test_commits_wait_for_the_dr_site_or_for_an_approval(tmp_path: Path, rpo, database, steps, expected) -> None:
    """The primary starts at east. The rows with an RPO of 1 s are the controls."""
    model, _ = build_database_model(load_cloud(write_city(tmp_path, {"rpo": rpo}, database)), "records")
    states = frozenset(state for state in list_healthy_states(model, lose()) if state.leader[0] == "east")
    for failures in steps:
        states = predict_states_after_failures(model, states, failures)

    outcomes = predict_database_outcomes(model, states, steps[-1])

    assert {(one.survival, one.leader, one.loss) for one in outcomes} == {expected}


@pytest.mark.parametrize(("rpo", "database", "stops"), [("0s", {}, False), ("0s", NO_DR, True), ("1s", NO_DR, False)])
def test_restart_stops_writes_only_without_a_third_site(tmp_path: Path, rpo, database, stops) -> None:
    """The DR standby confirms commits while the other active site's server restarts."""
    pause = predict_write_pause(load_cloud(write_city(tmp_path, {"rpo": rpo}, database)), "records")

    assert pause is not None
    assert (pause.seconds is None) == stops
