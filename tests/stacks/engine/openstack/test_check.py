"""Tests of the input check that precedes any API call: defaults, generated names and rejections."""

import re
from typing import Any

import pytest

from stacks.engine.openstack.provider import OpenStackProvider, connect
from stacks.engine.provider import Unsupported
from tests.stacks.engine.openstack.fake_site import FakeSite

URN = "urn:pulumi:city.east.finance::govcloud::openstack:networking/network:Network::office"
NETWORK = "openstack:networking/network:Network"
SUBNET = "openstack:networking/subnet:Subnet"


def check(type_: str, inputs: dict[str, Any], old: dict[str, Any] | None = None) -> dict[str, Any]:
    return connect("openstack", {"cloud": "nowhere"}).check(type_, inputs, old, URN)


def test_missing_name_is_generated_from_the_urn() -> None:
    """The name is the logical name plus seven hexadecimal digits."""
    checked = check(NETWORK, {})
    assert re.fullmatch(r"office-[0-9a-f]{7}", checked["name"])
    assert checked["__defaults"] == ["name"]


def test_generated_name_is_kept() -> None:
    """An update must not rename the object."""
    first = check(NETWORK, {})
    assert check(NETWORK, {"mtu": 1400}, first)["name"] == first["name"]


def test_generated_names_differ_without_old_inputs() -> None:
    """As a negative control, a new name is generated when there are no old inputs."""
    assert check(NETWORK, {})["name"] != check(NETWORK, {})["name"]


def test_explicit_name_is_not_listed_as_default() -> None:
    """An explicit name makes a replacement delete first."""
    assert check(NETWORK, {"name": "n"}) == {"name": "n", "__defaults": []}


def test_removed_explicit_name_is_replaced_by_generated_name() -> None:
    """The old name came from the program, so the provider does not keep it."""
    assert check(NETWORK, {}, {"name": "n", "__defaults": []})["name"].startswith("office-")


def test_defaults_are_filled_in_and_listed_when_not_zero() -> None:
    """Defaults are recorded as the Pulumi bridge records them."""
    checked = check(SUBNET, {"name": "s", "networkId": "n", "cidr": "10.0.0.0/24"})
    assert (checked["ipVersion"], checked["enableDhcp"]) == (4, True)
    assert checked["__defaults"] == ["enableDhcp", "ipVersion"]
    assert "noGateway" not in checked


def test_explicit_default_value_is_not_listed() -> None:
    """A value that the program sets does not count as a default."""
    assert check(SUBNET, {"name": "s", "enableDhcp": False, "ipVersion": 4})["__defaults"] == []


def test_whole_numbers_become_int() -> None:
    """Protobuf has only floats, and some APIs reject 4.0."""
    checked = check(SUBNET, {"name": "s", "ipVersion": 4.0, "allocationPools": [{"weight": 2.0}]})
    assert type(checked["ipVersion"]) is int
    assert type(checked["allocationPools"][0]["weight"]) is int


def test_unknown_type_is_unsupported_by_name() -> None:
    """The message names the type."""
    with pytest.raises(Unsupported, match="openstack:dns/zone:Zone"):
        check("openstack:dns/zone:Zone", {})


def test_unknown_input_is_unsupported_with_type_and_input() -> None:
    """The message names the type and the input."""
    with pytest.raises(Unsupported, match=r"RouterInterface: input forceDestroy is not supported"):
        check("openstack:networking/routerInterface:RouterInterface", {"routerId": "r", "forceDestroy": True})


def test_unset_input_is_not_unsupported() -> None:
    """The SDK sends None for an option that was not given."""
    assert "forceDestroy" not in check("openstack:networking/routerInterface:RouterInterface", {"forceDestroy": None})


@pytest.mark.parametrize(
    ("type_", "inputs"),
    [
        (SUBNET, {"gatewayIp": "10.0.0.1", "noGateway": True}),
        ("openstack:identity/roleAssignment:RoleAssignment", {"userId": "u", "groupId": "g"}),
        ("openstack:networking/port:Port", {"securityGroupIds": ["a"], "noSecurityGroups": True}),
    ],
)
def test_mutually_exclusive_inputs_are_refused(type_: str, inputs: dict[str, Any]) -> None:
    """The wrapped provider's schema refuses the same combinations."""
    with pytest.raises(Unsupported, match="mutually exclusive"):
        check(type_, inputs)


def test_compatible_inputs_are_accepted() -> None:
    """As a negative control, a gateway is allowed when noGateway is false."""
    assert check(SUBNET, {"gatewayIp": "10.0.0.1", "noGateway": False})["gatewayIp"] == "10.0.0.1"


def test_check_and_diff_make_no_request(site: FakeSite, provider: OpenStackProvider) -> None:
    """Neither does any I/O, not even a login."""
    inputs = provider.check(NETWORK, {"name": "n"}, None, URN)
    provider.diff(NETWORK, inputs, {**inputs, "mtu": 1400}, {})
    assert site.logins == []


@pytest.mark.parametrize(
    ("inputs", "named"),
    [
        ({"swauth": True, "cloud": "c"}, "swauth"),
        ({"systemScope": "true", "cloud": "c"}, "systemScope"),
        ({}, "authUrl"),
    ],
)
def test_provider_inputs_that_are_not_supported_are_named(inputs: dict[str, Any], named: str) -> None:
    """They are rejected before any file is read."""
    with pytest.raises(Unsupported, match=named):
        connect("openstack", inputs)


def test_package_of_another_provider_is_unsupported() -> None:
    """The factory supports only the openstack package."""
    with pytest.raises(Unsupported, match="aws"):
        connect("aws", {})
