"""The stored results of isolated test failovers: `test-failovers/RUN/report.json` in a cloud's state directory."""

from contextlib import suppress
from datetime import datetime
from pathlib import Path
from typing import Literal

from pydantic import AwareDatetime, BaseModel, ValidationError

from govcloud.files import write_atomically
from govcloud.home import StateDirectory

ISOLATED_FAILOVERS_FOLDER = "test-failovers"
RESULT_FILE = "report.json"

IsolatedVerdict = Literal["pass", "fail", "unknown"]
DataSource = Literal["replica", "backup", "point"]


class StoredMessage(BaseModel):
    """A message in both languages. `code` is set if it comes from an error."""

    en: str
    zh: str
    code: str = ""


class IsolatedApplicationResult(BaseModel):
    """One application's result in an isolated test failover. A measurement that was not made is None.

    `time_to_service_s` runs from the start of the test until the probe passed. `data_age_s` is the most that the
    application's data was behind production when it was copied. `reason` explains any verdict but a pass.
    """

    name: str
    verdict: IsolatedVerdict = "unknown"
    time_to_service_s: float | None = None
    data_age_s: float | None = None
    address: str = ""
    reason: StoredMessage | None = None


class CopiedData(BaseModel):
    """A database, bucket or folder that a test failover copied. `items` is the number of its tables or objects."""

    application: str
    need: str
    kind: Literal["database", "objects"]
    source_host: str
    items: int
    bytes: int
    age_s: float | None = None


class BootedPoint(BaseModel):
    """A recovery point that a test booted. `answer` is how the guest showed that it was up; empty if it did not."""

    application: str
    server: str
    name: str
    point: str
    taken: AwareDatetime
    answer: str = ""


class IsolatedPhase(BaseModel):
    """The start and end of one phase of an isolated test failover. `ended` is None if it did not finish."""

    name: Literal["build", "isolate", "install", "copy", "start", "remove"]
    began: AwareDatetime
    ended: AwareDatetime | None = None


class IsolatedFailoverResult(BaseModel):
    """The record of one isolated test failover. It is saved after every phase, so `ended` is None after a crash.

    `resources` is `present` from before the first resource is created until the API has confirmed that all are gone.
    `kept` means that they were left on purpose, until `deadline`. `applications` includes their dependencies.
    """

    format: Literal[1] = 1
    run: str
    cloud: str
    site: str
    environment: Literal["lab", "production"] = "lab"
    source: DataSource
    operator: str
    topology_sha256: str = ""
    began: AwareDatetime
    ended: AwareDatetime | None = None
    deadline: AwareDatetime
    verdict: IsolatedVerdict = "unknown"
    isolation: IsolatedVerdict = "unknown"
    resources: Literal["present", "kept", "removed"] = "present"
    removed: AwareDatetime | None = None
    applications: list[IsolatedApplicationResult] = []
    copies: list[CopiedData] = []
    points: list[BootedPoint] = []
    phases: list[IsolatedPhase] = []
    errors: list[StoredMessage] = []
    not_tested: list[StoredMessage] = []

    def is_removal_due(self, now: datetime) -> bool:
        """Return whether the test's cloud resources may still exist although their deadline has passed."""
        return self.resources != "removed" and now >= self.deadline


def locate_isolated_failover(home: StateDirectory, run: str) -> Path:
    """Return the folder that holds the journal and report of an isolated test failover."""
    return home.folder / ISOLATED_FAILOVERS_FOLDER / run


def save_isolated_failover(home: StateDirectory, result: IsolatedFailoverResult) -> None:
    write_atomically(locate_isolated_failover(home, result.run) / RESULT_FILE, result.model_dump_json(indent=1) + "\n")


def read_isolated_failovers(home: StateDirectory) -> tuple[IsolatedFailoverResult, ...]:
    """Return the results of past test failovers, oldest first, skipping unreadable ones."""
    results = []
    for path in (home.folder / ISOLATED_FAILOVERS_FOLDER).glob(f"*/{RESULT_FILE}"):
        with suppress(OSError, ValidationError):
            results.append(IsolatedFailoverResult.model_validate_json(path.read_bytes()))
    return tuple(sorted(results, key=lambda result: (result.began, result.run)))
