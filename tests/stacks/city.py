"""Fakes for rollout tests: a small topology file, an engine over in-memory sites, and a scripted terminal."""

import json
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from threading import Event, Lock
from typing import Any

from govcloud.errors import GovcloudError, SiteUnreachable
from govcloud.text import Text
from stacks.engine.events import Op, ProgressEvent, ResourceChange, ResourceFailure, RunOutcome
from stacks.rollout.claims import ExistingObject, ReadClaims, SiteClaims, identifying_objects, match_claims
from stacks.rollout.engines import EngineOptions
from stacks.rollout.options import RunOptions
from stacks.rollout.plan import PlanReport
from stacks.rollout.preview import DeployBackends
from stacks.rollout.progress import ProgressBoard
from stacks.rollout.report import RunReport
from stacks.rollout.workspace import Workspace
from stacks.shards import Shard

SITES = ("east", "west")
PROJECT = "openstack:identity/project:Project"
GROUP = "openstack:identity/groupV3:GroupV3"

TOPOLOGY = """\
cloud: smalltown
sites:
  east: {role: active, city: here, openstack: small-east, capacity: {vcpus: 64, ram_gb: 256, disk_tb: 10}}
  west: {role: active, city: here, openstack: small-west, capacity: {vcpus: 64, ram_gb: 256, disk_tb: 10}}
links:
  - {between: [east, west], kind: government-direct, latency_ms: 1, bandwidth_mbps: 1000, carrier: unicom}
zones:
  extranet: {cidr: 10.64.0.0/16}
  edge: {cidr: 172.20.0.0/20, kind: edge}
departments:
"""


def write_city(folder: Path, departments: Mapping[str, int]) -> Path:
    """Write a topology with these departments and their vCPU quotas, and return its path."""
    path = folder / "smalltown.yaml"
    rows = [f"  {name}: {{quota: {{vcpus: {cpus}, ram_gb: 8, disk_gb: 100}}}}\n" for name, cpus in departments.items()]
    path.write_text(TOPOLOGY + "".join(rows), encoding="utf-8")
    return path


def urn(stack: str, type_: str, name: str) -> str:
    return f"urn:pulumi:{stack}::govcloud::{type_}::{name}"


@dataclass
class FakeCloud:
    """Two sites in memory: `deployed` maps stacks to shard digests, and `calls` counts operations by stack.

    `foreign_marks` maps stacks to the description of someone else's object that has the same name.
    """

    deployed: dict[str, str] = field(default_factory=dict)
    calls: Counter[str] = field(default_factory=Counter)
    unreachable: set[str] = field(default_factory=set)
    failures: dict[str, ResourceFailure] = field(default_factory=dict)
    build_started: Event = field(default_factory=Event)
    may_finish: Event | None = None
    foreign_marks: dict[str, str] = field(default_factory=dict)
    claims_reads: int = 0
    lock: Lock = field(default_factory=Lock)


