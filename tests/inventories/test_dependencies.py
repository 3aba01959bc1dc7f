"""A service depends on the service that it lists in `uses`, or else on the only one of the required kind."""

import pytest

from govcloud.errors import InputInvalid
from inventories.dependencies import list_dependents, require_dependency
from inventories.derive import derive_inventory
from tests.inventories import clouds


def test_only_service_of_a_kind_is_the_default_dependency() -> None:
    """It does not have to be listed."""
    assert require_dependency(clouds.hosts().cloud, "citizen-db", "etcd") == "quorum"


def test_ambiguous_dependency_is_refused_until_one_is_listed() -> None:
    """Govcloud does not choose between two services of the same kind."""
    other = clouds.service("etcd")

    with pytest.raises(InputInvalid, match="etcd: quorum, votes") as caught:
        derive_inventory(clouds.hosts(votes=other))
    assert caught.value.code == "service-dependency-ambiguous"
    assert caught.value.where == "services.citizen-db.uses"
    listed = clouds.hosts(votes=other, citizen_db=clouds.service("postgresql", uses=["votes"])).cloud
    assert require_dependency(listed, "citizen-db", "etcd") == "votes"


def test_missing_dependency_is_refused() -> None:
    """A database cannot elect a primary without etcd."""
    with pytest.raises(InputInvalid, match="etcd") as caught:
        derive_inventory(clouds.hosts(quorum=None))
    assert caught.value.code == "service-dependency-missing"
    assert caught.value.where == "services.citizen-db"


def test_dependents_of_a_database_are_the_applications_that_use_it() -> None:
    """An application that lists another database is left out."""
    registry = clouds.hosts(
        other_db=clouds.service("postgresql"),
        permits=clouds.service("app", uses=["other-db"]),
        taxes=clouds.service("app", uses=["citizen-db"]),
    )

    assert list_dependents(registry.cloud, "citizen-db", "app") == ("taxes",)
    assert list_dependents(registry.cloud, "other-db", "app") == ("permits",)


def test_service_of_a_kind_that_nothing_needs_has_no_dependents() -> None:
    """MySQL would otherwise not get the password of its probe database, which an app's database replaces."""
    cloud = clouds.hosts(content=clouds.service("mysql"), permits=clouds.service("app")).cloud

    assert "permits" in list_dependents(cloud, "citizen-db", "app")
    assert list_dependents(cloud, "content", "app") == ()
