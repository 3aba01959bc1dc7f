"""Describes the change of a file for Ansible's `--diff`, without the content of files that may hold secrets."""

from __future__ import annotations

import stat
from difflib import SequenceMatcher
from pathlib import Path

MAX_BYTES = 128 << 10


def build_content_diff(path: Path, content: str, mode: int) -> dict[str, str]:
    """Return an entry of a task's `diff`. It has the content only if every user may read it, before and afterwards.

    Masking the known secrets would not be enough, because the file may hold one that was replaced.
    """
    size, old_mode = (path.stat().st_size, path.stat().st_mode) if path.is_file() else (0, mode)
    if max(size, len(content)) > MAX_BYTES:
        return {"prepared": f"{path}: too large to show\n"}
    before = path.read_bytes().decode(errors="replace") if size else ""
    is_reachable = all(folder.stat().st_mode & stat.S_IXOTH for folder in path.parents if folder.exists())
    if before == content:
        return {}
    if mode & old_mode & stat.S_IROTH and is_reachable:
        return {"before_header": str(path), "after_header": str(path), "before": before, "after": content}
    edits = SequenceMatcher(None, before.splitlines(keepends=True), content.splitlines(keepends=True)).get_opcodes()
    lines = ", ".join(str(start + 1) for verb, start, *_ in edits if verb != "equal")
    return {"prepared": f"{path}: changes at line {lines}; not shown, because the file may hold secrets\n"}