class FakeEngine:
    """A fake Engine: each stack is one project and one group, and a changed shard updates both."""

    name = "embedded"

    def __init__(self, fake_cloud: FakeCloud) -> None:
        self.fake_cloud = fake_cloud

    def preview(self, shard: Shard, run: EngineOptions) -> RunOutcome:
        self._site(shard.site)
        return RunOutcome(changes=self._changes(shard))

    def build(self, shard: Shard, run: EngineOptions) -> RunOutcome:
        self._site(shard.site)
        self.fake_cloud.build_started.set()
        if self.fake_cloud.may_finish:
            self.fake_cloud.may_finish.wait(5)
        if shard.stack in self.fake_cloud.failures:
            return RunOutcome(failures=[self.fake_cloud.failures[shard.stack]], api_calls=1)
        changes = self._changes(shard)
        for change in changes:
            run.listen(ProgressEvent("done", change))
        with self.fake_cloud.lock:
            self.fake_cloud.calls[shard.stack] += len(changes)
            self.fake_cloud.deployed[shard.stack] = shard.digest
        outputs = {"external": shard.digest} if shard.kind == "foundation" else {}
        return RunOutcome(changes=changes, outputs=outputs, api_calls=len(changes))

    def resources(self, stack: str) -> list[Mapping[str, Any]]:
        if stack not in self.fake_cloud.deployed:
            return []
        return [{"urn": urn(stack, type_, "it"), "type": type_, "id": "1"} for type_ in (PROJECT, GROUP)]

    def destroy(self, stack: str, run: EngineOptions) -> RunOutcome:
        self._site(stack.split(".")[1])
        with self.fake_cloud.lock:
            self.fake_cloud.calls[stack] += 2
            del self.fake_cloud.deployed[stack]
        return RunOutcome(
            changes=[ResourceChange(Op.DELETE, r["urn"], r["type"], "1") for r in self.resources(stack)], api_calls=2
        )

    def _site(self, site: str) -> None:
        if site in self.fake_cloud.unreachable:
            raise SiteUnreachable(Text("no answer", "没有应答"), where=site)

    def _changes(self, shard: Shard) -> list[ResourceChange]:
        held = self.fake_cloud.deployed.get(shard.stack)
        if held == shard.digest:
            return [ResourceChange(Op.SAME, urn(shard.stack, PROJECT, "it"), PROJECT)]
        op = Op.CREATE if held is None else Op.UPDATE
        return [ResourceChange(op, urn(shard.stack, type_, "it"), type_) for type_ in (PROJECT, GROUP)]


@dataclass
class FakeTerminal:
    """A terminal that records its output and answers prompts with `says`, after calling `meanwhile`."""

    says: str = "yes"
    notes: list[str] = field(default_factory=list)
    questions: list[str] = field(default_factory=list)
    shown: list[PlanReport] = field(default_factory=list)
    meanwhile: Any = None
    built: list[RunReport] = field(default_factory=list)

    def note(self, text: Text) -> None:
        self.notes.append(text.en)

    def show(self, plan: PlanReport) -> None:
        self.shown.append(plan)

    def show_build_result(self, report: RunReport) -> None:
        self.built.append(report)

    def confirm(self, question: Text, expect: str) -> bool:
        self.questions.append(question.en)
        if self.meanwhile:
            self.meanwhile()
        return self.says == expect

    @contextmanager
    def watch(self, board: ProgressBoard) -> Iterator[None]:
        yield


def fake_claims(fake_cloud: FakeCloud) -> ReadClaims:
    """Return a claims reader that reports the deployed stacks and the foreign objects."""

    def claims(sites: Mapping[str, str], shards: Sequence[Shard]) -> dict[str, SiteClaims | GovcloudError]:
        fake_cloud.claims_reads += 1
        return {site: match_claims([s for s in shards if s.site == site], objects(site, shards)) for site in sites}

    def objects(site: str, shards: Sequence[Shard]) -> Iterator[ExistingObject]:
        for shard in shards:
            if shard.site == site and shard.stack in {*fake_cloud.deployed, *fake_cloud.foreign_marks}:
                type_, name = next(identifying_objects(shard))
                yield ExistingObject(type_, name, fake_cloud.foreign_marks.get(shard.stack, f"govcloud {shard.stack}"))

    return claims


def backends(fake_cloud: FakeCloud) -> Any:
    """Return a factory of deploy backends over the fake sites."""

    def reach(sites: Mapping[str, str]) -> Mapping[str, GovcloudError]:
        return {
            s: SiteUnreachable(Text("no answer", "没有应答"), where=s) for s in sites if s in fake_cloud.unreachable
        }

    def make(workspace: Workspace, options: RunOptions, terminal: FakeTerminal) -> DeployBackends:
        return DeployBackends(lambda _: FakeEngine(fake_cloud), reach, lambda *_: {}, fake_claims(fake_cloud))

    return make


def records_of(home: Path) -> dict[str, dict[str, Any]]:
    """Return the build records under a GOVCLOUD_HOME as plain JSON."""
    return {p.stem: json.loads(p.read_text()) for p in home.glob("stacks/*/records/*.json")}
