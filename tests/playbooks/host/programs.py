"""Installs the host package where a test's servers and accounts can run it."""

from collections.abc import Mapping
from pathlib import Path

from playbooks.controller.host_package import build_host_package


def write_programs(folder: Path, replaced: Mapping[str, object] | None = None) -> None:
    """Write the package into `folder`, with each text in `replaced`, such as a system path, exchanged for its value."""
    for name, original in build_host_package().items():
        text = original
        for old, new in (replaced or {}).items():
            text = text.replace(old, str(new))
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
        (folder / name).chmod(0o755)
