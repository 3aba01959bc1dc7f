"""Tests of department parity: sites compared with the topology."""

from dataclasses import replace

from stacks.rollout.parity import (
    DepartmentSummary,
    ParityAspect,
    ParityDifference,
    SiteSummary,
    compare_site,
    expected_summary,
)
from tests.stacks import small


def expected(site: str = "east") -> SiteSummary:
    return expected_summary(small.shards(), site)


def with_department(summary: SiteSummary, name: str, department: DepartmentSummary) -> SiteSummary:
    return replace(summary, departments={**summary.departments, name: department})


def test_department_is_expected_to_be_identical_at_all_its_sites() -> None:
    """Two sites differ only in which departments they have."""
    east, west = expected("east"), expected("west")

    assert set(east.departments) - set(west.departments) == {"empty"}
    assert {d: east.departments[d] for d in west.departments} == dict(west.departments)
    assert (east.flavors, east.images) == (west.flavors, west.images)


def test_site_as_expected_has_no_differences() -> None:
    """Comparing identical summaries finds nothing."""
    assert compare_site("east", expected(), expected()) == ()


def test_changed_quota_is_one_difference() -> None:
    """The difference has the location, the expected value and the actual value."""
    data = expected().departments["data"]
    changed = replace(data, quota={**data.quota, "cores": 99})

    assert compare_site("east", expected(), with_department(expected(), "data", changed)) == (
        ParityDifference("east", ParityAspect.QUOTA, "data.cores", "16", "99"),
    )


def test_removed_and_added_roles_are_differences() -> None:
    """Both a missing role and an undeclared role are found. The case of a role's name makes no difference."""
    data = expected().departments["data"]
    stranger, own = ("visitors", "admin"), ("data-use", "member")
    changed = replace(
        data, access=frozenset({(group, role.title()) for group, role in data.access - {own}} | {stranger})
    )

    assert compare_site("east", expected(), with_department(expected(), "data", changed)) == (
        ParityDifference("east", ParityAspect.ACCESS, "data.data-use", "member", ""),
        ParityDifference("east", ParityAspect.ACCESS, "data.visitors", "", "admin"),
    )


def test_missing_objects_are_reported_by_aspect() -> None:
    """A missing department, group, flavor and image are each named."""
    bare = SiteSummary({}, frozenset(), {}, frozenset())
    found = {(row.aspect, row.name) for row in compare_site("east", expected(), bare)}

    assert (ParityAspect.DEPARTMENT, "data") in found
    assert (ParityAspect.GROUP, "smallcity-operate-provider") in found
    assert (ParityAspect.FLAVOR, "smallcity-1c-1g-10d") in found
    assert (ParityAspect.IMAGE, "debian-12") in found


def test_flavor_of_another_size_is_one_difference() -> None:
    """A flavor re-created with the same name and other sizes is found."""
    actual = replace(expected(), flavors={**expected().flavors, "smallcity-1c-1g-10d": (1, 2, 10)})

    assert compare_site("east", expected(), actual) == (
        ParityDifference("east", ParityAspect.FLAVOR, "smallcity-1c-1g-10d", "1/1/10", "1/2/10"),
    )


def test_quota_that_a_site_does_not_report_is_ignored() -> None:
    """A site without block storage has no volume quota to compare."""
    data = expected().departments["data"]
    partial = replace(data, quota={k: v for k, v in data.quota.items() if k != "volumes"})

    assert compare_site("east", expected(), with_department(expected(), "data", partial)) == ()
