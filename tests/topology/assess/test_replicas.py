"""What failures do to an object store."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from topology.assess.courses import Loss, Survival
from topology.assess.damage import Damage, Post
from topology.assess.fates import _of_replicas
from topology.assess.shapes import Replicas


@pytest.mark.parametrize(
    ("servers", "islands", "down", "survival", "loss"),
    [
        ("abc", "abc", "", Survival.UNTOUCHED, Loss.NONE),
        ("abc", "bc", "", Survival.ITSELF, Loss.NONE),
        ("abc", "a bc", "", Survival.ITSELF, Loss.NONE),
        ("abc", "c", "", Survival.PERSON, Loss.UNSENT),
        ("abc", "b c", "", Survival.PERSON, Loss.NONE),
        ("abc", "c", "c", Survival.NOT, Loss.NONE),
        ("aabbcc", "abc", "aa", Survival.ITSELF, Loss.NONE),
        ("aabbcc", "abc", "ab", Survival.PERSON, Loss.UNSENT),
        ("ab", "b", "", Survival.ITSELF, Loss.NONE),
        ("aaa", "a", "a", Survival.ITSELF, Loss.NONE),
        ("aaa", "a", "aa", Survival.NOT, Loss.NONE),
    ],
)
def test_store_writes_while_a_quorum_is_joined(
    servers: str, islands: str, down: str, survival: Survival, loss: Loss
) -> None:
    """A letter is a server at that site; islands are the sites that are left and reach each other."""
    shape = Replicas(tuple((site, servers.count(site)) for site in sorted(set(servers))))
    ground = SimpleNamespace(near={site: frozenset(island) for island in islands.split() for site in island})

    fate = _of_replicas(shape, Damage(ground, tuple(Post("server", site) for site in down)))

    assert (fate.survival, fate.loss) == (survival, loss)
