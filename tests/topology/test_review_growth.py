"""Tests that the work of validation grows linearly with the number of managed applications."""

import sys
from collections import Counter
from pathlib import Path
from types import FrameType
from typing import Any

from tests.topology.prefecture import write_prefecture
from tests.topology.town import ROOT
from topology.validate import validate


def count_lines_run(folder: Path, departments: int) -> Counter[str]:
    """Return how many lines each function of the package runs. Unlike a time, that does not depend on the machine."""
    application = {"template": "small", "tier": "low", "port": 8000, "program": {"units": ["a.service"]}}
    changes: dict[str, Any] = {"services.records.connections": 1000}
    for index in range(departments):
        needs = {
            "db": {"database": "records", "connections": 1},
            "scans": {"bucket": "files"},
            "notes": {"application": "health-notes"},
        }
        changes[f"departments.d{index}.quota"] = {"vcpus": 2, "ram_gb": 2, "disk_gb": 8}
        changes[f"departments.d{index}.applications.app"] = application | {"needs": needs}
    path, lines, package = write_prefecture(folder, changes), Counter[str](), str(ROOT / "topology")

    def count(frame: FrameType, _event: str, _argument: object) -> Any:
        if not frame.f_code.co_filename.startswith(package):
            return None
        lines[frame.f_code.co_qualname] += 1
        return count

    previous = sys.gettrace()
    sys.settrace(count)
    try:
        findings = validate([path]).findings
    finally:
        sys.settrace(previous)
    assert findings == []
    return lines


def test_validation_is_linear_in_managed_applications(tmp_path: Path) -> None:
    """Each further ten applications cost the same in every function; a search per application would cost more."""
    count_lines_run(tmp_path, 1)  # fills the caches
    small, medium, large = (count_lines_run(tmp_path, count) for count in (10, 20, 30))

    acceleration = {name: large[name] - 2 * medium[name] + small[name] for name in large}

    assert large.total() > medium.total() > small.total()
    assert {name: lines for name, lines in acceleration.items() if lines >= 100} == {}
