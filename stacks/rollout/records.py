"""Records the last build of each stack, so that an unchanged stack can be skipped without reading its state."""

import json
from collections.abc import Mapping
from dataclasses import asdict, dataclass, replace
from enum import StrEnum
from pathlib import Path
from typing import Any

from govcloud.files import write_atomically


class BuildResult(StrEnum):
    DONE = "done"
    IN_PROGRESS = "acting"
    """The build has started but not finished. This result remains on record if the process is killed."""
    FAILED = "failed"
    UNKNOWN = "unknown"


@dataclass(frozen=True)
class BuildRecord:
    """The record of one stack's last build.

    `digest` is the hash of the stack's inputs, and `program` the version of the code that built it. `outputs` is a hash
    of its outputs, and `needs` a hash of the other stacks' outputs that it used. `at` is an ISO 8601 time. `generation`
    identifies the OpenStack installation at the site.
    """

    stack: str
    site: str
    kind: str
    digest: str
    program: str
    engine: str
    result: BuildResult
    at: str
    needs: str = ""
    outputs: str = ""
    resources: int = 0
    generation: str = ""


class BuildRecordStore:
    """Stores the build records of one cloud, one file per stack."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder

    def read(self) -> dict[str, BuildRecord]:
        """Return the records by stack. An unreadable record is omitted, so that its stack is planned again."""
        if not self._folder.is_dir():
            return {}
        found = (_read_record(path) for path in sorted(self._folder.glob("*.json"), key=str))
        return {record.stack: record for record in found if record}

    def begin(self, record: BuildRecord) -> None:
        """Durably record that the stack is about to be changed."""
        self._write(replace(record, result=BuildResult.IN_PROGRESS))

    def finish(self, record: BuildRecord) -> None:
        self._write(record)

    def forget(self, stack: str) -> None:
        self.path(stack).unlink(missing_ok=True)

    def path(self, stack: str) -> Path:
        return self._folder / f"{stack}.json"

    def _write(self, record: BuildRecord) -> None:
        write_atomically(self.path(record.stack), json.dumps(asdict(record), indent=1).encode())


def _read_record(path: Path) -> BuildRecord | None:
    try:
        data: Mapping[str, Any] = json.loads(path.read_text(encoding="utf-8"))
        return BuildRecord(**{**data, "result": BuildResult(data["result"])})
    except OSError, ValueError, TypeError, KeyError:
        return None
