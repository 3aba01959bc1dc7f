"""Tests of the protection state of applications."""

from pathlib import Path
from typing import Any

import pytest

from tests.topology import protection_town as town
from topology.derived.applications import list_applications
from topology.derived.protection import assess_protection, label_applications, list_protection


@pytest.mark.parametrize(
    ("application", "state"),
    [
        pytest.param(town.PLAIN, "unprotected", id="nothing declared"),
        pytest.param(town.ON_VOLUME, "unprotected", id="volume"),
        pytest.param({**town.SELF_MANAGED, "template": "stored"}, "unprotected", id="volume besides a database"),
        pytest.param({**town.SELF_MANAGED, "template": "stored", "data": "needs"}, "protected", id="expendable volume"),
        pytest.param(town.add_needs(town.PLAIN, key={"secret": "generated"}), "unprotected", id="a secret is no data"),
        pytest.param(town.CLAIMED, "claimed", id="claim"),
        pytest.param({**town.SELF_MANAGED, "data": "own-replication"}, "claimed", id="claim with a probe"),
        pytest.param(town.UNVERIFIED, "unverified", id="no probe"),
        pytest.param({**town.SELF_MANAGED, "probe": {"ready": "/"}}, "unverified", id="readiness only"),
        pytest.param({**town.PLAIN, "data": "none"}, "unverified", id="stateless without a probe"),
        pytest.param(town.STATELESS, "protected", id="stateless"),
        pytest.param(town.SELF_MANAGED, "protected", id="self-managed"),
        pytest.param(town.MANAGED, "protected", id="managed"),
    ],
)
def test_state_follows_from_data_and_probe(application: dict[str, Any], state: str, tmp_path: Path) -> None:
    """Only an application with replicated data and a sufficient probe is a pass."""
    (protection,) = list_protection(town.build_cloud(tmp_path, permits=application))

    assert (protection.state, protection.is_pass) == (state, state == "protected")
    assert protection.reason.en != protection.reason.zh


@pytest.mark.parametrize(
    ("changes", "state"),
    [
        ({}, "protected"),
        ({"services.db.placement": {"a": 2}, "services.db.sync": None}, "unprotected"),
        ({"services.files.placement": {"r": 3}}, "unprotected"),
        ({"services.files.placement": {"a": 1, "r": 1}}, "protected"),
    ],
)
def test_data_service_needs_a_second_site(changes: dict[str, Any], state: str, tmp_path: Path) -> None:
    """Several servers at one site do not protect a database or a bucket."""
    cloud = town.build_cloud(tmp_path, changes, permits=town.add_needs(town.SELF_MANAGED, scans={"bucket": "files"}))

    assert [one.state for one in list_protection(cloud)] == [state]


@pytest.mark.parametrize(
    ("data", "state"), [("none", "protected"), ("own-replication", "claimed"), (None, "unprotected")]
)
def test_application_is_no_better_than_those_it_needs(data: str | None, state: str, tmp_path: Path) -> None:
    """The state passes through an intermediate application, and the reason names the application that causes it."""
    login = {**town.STATELESS, "data": data, "title": {"en": "Login"}}
    cloud = town.build_cloud(
        tmp_path,
        permits=town.add_needs(town.MANAGED, api={"application": "land-gateway"}),
        gateway=town.add_needs(town.STATELESS, sso={"application": "land-login"}),
        login={key: value for key, value in login.items() if value},
    )

    protection = assess_protection(cloud, next(list_applications(cloud)))

    assert protection.state == state
    assert ("Login" in protection.reason.en) == (state != "protected")


def test_application_label_is_unambiguous(tmp_path: Path) -> None:
    """A title that two applications share is followed by the name."""
    untitled = {"template": "small", "tier": "low"}
    maps = {**untitled, "title": {"en": "Maps"}}
    cloud = town.build_cloud(tmp_path, one=town.PLAIN, two=town.PLAIN, maps=maps, other=untitled)

    labels = label_applications(list(list_applications(cloud)))

    assert [label.en for label in labels.values()] == ["Permits (land-one)", "Permits (land-two)", "Maps", "land-other"]
