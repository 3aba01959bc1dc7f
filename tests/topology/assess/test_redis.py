"""What `assess` predicts for a Redis service, and for an application with a cache."""

from itertools import combinations

import pytest

from tests.topology import protection_town as town
from tests.topology.assess.test_application_outcomes import predict
from topology.assess.components import FailureEffect
from topology.assess.database_outcomes import DataLoss, Survival
from topology.assess.outage_phases import MeasuredDuration
from topology.assess.reasons import explain_outcome
from topology.assess.search import FailureSearch
from topology.assess.subjects import list_subjects
from topology.derived.links import link_names
from topology.model import Cloud
from topology.planning.city_rules import AWAIT_LEASE
from topology.planning.cluster_state import Tristate
from topology.standards.criteria import is_replicated

CACHE = {"cache": "caches", "memory_mb": 64}


@pytest.fixture(scope="module")
def cloud(tmp_path_factory: pytest.TempPathFactory) -> Cloud:
    return town.build_cloud(
        tmp_path_factory.mktemp("town"),
        {
            "services.caches": {"kind": "redis", "department": "platform", "placement": town.EVERY_SITE},
            "services.names.ttl": "2s",
        },
        permits=town.add_needs(town.MANAGED, sessions=CACHE),
        plain=town.MANAGED,
        portal=town.add_needs(town.MANAGED, api={"application": "land-permits"}),
        board={**town.MANAGED, "needs": {"sessions": CACHE}},
    )


def find_subject(cloud: Cloud, name: str):
    return next(one for one in list_subjects(cloud) if name in one.members)


@pytest.mark.parametrize("name", ["caches", "land-permits", "land-portal", "land-board"])
@pytest.mark.parametrize(("sites", "seconds"), [("a", 6.8), ("b", 6.8), ("r", 0), ("ab", None), ("ar", None)])
def test_the_loss_of_cache_hosts_reaches_whatever_needs_the_cache(cloud, name, sites, seconds) -> None:
    """A last host does not serve while the database's primary is at another site."""
    assert predict(cloud, hosts=tuple(("caches", site) for site in sites), of=name).seconds == seconds


def test_a_last_host_serves_beside_the_primary_of_the_database(cloud) -> None:
    """The loss of `a` leaves the database's primary at `b`."""
    assert predict(cloud, "a", hosts=(("caches", "r"),)).seconds == predict(cloud, "a", of="db").seconds + 12
    assert predict(cloud, "a", hosts=(("caches", "b"),)).prediction.survival is Survival.NOT


@pytest.mark.parametrize("name", ["caches", "land-permits", "land-board"])
@pytest.mark.parametrize("sites", list(combinations("abr", 2)))
def test_a_cache_follows_the_takeover_of_a_database(cloud, name, sites) -> None:
    """Even an application without a database waits for the operator."""
    cached, plain = predict(cloud, *sites, of=name), predict(cloud, *sites, of="land-plain")
    assert (cached.prediction.survival, cached.seconds) == (Survival.PERSON, plain.seconds + 12)
    reason = explain_outcome(find_subject(cloud, name), cached, None).en
    assert "must decide to fail over" in reason
    assert "the cache starts empty" in reason


def test_the_fence_of_a_takeover_cuts_off_a_healthy_cache(cloud) -> None:
    """Only database hosts have failed."""
    hosts = (("db", "a"), ("db", "b"))
    assert predict(cloud, hosts=hosts).seconds == predict(cloud, hosts=hosts, of="land-plain").seconds + 12


def test_a_cut_between_the_active_sites_elects_nobody(cloud) -> None:
    """The DR site's Sentinel still sees the primary, so the application works at only one of the two."""
    cut = FailureEffect(
        frozenset(), frozenset(name for name, one in link_names(cloud).items() if "r" not in one.between)
    )
    search = FailureSearch(cloud, (), {})
    assert search.grade_failure(find_subject(cloud, "caches"), cut).seconds == 0
    assert len(search.grade_failure(find_subject(cloud, "land-board"), cut).prediction.serves) == 1


def test_a_database_that_drills_show_to_be_faster_does_not_hide_the_cache(tmp_path) -> None:
    """The database is asynchronous, so the loss of a standby costs no time."""
    changes = {
        "services.db.sync": "none",
        "services.caches": {"kind": "redis", "department": "platform", "placement": town.EVERY_SITE},
        "services.names.ttl": "2s",
    }
    cloud = town.build_cloud(tmp_path, changes, permits=town.add_needs(town.MANAGED, s=CACHE), plain=town.MANAGED)
    search = FailureSearch(cloud, (), {AWAIT_LEASE.id: MeasuredDuration(4, 3)})
    lost = FailureEffect(frozenset("a"), frozenset())
    seconds = [search.grade_failure(find_subject(cloud, one), lost).seconds for one in ("land-permits", "land-plain")]
    assert seconds == [6.8, 4]


def test_a_cache_is_not_protected_data(cloud) -> None:
    """It protects no application, and its loss takes nothing from the protection of the database."""
    permits, down = find_subject(cloud, "land-permits"), predict(cloud, hosts=(("caches", "a"), ("caches", "b")))
    assert find_subject(cloud, "land-board").lacks_protection
    assert not permits.lacks_protection
    assert (down.prediction.loss, is_replicated(permits, down)) == (DataLoss.NONE, Tristate.YES)
