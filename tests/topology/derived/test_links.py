"""Tests of the generated names of links."""

from functools import cache

from hypothesis import given
from hypothesis import strategies as st

from tests.repository.sources import ROOT
from topology.derived.links import link_names
from topology.load import load_cloud
from topology.model import Cloud, Link

QUANZHOU = ROOT / "topology" / "quanzhou.yaml"


@cache
def quanzhou() -> Cloud:
    return load_cloud(QUANZHOU)


def with_links(*link_specs: tuple[str, str, str, str | None]) -> Cloud:
    """Return Quanzhou with the given links, each as (site, site, carrier, duct)."""
    links = tuple(
        Link(between=(a, b), kind="leased", latency_ms=1, bandwidth_mbps=1, carrier=carrier, duct=duct)
        for a, b, carrier, duct in link_specs
    )
    return quanzhou().model_copy(update={"links": links})


def test_link_names_consist_of_sites_and_carrier() -> None:
    """Sites and carrier are enough where no two links share them."""
    names = ["donghai-anxi-unicom", "donghai-anxi-telecom", "donghai-changle-telecom", "anxi-changle-mobile"]

    assert list(link_names(quanzhou())) == names


def test_link_names_of_one_carrier_add_the_duct() -> None:
    """Two links of one carrier are distinguished by their ducts."""
    cloud = with_links(("donghai", "anxi", "unicom", "d1"), ("donghai", "anxi", "unicom", "d2"))

    assert list(link_names(cloud)) == ["donghai-anxi-unicom-d1", "donghai-anxi-unicom-d2"]


def test_link_names_without_ducts_are_numbered() -> None:
    """Otherwise identical links are numbered in file order."""
    cloud = with_links(*[("donghai", "anxi", "unicom", None)] * 2)

    assert list(link_names(cloud)) == ["donghai-anxi-unicom-1", "donghai-anxi-unicom-2"]


@given(
    st.lists(
        st.tuples(
            st.sampled_from(["a", "a-b", "b"]),
            st.sampled_from(["c", "b-c", "c-x"]),
            st.sampled_from(["x", "c-x", "x-1"]),
            st.sampled_from([None, "x", "x-1", "d"]),
        ),
        max_size=8,
    )
)
def test_link_names_of_any_links_are_all_different(link_specs: list[tuple[str, str, str, str | None]]) -> None:
    """Names are unique even if sites, carriers and ducts contain dashes and digits."""
    cloud = with_links(*link_specs)

    assert list(link_names(cloud).values()) == list(cloud.links)
