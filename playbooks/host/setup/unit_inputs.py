"""Tells whether the files that a service reads have changed since govcloud last started it."""

from __future__ import annotations

import json
import uuid
from collections.abc import Iterable, Mapping, Sequence
from hashlib import sha256
from pathlib import Path

from playbooks.host.files import read_json, replace_file

WRITES = Path("/var/lib/govcloud/writes.json")
"""An ID of govcloud's last write of each file."""
PlannedFiles = Mapping[str, str]
"""The SHA-256 of each file that a check run would have written; empty for one that it would have deleted."""


def select_inputs(paths: Iterable[str], inputs: Sequence[str]) -> list[str]:
    """Return the paths that are among `inputs`, or inside one of them."""
    return sorted(path for path in paths if any(map(Path(path).is_relative_to, inputs)))


def hash_inputs(inputs: Sequence[str], planned: PlannedFiles | None = None) -> str:
    """Return a digest of the given files and of all files in the given directories; missing paths are skipped."""
    hasher, planned = sha256(), planned or {}
    for name in inputs:
        files = (file for file in (Path(name), *Path(name).rglob("*")) if file.is_file() and file.suffix != ".pyc")
        digests = {file: sha256(file.read_bytes()).digest() for file in files}
        digests |= {Path(path): bytes.fromhex(planned[path]) for path in select_inputs(planned, [name])}
        for file in filter(digests.get, sorted(digests)):
            hasher.update(f"{file}\0".encode() + digests[file])
    return hasher.hexdigest()


def record_write(path: Path) -> None:
    replace_file(WRITES, json.dumps(_read_writes() | {str(path): uuid.uuid4().hex[:8]}))


def describe_writes(inputs: Sequence[str]) -> str:
    """Return a text that changes whenever govcloud writes one of the inputs.

    The content cannot show that a manual edit was repaired, and the service may have loaded that edit.
    """
    writes = _read_writes()
    return "".join(f" {writes[path]}" for path in select_inputs(writes, inputs))


def _read_writes() -> dict[str, str]:
    return dict(read_json(WRITES, {}))
