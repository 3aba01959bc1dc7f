"""Tests of converting Pulumi CLI events into engine events."""

from typing import Any

import pytest
from pulumi.automation.events import EngineEvent

from stacks.engine.events import Op, ProgressEvent, ResourceChange, ResourceFailure
from stacks.rollout.pulumi_cli import CliEventCollector

URN = "urn:pulumi:c.e.a::govcloud::openstack:networking/network:Network::n"
TYPE = "openstack:networking/network:Network"


def event(kind: str, op: str = "create", **more: Any) -> EngineEvent:
    """Return an event as the CLI writes it to its log."""
    metadata = {"op": op, "urn": URN, "type": TYPE, "provider": "p", **more}
    return EngineEvent.from_json({"sequence": 1, "timestamp": 1, kind: {"metadata": metadata, "status": 1, "steps": 1}})


def diagnostic(message: str, severity: str) -> EngineEvent:
    details = {"message": message, "color": "never", "severity": severity}
    return EngineEvent.from_json({"sequence": 1, "timestamp": 1, "diagnosticEvent": details})


def test_update_is_counted_when_it_ends() -> None:
    """The start of a step is reported as progress, and its end as a change."""
    progress_events: list[ProgressEvent] = []
    collector = CliEventCollector(progress_events.append)
    collector.handle_event(event("resourcePreEvent", "update", diffs=["tags"]))
    assert collector.outcome.changes == []
    collector.handle_event(event("resOutputsEvent", "update", diffs=["tags"]))
    assert collector.outcome.changes == [ResourceChange(Op.UPDATE, URN, TYPE, "", ("tags",))]
    assert [progress.phase for progress in progress_events] == ["start", "done"]


def test_preview_step_is_counted_when_it_starts() -> None:
    """A preview counts each step once and reports no progress."""
    progress_events: list[ProgressEvent] = []
    collector = CliEventCollector(progress_events.append, preview=True)
    collector.handle_event(event("resourcePreEvent"))
    collector.handle_event(event("resOutputsEvent"))
    assert collector.outcome.changes == [ResourceChange(Op.CREATE, URN, TYPE)]
    assert progress_events == []


@pytest.mark.parametrize("op", ["create-replacement", "delete-replaced", "refresh", "discard"])
def test_replacement_counts_as_one_change(op: str) -> None:
    """The create and delete steps of a replacement are not counted separately."""
    collector = CliEventCollector(lambda _: None)
    collector.handle_event(event("resOutputsEvent", op))
    assert collector.outcome.changes == []
    collector.handle_event(event("resOutputsEvent", "replace"))
    assert [change.op for change in collector.outcome.changes] == [Op.REPLACE]


def test_failure_has_the_cli_error_as_its_reason() -> None:
    """The last error diagnostic becomes the failure's message."""
    collector = CliEventCollector(lambda _: None)
    collector.handle_event(diagnostic("fine so far", "info"))
    collector.handle_event(diagnostic("HTTP 409:\n  in use", "error"))
    collector.handle_event(event("resOpFailedEvent", "delete"))
    assert collector.outcome.failures == [ResourceFailure(URN, Op.DELETE, "HTTP 409: in use")]
