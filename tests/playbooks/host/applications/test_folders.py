"""The mount options of each s3fs version. The tests of the object store use real mounts."""

from pathlib import Path

import pytest

from playbooks.host.applications import folders


@pytest.mark.parametrize(("version", "is_passed"), [((1, 90), False), ((1, 95), True)])
def test_negative_cache_is_off_in_both_debian_releases(version: tuple[int, int], *, is_passed: bool) -> None:
    """s3fs 1.90 has it off and refuses the option; 1.95 has it on by default."""
    command = folders.build_mount_command(Path("/srv/a"), "https://127.0.0.1:18080", (0, 0), version)

    assert ("disable_noobj_cache" in command[-1].split(",")) == is_passed
