"""Converts file paths to repository-relative paths, which GitHub and GitLab need to annotate a finding."""

import os
from pathlib import Path


def repository_relative_path(file: str) -> str:
    """Return a path relative to its git root, or else to the working directory; absolute if it is outside that."""
    path = Path(os.path.abspath(file))  # noqa: PTH100 - symbolic links must not be resolved
    root = next((folder for folder in (path, *path.parents) if (folder / ".git").exists()), Path.cwd())
    return path.relative_to(root).as_posix() if path.is_relative_to(root) else path.as_posix()
