"""What failures do to an object store."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from topology.assess.database_outcomes import DataLoss, Survival
from topology.assess.failure_models import ObjectStoreModel
from topology.assess.failure_state import FailureState, ServerSlot
from topology.assess.outcomes import _predict_for_object_store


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
def test_store_writes_while_a_quorum_is_joined(
    servers: str, islands: str, down: str, survival: Survival, loss: DataLoss
) -> None:
    """A letter is a server at that site; islands are the sites that are left and reach each other."""
    shape = ObjectStoreModel(tuple((site, servers.count(site)) for site in sorted(set(servers))))
    ground = SimpleNamespace(near={site: frozenset(island) for island in islands.split() for site in island})

    fate = _predict_for_object_store(shape, FailureState(ground, tuple(ServerSlot("server", site) for site in down)))

    assert (fate.survival, fate.loss) == (survival, loss)
