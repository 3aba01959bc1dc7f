"""A small cloud with a supervisor's archive and synthetic runs, for tests of the papers."""

import hashlib
import html
import re
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest
import yaml

from dr_drills.evidence.isolated_failovers import IsolatedFailoverResult
from dr_drills.evidence.journal.event import Event, EventKind, encode_events
from dr_drills.evidence.journal.head_archive import HeadArchive
from dr_drills.evidence.journal.head_replicator import put_head
from dr_drills.evidence.journal.heads import build_head, write_json_atomically
from dr_drills.papers.writing import PaperRequest, WrittenPapers, write_papers
from playbooks.controller.deployed_cloud import open_cloud
from tests.dr_drills.evidence.report.folders import encode_attempts, write_run
from tests.dr_drills.evidence.report.runs import CLIENTS, START, Builder, attempts, measured, site_lost

NAME = "papertown"
SMALL_CITY = Path(__file__).parents[2] / "lab" / "serve" / "small_city.yaml"
NOW = datetime(2026, 12, 1, tzinfo=UTC)
RUN = "site-network-loss-20261122T020000Z"
TEST_RUN = "test-failover-20261122T020000Z"
NOT_TESTED = {"en": "the cut was made at the hosts, so no router was tested", "zh": "在主机上切断网络，未检验路由器"}
CUT = {"fault": "cut", "kind": "site", "name": "donghai"}
SCRIPT = {"scenario": {"mends": False}, "services": ["records"], "faults": [CUT], "courses": []}
PRIMARIES = {"site": {"records": "donghai"}, "host": {}}
ATTEMPTS = attempts(CLIENTS[:1])
MEASURED = {**measured(CLIENTS[:1]), "attempts_sha256": hashlib.sha256(encode_attempts(ATTEMPTS)).hexdigest()}
CONSENT = {"allow": ["site", "partition"]}


@dataclass(frozen=True)
class Town:
    """A topology, a state directory and an archive of journal heads, all below `root`. It has no credentials."""

    root: Path

    @property
    def path(self) -> Path:
        return self.root / "city.yaml"

    @property
    def state(self) -> Path:
        return self.root / "home" / "stacks" / NAME

    def declare(self, **keys: Any) -> None:
        """Write the topology, with `keys` in place of its top-level keys."""
        topology = yaml.safe_load(SMALL_CITY.read_text(encoding="utf-8"))
        for name in ("records", "files", "permits"):
            topology["services"][name]["drills"] = dict(CONSENT)
        office = {"title": {"zh": "数据局", "en": "Data Bureau"}, "evidence": (self.root / "archive").as_uri()}
        topology |= {"cloud": NAME, "time_zone": "Asia/Shanghai", "duties": {"supervise": {"office": office}}, **keys}
        self.path.write_text(yaml.safe_dump(topology, allow_unicode=True, sort_keys=False), encoding="utf-8")

    def archive(self, events: Sequence[Event]) -> None:
        put_head(HeadArchive((self.root / "archive").as_uri(), NAME), build_head(events))

    def add_drill(self, events: Sequence[Event] = (), *, is_archived: bool = True) -> Path:
        events = events or build_drill()
        if is_archived:
            self.archive(events)
        return write_run(self.state / "drills" / events[0].data["run"], events, ATTEMPTS)

    def add_test_failover(self, *, is_journaled: bool = True, **changes: Any) -> Path:
        """Store a passed test failover, with `changes` to its result."""
        times = {"began": START, "ended": START + timedelta(seconds=90)}
        result = IsolatedFailoverResult.model_validate(
            {
                "run": TEST_RUN,
                "cloud": NAME,
                "site": "away",
                "source": "replica",
                "operator": "lin.wei",
                "environment": "production",
                "verdict": "pass",
                "isolation": "pass",
                "resources": "removed",
                **times,
                "deadline": START + timedelta(hours=4),
                "phases": [{"name": "build", **times}],
                "applications": [
                    {"name": "hall-desk", "verdict": "pass", "time_to_service_s": 71.5, "data_age_s": 2.5}
                ],
                **changes,
            }
        )
        journal = Builder()
        journal.at(0, EventKind.RUN_BEGAN, run=TEST_RUN, cloud=NAME)
        journal.at(90, EventKind.RUN_ENDED, **({"result": result.model_dump(mode="json")} if is_journaled else {}))
        folder = self.state / "test-failovers" / TEST_RUN
        folder.mkdir(parents=True)
        (folder / "journal.jsonl").write_bytes(encode_events(journal.events))
        write_json_atomically(folder / "head.json", build_head(journal.events).document())
        (folder / "report.json").write_text(result.model_dump_json(), encoding="utf-8")
        self.archive(journal.events)
        return folder

    def write(self, *runs: str, **options: Any) -> WrittenPapers:
        return write_papers(
            open_cloud(self.path, lambda _: None), PaperRequest(self.root / "papers", runs=runs, **options), NOW
        )

    def read(self, name: str, lang: str = "en") -> str:
        """Return the visible text of a written paper, such as "plan-2026" or "RUN/summary"."""
        page = (self.root / "papers" / f"{name}.{lang}.html").read_text(encoding="utf-8")
        return " ".join(html.unescape(re.sub(r"<[^>]*>", " ", page.partition("<body>")[2])).split())


def create_town(root: Path, monkeypatch: pytest.MonkeyPatch) -> Town:
    monkeypatch.setenv("GOVCLOUD_HOME", str(root / "home"))
    monkeypatch.delenv("GOVCLOUD_STORE", raising=False)
    (root / "archive").mkdir()
    town = Town(root)
    town.declare()
    return town


def build_drill(changes: dict[str, Any] | None = None, **facts: Any) -> tuple[Event, ...]:
    """Return the events of a site loss that passed on production, with `changes` to its measurements."""
    defaults = {"cloud": NAME, "environment": "production", "not_tested": [NOT_TESTED], "script": SCRIPT}
    defaults |= {"primaries": PRIMARIES}
    return site_lost({**MEASURED, **(changes or {})}, **{**defaults, **facts})
