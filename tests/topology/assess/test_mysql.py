"""What `assess` predicts for MySQL."""

import pytest

from tests.lab.mysql_city import TOPOLOGY
from topology.assess.database_outcomes import DataLoss, Survival, predict_database_outcomes
from topology.failure_model.databases import list_healthy_states, predict_states_after_failures
from topology.failure_model.failure_state import Connectivity, FailureState
from topology.kinds.mysql import KIND, name_account
from topology.load import load_cloud

SITES = ("north", "south", "away")


def build_failures(lost=(), cut=()):
    near = {site: frozenset(one for one in SITES if one not in lost and {site, one} != set(cut)) for site in SITES}
    return FailureState(Connectivity({site: others for site, others in near.items() if site not in lost}), ())


def predict(*steps, strict=True):
    """Return the outcome of successive failures, starting with the primary at north."""
    model, _ = KIND.shape(load_cloud(TOPOLOGY), "content")
    model = model._replace(strict=strict)
    states = [state for state in list_healthy_states(model, build_failures()) if state.leader[0] == "north"]
    for failures in steps:
        states = predict_states_after_failures(model, states, failures)
    (outcome,) = predict_database_outcomes(model, states, steps[-1])
    return outcome.survival, outcome.leader, outcome.loss


@pytest.mark.parametrize(
    ("lost", "expected"),
    [
        (["north"], (Survival.ITSELF, "south", DataLoss.NONE)),
        (["away"], (Survival.ITSELF, "north", DataLoss.NONE)),
        (["south", "away"], (Survival.PERSON, "north", DataLoss.NONE)),
        (["north", "away"], (Survival.PERSON, "south", DataLoss.UNSENT)),
        (["north", "south"], (Survival.PERSON, "away", DataLoss.UNSENT)),
    ],
)
def test_only_the_primary_is_sure_to_have_every_write_when_two_sites_fail(lost, expected) -> None:
    """A synchronous standby of PostgreSQL would have them too."""
    assert predict(build_failures(lost)) == expected


@pytest.mark.parametrize("first", ["north", "south"])
@pytest.mark.parametrize(("strict", "loss"), [(True, DataLoss.NONE), (False, DataLoss.UNSENT)])
def test_dr_member_has_every_write_after_one_site_and_then_the_other(first, strict, loss) -> None:
    """Only commits that wait for a second disk give this; otherwise the DR member may have had them in memory."""
    steps = build_failures([first]), build_failures(["north", "south"])
    assert predict(*steps, strict=strict) == (Survival.PERSON, "away", loss)


def test_a_member_that_a_partition_expelled_is_not_elected_afterwards() -> None:
    """It still reaches the DR member, but the two are no majority of the group."""
    cut = ("north", "south")
    assert predict(build_failures(cut=cut))[:2] == (Survival.ITSELF, "north")
    assert predict(build_failures(cut=cut), build_failures(["north"], cut))[0] is Survival.PERSON


def test_long_database_names_get_distinct_accounts_that_mysql_accepts() -> None:
    """MySQL allows 32 characters."""
    accounts = {name_account("a" * 40 + end) for end in "xy"}
    assert [len(one) for one in accounts] == [32, 32]
