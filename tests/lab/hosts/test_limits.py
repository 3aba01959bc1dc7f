"""Raising the kernel's limits."""

from pathlib import Path

from lab.hosts.limits import MINIMUM_LIMITS, raise_kernel_limits


def test_limits_are_raised_but_never_lowered(tmp_path: Path) -> None:
    """A higher value is kept, and a limit that this kernel lacks is skipped."""
    low, high, *_ = MINIMUM_LIMITS
    for name, value in ((low, 1), (high, MINIMUM_LIMITS[high] * 2)):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(f"{value}\n")
    raise_kernel_limits(tmp_path)

    assert int((tmp_path / low).read_text()) == MINIMUM_LIMITS[low]
    assert int((tmp_path / high).read_text()) == MINIMUM_LIMITS[high] * 2
