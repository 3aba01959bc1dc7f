"""The interface shared by the embedded Pulumi engine and the Pulumi CLI, and the choice between them per stack."""

import shutil
from collections.abc import Mapping
from dataclasses import dataclass, field
from threading import Event
from typing import Any, Protocol

from govcloud.errors import GateRefused, OutsideFailed
from govcloud.text import Text
from stacks.engine.events import ProgressListener, RunOutcome, ignore_progress
from stacks.rollout.records import BuildRecord
from stacks.shards import Shard

EMBEDDED, PULUMI, AUTO = "embedded", "pulumi", "auto"


@dataclass(frozen=True)
class EngineOptions:
    """Options for one engine run.

    `allow` holds the URNs that may be replaced or deleted even though they hold data. `held` names the servers whose
    resize is deferred.
    """

    allow: frozenset[str] = frozenset()
    refresh: bool = False
    listen: ProgressListener = ignore_progress
    stop: Event = field(default_factory=Event)
    held: frozenset[str] = frozenset()


class Engine(Protocol):
    """Previews, builds and destroys stacks. Methods may be called concurrently for different stacks.

    Methods raise SiteUnreachable if the site does not respond, GateRefused if a stateful resource would be destroyed
    without permission, and InputInvalid if the state cannot be read. Failures of single resources are in the outcome.
    """

    name: str

    def preview(self, shard: Shard, run: EngineOptions) -> RunOutcome:
        """Return the changes that `build` would make to the stack, without making them."""

    def build(self, shard: Shard, run: EngineOptions) -> RunOutcome:
        """Create, update and delete resources until the stack matches its definition in `shard`."""

    def resources(self, stack: str) -> list[Mapping[str, Any]]:
        """Return a stack's resources in Pulumi deployment format, secrets encrypted; empty if it has no state."""

    def destroy(self, stack: str, run: EngineOptions) -> RunOutcome:
        """Delete everything in the stack, then its state."""


def select_engine(record: BuildRecord | None, requested: str) -> str:
    """Return the engine for a stack: the requested one, else the one that built it, else the embedded engine."""
    if requested != AUTO:
        return requested
    return record.engine if record else EMBEDDED


def require_same_engine(record: BuildRecord | None, name: str) -> None:
    """Raise GateRefused if an engine other than `name` built the stack, because `name` would duplicate resources."""
    if record is None or record.engine == name:
        return
    file = f"{record.stack}.json"
    move = f"govcloud state export {record.stack} > {file}; govcloud state import {record.stack} {file} --engine {name}"
    raise GateRefused(
        Text(f"this stack was built by the {record.engine} engine", f"该堆栈由 {record.engine} 引擎创建"),
        code="stack-engine-mismatch",
        where=record.stack,
        fix=Text(f"move the stack's state to the requested engine first: {move}", f"请先迁移状态：{move}"),
    )


def require_pulumi() -> str:
    """Return the path of the pulumi CLI. Raises OutsideFailed if it is not installed."""
    path = shutil.which("pulumi")
    if path is None:
        raise OutsideFailed(
            Text("the pulumi CLI is not on PATH", "PATH 中没有 pulumi 命令"),
            code="pulumi-not-installed",
            where="--engine pulumi",
            fix=Text(
                "install pulumi and its openstack plug-in, or move the stacks to the embedded engine with"
                " `govcloud state import`",
                "请安装 pulumi 及其 openstack 插件，或通过 state export/import 改用 --engine embedded",
            ),
        )
    return path
