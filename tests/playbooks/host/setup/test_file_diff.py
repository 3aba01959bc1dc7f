"""A diff shows a file's content only if every user on the host can read it."""

import tempfile
from pathlib import Path

import pytest

from playbooks.host.setup.file_diff import MAX_BYTES, build_content_diff


@pytest.mark.parametrize(
    ("folder_mode", "old_mode", "new_mode", "padding", "is_shown"),
    [
        (0o755, 0o644, 0o644, 0, True),
        (0o755, 0o644, 0o640, 0, False),
        (0o755, 0o600, 0o644, 0, False),
        (0o750, 0o644, 0o644, 0, False),
        (0o755, 0o644, 0o644, MAX_BYTES, False),
    ],
)
def test_content_of_a_private_or_large_file_is_not_shown(folder_mode, old_mode, new_mode, padding, is_shown) -> None:
    """The old content need not be text."""
    with tempfile.TemporaryDirectory(dir="/tmp") as folder:
        (path := Path(folder, "a.conf")).write_bytes(b"canary-1\xff" + b"\n" * padding)
        path.chmod(old_mode)
        path.parent.chmod(folder_mode)

        diff = str(build_content_diff(path, "canary-2", new_mode))

    assert (str(path) in diff, "canary-1" in diff, "canary-2" in diff) == (True, is_shown, is_shown)
