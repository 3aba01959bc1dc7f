"""Tests of the program's version."""

import re
import shutil
from pathlib import Path

from stacks.program_version import PROGRAM_SOURCES, PROGRAM_VERSION, program_version

STACKS = Path(__file__).parent.parent.parent / "stacks"


def test_edited_source_changes_the_program_version(tmp_path: Path) -> None:
    """A copy of the same sources has the same version."""
    for name in PROGRAM_SOURCES:
        shutil.copy(STACKS / name, tmp_path / name)
    same = program_version(tmp_path)
    (tmp_path / "servers.py").write_text("edited", encoding="utf-8")

    assert same == PROGRAM_VERSION
    assert program_version(tmp_path) != PROGRAM_VERSION


def test_program_sources_include_every_module_with_resources() -> None:
    """An unlisted module could change resources without changing the version."""
    makers = {
        path.name
        for path in STACKS.glob("*.py")
        if re.search(r"^(from|import) pulumi_openstack", path.read_text(encoding="utf-8"), re.MULTILINE)
    }

    assert makers == {"foundation.py", "network.py", "servers.py", "tenancy.py", "department.py"}
    assert makers <= set(PROGRAM_SOURCES)
