"""Tests of shard planning: the contents of each shard, and which digests a change affects."""

import copy
import json
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from govcloud.errors import InputInvalid
from stacks.shards import Shard
from tests.stacks import small
from topology.addressing.addresses import plan_addresses
from topology.addressing.slots import AddressLedger

new_names = st.from_regex(r"[a-z][a-z0-9-]{0,12}", fullmatch=True).filter(lambda n: n not in {"data", "roads", "empty"})
new_departments = st.fixed_dictionaries(
    {"vcpus": st.integers(1, 99), "count": st.integers(0, 3), "template": st.sampled_from(["web", "office"])}
)


def shards_of(data: dict[str, Any] | None = None, ledger: AddressLedger | None = None) -> dict[str, Shard]:
    return {shard.stack: shard for shard in small.shards(data, ledger)}


def digests(data: dict[str, Any], ledger: AddressLedger | None = None) -> dict[str, str]:
    return {stack: shard.digest for stack, shard in shards_of(data, ledger).items()}


def grown(name: str, drawn: dict[str, Any]) -> dict[str, Any]:
    """Return the small topology with one more department."""
    data = small.topology()
    application = {"template": drawn["template"], "tier": "critical", "count": drawn["count"]}
    data["departments"][name] = small.department(applications={"app": application})
    data["departments"][name]["quota"]["vcpus"] = drawn["vcpus"]
    return data


def test_plan_shards_small_cloud_names_every_stack() -> None:
    """Each site has a foundation, followed by one shard per department placed there."""
    shards = small.shards()

    assert [shard.stack for shard in shards] == [
        "smallcity.east.foundation",
        "smallcity.east.data",
        "smallcity.east.empty",
        "smallcity.east.roads",
        "smallcity.west.foundation",
        "smallcity.west.data",
        "smallcity.west.roads",
        "smallcity.far.foundation",
        "smallcity.far.data",
        "smallcity.far.roads",
    ]


def test_plan_shards_department_needs_the_foundation_of_its_site() -> None:
    """A department depends only on the foundation of its own site."""
    shards = shards_of()

    assert shards["smallcity.west.data"].needs == ("smallcity.west.foundation",)
    assert shards["smallcity.west.foundation"].needs == ()


@pytest.mark.slow
@settings(max_examples=50, deadline=None)
@given(name=new_names, drawn=new_departments)
def test_added_department_changes_no_other_digest(name: str, drawn: dict[str, Any]) -> None:
    """All existing shards keep their digests."""
    ledger = small.planned()[1].ledger
    before = digests(small.topology(), ledger)
    after = digests(grown(name, drawn), ledger)

    assert set(after) - set(before) == {f"smallcity.{site}.{name}" for site in ("east", "west", "far")}
    assert {stack: after[stack] for stack in before} == before


@pytest.mark.slow
@settings(max_examples=50, deadline=None)
@given(name=new_names, drawn=new_departments)
def test_removed_department_changes_no_other_digest(name: str, drawn: dict[str, Any]) -> None:
    """All remaining shards keep their digests."""
    crowded = grown(name, drawn)
    ledger = plan_addresses(small.cloud(crowded)).ledger
    before = digests(crowded, ledger)
    after = digests(small.topology(), ledger)

    assert after == {stack: digest for stack, digest in before.items() if not stack.endswith(f".{name}")}


def test_changed_quota_changes_the_department_at_every_site() -> None:
    """As a positive control, a relevant change does change digests."""
    data = small.topology()
    data["departments"]["roads"]["quota"]["vcpus"] = 17
    before, after = digests(small.topology()), digests(data)

    changed = {stack for stack in before if before[stack] != after[stack]}
    assert changed == {"smallcity.east.roads", "smallcity.west.roads", "smallcity.far.roads"}


def test_changed_template_affects_only_its_users() -> None:
    """Only departments that use the template get new digests."""
    data = small.topology()
    data["images"]["debian-13"] = {"file": "images/debian-13.raw"}
    new_image = digests(data)
    data["templates"]["office"]["image"] = "debian-13"
    after = digests(data)

    assert {stack.rsplit(".", 1)[1] for stack in after if new_image[stack] != after[stack]} == {"roads"}


def test_changed_titles_change_no_digest() -> None:
    """Titles are only displayed and never sent to a site."""
    data = small.topology()
    data["title"] = {"en": "another"}
    data["departments"]["data"]["title"] = {"en": "another"}

    assert digests(data) == digests(small.topology())


def test_appended_service_keeps_other_addresses() -> None:
    """Existing services keep their addresses when one is appended to the file."""
    data = small.topology()
    for number in range(5):
        data["services"][f"extra-{number}"] = copy.deepcopy(data["services"]["citizen-db"])
    before = shards_of()["smallcity.east.data"].inputs["sets"]
    after = shards_of(data)["smallcity.east.data"].inputs["sets"]

    assert isinstance(before, tuple)
    assert isinstance(after, tuple)
    assert all(row in after for row in before)


def test_shard_inputs_contain_no_title() -> None:
    """The topology's free text is not part of the program's inputs."""
    texts = [json.dumps(shard.inputs, ensure_ascii=False) for shard in small.shards()]

    assert [text for text in texts if "市" in text or "Bureau" in text] == []


def test_shard_over_the_size_limit_is_refused() -> None:
    """The error names the stack and its size."""
    data = small.topology()
    data["departments"]["roads"]["applications"]["permits"]["count"] = 600

    with pytest.raises(InputInvalid, match=r"smallcity\.east\.roads .* 12\d\d ") as caught:
        small.shards(data)
    assert caught.value.code == "shard-too-large"


def test_duplicate_server_name_is_refused() -> None:
    """An application and a service may not give two servers the same name."""
    data = small.topology()
    data["services"]["data-portal"] = {"kind": "app", "department": "data", "placement": {"east": 1}}
    data["departments"]["data"]["applications"]["portal-east"] = {"template": "office", "tier": "critical"}

    with pytest.raises(InputInvalid, match="data-portal-east-1") as caught:
        small.shards(data)
    assert caught.value.code == "server-name-duplicate"


def test_more_servers_than_reserved_addresses_is_refused() -> None:
    """The ten fixed addresses of a /28 are too few for eleven service servers."""
    data = small.topology()
    data["services"]["citizen-db"]["placement"] = {"east": 11}
    data["zones"]["extranet"]["subnet_prefix"] = 28

    with pytest.raises(InputInvalid, match=r"\b11 .* 10 ") as caught:
        small.shards(data)
    assert caught.value.code == "fixed-addresses-exhausted"


def test_floating_ips_without_an_edge_zone_are_refused() -> None:
    """The error is raised during planning, before anything is built."""
    data = small.topology()
    del data["zones"]["edge"]

    with pytest.raises(InputInvalid, match="data-portal") as caught:
        small.shards(data)
    assert caught.value.code == "edge-zone-missing"
