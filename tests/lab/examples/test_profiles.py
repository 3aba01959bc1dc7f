"""The lab profiles follow the examples from which they are derived."""

import pytest

from tests.lab.examples.profiles import REDUCTIONS, read_example, write_profile
from topology.load import load_cloud
from topology.validate import validate


@pytest.mark.parametrize("name", REDUCTIONS)
def test_profile_is_valid_and_has_the_sites_of_its_example(name, tmp_path):
    """A change to an example must not break a lab test that CI does not run."""
    path = write_profile(name, tmp_path)

    assert [finding for finding in validate([path]).findings if finding.severity.value == "error"] == []
    assert list(load_cloud(path).sites) == list(read_example(name)["sites"])
