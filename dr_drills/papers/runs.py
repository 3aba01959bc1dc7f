"""Finds the drills, recoveries and test failovers in a cloud's state directory, and reads each after verifying it."""

import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import cached_property
from pathlib import Path

from dr_drills.evidence.isolated_failovers import ISOLATED_FAILOVERS_FOLDER, RESULT_FILE, IsolatedFailoverResult
from dr_drills.evidence.journal.event import Event
from dr_drills.evidence.journal.local import JOURNAL
from dr_drills.evidence.journal.verify import JournalFinding, JournalHead, read_intact_prefix
from dr_drills.evidence.report.files import derive_report, verify_run
from dr_drills.evidence.report.history import DRILLS_FOLDER
from dr_drills.papers.account import RunAccount
from dr_drills.papers.drill_account import build_drill_account
from dr_drills.papers.isolated_account import build_isolated_account
from dr_drills.papers.verification import EvidenceState, OffSiteHeads, Verification, verify_evidence
from govcloud.errors import GovcloudError, WrongUsage
from govcloud.home import StateDirectory
from govcloud.text import Text
from health.verdicts import Verdict
from topology.model import Cloud

LATEST = "latest"
RUN_TIME_PATTERN = re.compile(r"\d{8}T\d{6}Z")


@dataclass(frozen=True)
class StoredRun:
    """A drill, recovery or test failover stored on disk. Its evidence is verified lazily, because that is slow."""

    cloud: Cloud
    folder: Path
    heads: OffSiteHeads

    @property
    def name(self) -> str:
        return self.folder.name

    @property
    def is_test_failover(self) -> bool:
        return self.folder.parent.name == ISOLATED_FAILOVERS_FOLDER

    @cached_property
    def events(self) -> tuple[Event, ...]:
        """The journal's events up to the first damaged one."""
        try:
            return read_intact_prefix((self.folder / JOURNAL).read_bytes())
        except OSError:
            return ()  # Verification reports it.

    @cached_property
    def began(self) -> datetime:
        """When the run began, taken from its journal, or else from its name or its directory's mtime."""
        for text in (*(event.at for event in self.events[:1]), *RUN_TIME_PATTERN.findall(self.name)):
            with suppress(ValueError):
                return datetime.fromisoformat(text).astimezone(UTC)
        return datetime.fromtimestamp(self.folder.stat().st_mtime, UTC)

    @property
    def verification(self) -> Verification:
        return self._reading[0]

    @property
    def account(self) -> RunAccount | None:
        """The content of the run's printed record and summary, or None if its evidence is invalid."""
        return self._reading[1]

    @property
    def result(self) -> str:
        """The run's result as the printed documents show it: a key of RESULT_LABELS."""
        return self.verification.qualify(self.account.verdict if self.account else "unknown")

    @cached_property
    def _reading(self) -> tuple[Verification, RunAccount | None]:
        try:
            return self._verify_and_read()
        except GovcloudError as error:
            problem = error.what
        except (OSError, LookupError, TypeError, ValueError, AttributeError) as error:
            # Anyone can write a journal with a valid hash chain and nonsense in it. The other runs are still printed.
            detail = f"{type(error).__name__}: {error}".partition("\n")[0]
            problem = Text(f"the evidence cannot be read ({detail})", f"证据无法读取（{detail}）")
        return Verification(EvidenceState.INVALID, (problem,)), None

    def _verify_and_read(self) -> tuple[Verification, RunAccount | None]:
        check = _check_test_failover if self.is_test_failover else _check_drill
        verification = verify_evidence(self.folder, self.events, self.heads, check)
        if verification.state is EvidenceState.INVALID:
            return verification, None
        facts = self.events[0].data
        if (facts.get("cloud"), facts["run"]) != (self.cloud.name, self.name):
            return Verification(EvidenceState.INVALID, (_OTHER_RUN,)), None
        if not self.is_test_failover:
            return verification, build_drill_account(self.cloud, self.events, derive_report(self.folder), verification)
        result = read_test_failover_result(self.folder, self.events)
        return verification, build_isolated_account(self.cloud, result, verification)


_OTHER_RUN = Text("the journal belongs to another run or another cloud", "日志属于另一次执行或另一朵云")


def list_stored_runs(cloud: Cloud, home: StateDirectory, heads: OffSiteHeads) -> list[StoredRun]:
    """Return the runs in a state directory, oldest first, including those whose journal is damaged or gone."""
    folders = (one for kind in (DRILLS_FOLDER, ISOLATED_FAILOVERS_FOLDER) for one in (home.folder / kind).glob("*"))
    runs = [StoredRun(cloud, folder, heads) for folder in folders if _holds_evidence(folder)]
    return sorted(runs, key=lambda run: (run.began, run.name))


def select_runs(runs: Sequence[StoredRun], names: Sequence[str], where: Path) -> list[StoredRun]:
    """Return the named runs; LATEST names the newest. Raises WrongUsage for an unknown name."""
    by_name = {**({LATEST: runs[-1]} if runs else {}), **{run.name: run for run in runs}}
    if unknown := next((name for name in names if name not in by_name), None):
        latest = ", ".join(run.name for run in runs[-5:])
        raise WrongUsage(
            Text(f"unknown run: {unknown}", f"没有名为 {unknown} 的执行记录"),
            code="run-not-found",
            where=str(where),
            fix=Text(f"the latest runs are: {latest}", f"最近的执行记录：{latest}") if runs else _NO_RUNS,
        )
    return list({by_name[name].name: by_name[name] for name in names}.values())


_NO_RUNS = Text(
    "this state directory has no runs; run a drill first, or check GOVCLOUD_HOME",
    "该状态目录中没有执行记录；请先执行演练，或检查 GOVCLOUD_HOME",
)


def read_test_failover_result(folder: Path, events: Sequence[Event]) -> IsolatedFailoverResult:
    """Return the last result in a test failover's journal, or else the one in its result file."""
    journaled = _find_journaled_result(events)
    return journaled or IsolatedFailoverResult.model_validate_json((folder / RESULT_FILE).read_bytes())


def _find_journaled_result(events: Sequence[Event]) -> IsolatedFailoverResult | None:
    results = [event.data["result"] for event in events if "result" in event.data]
    return IsolatedFailoverResult.model_validate(results[-1]) if results else None


def _holds_evidence(folder: Path) -> bool:
    return any((folder / name).is_file() for name in (JOURNAL, RESULT_FILE))


def _check_drill(folder: Path, heads: Sequence[JournalHead]) -> Sequence[JournalFinding]:
    return verify_run(folder, remote_heads=heads)


def _check_test_failover(folder: Path, heads: Sequence[JournalHead]) -> Iterator[JournalFinding]:
    """Verify a test failover's journal. If the journal lacks the result, report that report.json is unverified."""
    yield from verify_run(folder / JOURNAL, remote_heads=heads)
    if _find_journaled_result(read_intact_prefix((folder / JOURNAL).read_bytes())) is None:
        yield JournalFinding("V11", Verdict.UNKNOWN, 0, _RESULT_NOT_JOURNALED)


_RESULT_NOT_JOURNALED = Text(
    "the journal does not hold the test's result, so report.json cannot be checked",
    "日志中没有测试结果，无法核对 report.json",
)
