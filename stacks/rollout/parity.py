"""Checks that every site has the departments, quotas, roles, groups, flavors and images that the topology declares."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, fields
from enum import StrEnum

from stacks.inputs import DepartmentInputs, QuotaInput
from stacks.shards import Shard


class ParityAspect(StrEnum):
    """The category of a difference between a site and the topology."""

    DEPARTMENT = "department"
    QUOTA = "quota"
    ACCESS = "access"
    GROUP = "group"
    FLAVOR = "flavor"
    IMAGE = "image"


@dataclass(frozen=True)
class DepartmentSummary:
    """A department's quotas and role assignments at one site; `access` holds (Keystone group, role) pairs.

    `quota` is keyed by the fields of `QuotaInput`. A quota that the site does not report is omitted.
    """

    quota: Mapping[str, int]
    access: frozenset[tuple[str, str]]


@dataclass(frozen=True)
class SiteSummary:
    """The departments and shared resources at one site. `flavors` maps a name to (vCPUs, GiB of RAM, GiB of disk)."""

    departments: Mapping[str, DepartmentSummary]
    groups: frozenset[str]
    flavors: Mapping[str, tuple[int, int, int]]
    images: frozenset[str]


@dataclass(frozen=True)
class ParityDifference:
    """A difference between a site and the topology.

    `expected` is empty for an undeclared item; `actual` is empty for a missing one.
    """

    site: str
    aspect: ParityAspect
    name: str
    expected: str
    actual: str


def expected_summary(shards: tuple[Shard, ...], site: str) -> SiteSummary:
    """Return the departments and shared resources that the topology's stacks declare for a site."""
    typed = [shard.typed for shard in shards if shard.site == site]
    departments = [inputs for inputs in typed if isinstance(inputs, DepartmentInputs)]
    foundations = [inputs for inputs in typed if not isinstance(inputs, DepartmentInputs)]
    return SiteSummary(
        departments={inputs.department: _summarize_department(inputs) for inputs in departments},
        groups=frozenset(group for f in foundations for group in f.groups)
        | frozenset(inputs.own_access.group for inputs in departments),
        flavors={v.name: (v.vcpus, v.ram_gb, v.disk_gb) for f in foundations for v in f.flavors},
        images=frozenset(image.name for f in foundations for image in f.images),
    )


def compare_site(site: str, expected: SiteSummary, actual: SiteSummary) -> tuple[ParityDifference, ...]:
    """Return every difference between what a site has and what the topology declares for it.

    Groups, flavors and images that govcloud does not manage are ignored.
    """
    return (
        *_compare_departments(site, expected, actual),
        *_find_missing(site, ParityAspect.GROUP, expected.groups, actual.groups),
        *_compare_flavors(site, expected, actual),
        *_find_missing(site, ParityAspect.IMAGE, expected.images, actual.images),
    )


def _summarize_department(inputs: DepartmentInputs) -> DepartmentSummary:
    quota = {field.name: getattr(inputs.quota, field.name) for field in fields(QuotaInput)}
    access = frozenset((a.group, a.role) for a in (*inputs.access, inputs.own_access))
    return DepartmentSummary(quota, access)


def _compare_departments(site: str, expected: SiteSummary, actual: SiteSummary) -> Iterator[ParityDifference]:
    yield from _find_missing(
        site, ParityAspect.DEPARTMENT, frozenset(expected.departments), frozenset(actual.departments)
    )
    for name in sorted(set(expected.departments) & set(actual.departments)):
        wanted, found = expected.departments[name], actual.departments[name]
        for key, value in wanted.quota.items():
            if found.quota.get(key, value) != value:
                yield ParityDifference(site, ParityAspect.QUOTA, f"{name}.{key}", str(value), str(found.quota[key]))
        yield from _compare_access(site, name, wanted.access, found.access)


def _compare_access(
    site: str, department: str, wanted: frozenset[tuple[str, str]], found: frozenset[tuple[str, str]]
) -> Iterator[ParityDifference]:
    # Keystone compares role names without case.
    wanted, found = (frozenset((group, role.lower()) for group, role in pairs) for pairs in (wanted, found))
    for group, role in sorted(wanted ^ found):
        absent = (group, role) in wanted
        yield ParityDifference(
            site, ParityAspect.ACCESS, f"{department}.{group}", role if absent else "", "" if absent else role
        )


def _compare_flavors(site: str, expected: SiteSummary, actual: SiteSummary) -> Iterator[ParityDifference]:
    yield from _find_missing(site, ParityAspect.FLAVOR, frozenset(expected.flavors), frozenset(actual.flavors))
    for name in sorted(set(expected.flavors) & set(actual.flavors)):
        wanted, found = expected.flavors[name], actual.flavors[name]
        if wanted != found:
            yield ParityDifference(
                site, ParityAspect.FLAVOR, name, "/".join(map(str, wanted)), "/".join(map(str, found))
            )


def _find_missing(
    site: str, aspect: ParityAspect, wanted: frozenset[str], found: frozenset[str]
) -> Iterator[ParityDifference]:
    for name in sorted(wanted - found):
        yield ParityDifference(site, aspect, name, name, "")
