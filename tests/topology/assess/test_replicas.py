"""Tests of the predicted failure outcomes of an object store."""

from types import SimpleNamespace

import pytest

from topology.assess.database_outcomes import DataLoss, Survival
from topology.assess.outcomes import _predict_for_object_store
from topology.failure_model.failure_state import FailureState, ServerSlot
from topology.failure_model.services import ObjectStoreModel


@pytest.mark.parametrize(
    ("servers", "islands", "down", "survival", "loss"),
    [
        ("abc", "abc", "", Survival.UNTOUCHED, DataLoss.NONE),
        ("abc", "bc", "", Survival.ITSELF, DataLoss.NONE),
        ("abc", "a bc", "", Survival.ITSELF, DataLoss.NONE),
        ("abc", "c", "", Survival.PERSON, DataLoss.UNSENT),
        ("abc", "b c", "", Survival.PERSON, DataLoss.NONE),
        ("abc", "c", "c", Survival.NOT, DataLoss.NONE),
        ("aabbcc", "abc", "aa", Survival.ITSELF, DataLoss.NONE),
        ("aabbcc", "abc", "ab", Survival.PERSON, DataLoss.UNSENT),
        ("ab", "b", "", Survival.ITSELF, DataLoss.NONE),
        ("aaa", "a", "a", Survival.ITSELF, DataLoss.NONE),
        ("aaa", "a", "aa", Survival.NOT, DataLoss.NONE),
    ],
)
def test_store_accepts_writes_while_a_quorum_is_connected(
    servers: str, islands: str, down: str, survival: Survival, loss: DataLoss
) -> None:
    """Each letter is a server at that site; `islands` are groups of surviving sites that reach each other."""
    model = ObjectStoreModel(tuple((site, servers.count(site)) for site in sorted(set(servers))))
    connectivity = SimpleNamespace(near={site: frozenset(island) for island in islands.split() for site in island})

    outcome = _predict_for_object_store(
        model, FailureState(connectivity, tuple(ServerSlot("server", site) for site in down))
    )

    assert (outcome.survival, outcome.loss) == (survival, loss)
