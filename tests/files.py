"""Search directories that other processes change during the search."""

import fnmatch
import os
from pathlib import Path


def find_files(root: Path, pattern: str = "*") -> list[Path]:
    """Return the regular files below `root` whose names match a pattern.

    A directory that is removed meanwhile is skipped, whereas Path.rglob raises an error.
    """
    paths = (Path(parent, name) for parent, _, names in os.walk(root) for name in fnmatch.filter(names, pattern))
    return [path for path in paths if path.is_file()]
