"""Tests of the topology checks as a whole; the files in tests/bad cover the individual checks."""

from pathlib import Path

import pytest

from tests.topology.town import write_town
from topology.checks import CHECKS
from topology.diagnostics.rules import TopologyCheck
from topology.load import load_cloud, read


@pytest.mark.parametrize("check", CHECKS, ids=lambda check: check.rule.id)
def test_check_of_valid_cloud_finds_nothing(check: TopologyCheck, tmp_path: Path) -> None:
    """No check reports a false positive on the base topology."""
    assert list(check.run(load_cloud(write_town(tmp_path)))) == []


def test_missing_entry_checks_run_only_on_a_valid_cloud(tmp_path: Path) -> None:
    """A site that is dropped for a schema error does not also trigger the error for no active site."""
    broken = read(write_town(tmp_path, ("role: active, city: home", "role: active, city: [5]")))
    absent = read(write_town(tmp_path, ("role: active", "role: dr")))

    assert [f.id for f in broken.findings] == ["T105"]
    assert [f.id for f in absent.findings] == ["T303"]


def test_check_of_names_at_the_limit_passes(tmp_path: Path) -> None:
    """Names of 60 characters in total fit into a host name, and 61 do not."""
    department, application = "a" * 31, "b" * 28
    quota = "{quota: {vcpus: 1, ram_gb: 1, disk_gb: 1}"
    extra = f"  {department}: {quota}, applications: {{{{}}: {{template: small, tier: standard}}}}}}\nrules:"

    fits = read(write_town(tmp_path, ("rules:", extra.replace("{}", application, 1))))
    over = read(write_town(tmp_path, ("rules:", extra.replace("{}", application + "b", 1))))

    assert fits.findings == ()
    assert [f.id for f in over.findings] == ["T332"]
