"""Fixtures for the engine tests: a fake cloud, a state directory and a program runner."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from stacks.engine.events import ProgressEvent, RunOutcome
from stacks.engine.request import RunRequest
from stacks.engine.runner import run_stack
from stacks.engine.secrets import SecretsCipher
from stacks.engine.state import StackState
from tests.stacks.engine.fake_cloud import Clouds, FakeCloud

PASSPHRASE = "a phrase for tests"
_SALT = SecretsCipher(PASSPHRASE).salt
STACK = "city.lab.base"


class Bench:
    """Runs programs over one stack and one cloud."""

    def __init__(self, folder: Path, cloud: FakeCloud) -> None:
        self.folder, self.cloud, self.connect = folder, cloud, Clouds(cloud)
        self.events: list[ProgressEvent] = []

    def state(self, passphrase: str = PASSPHRASE, stack: str = STACK) -> StackState:
        return StackState.open(self.folder, stack, SecretsCipher(passphrase, _SALT))

    def run(
        self, mode: Any, program: Callable[[], object] | None = None, *, stack: str = STACK, **options: Any
    ) -> RunOutcome:
        request = RunRequest(
            **{
                "project": "govcloud",
                "connect": self.connect,
                "mode": mode,
                "parallel": 4,
                "settle": 0.3,
                "listen": self.events.append,
                **options,
            }
        )

        def declare() -> None:
            assert program is not None
            program()

        return run_stack(self.state(stack=stack), declare if program else None, request)

    def update(self, program: Callable[[], object], **options: Any) -> RunOutcome:
        return self.run("update", program, **options)

    def preview(self, program: Callable[[], object], **options: Any) -> RunOutcome:
        return self.run("preview", program, **options)


def ops(outcome: RunOutcome) -> dict[str, str]:
    """Return the operation for each resource name, omitting components, providers and unchanged resources."""
    return {
        change.urn.rpartition("::")[2]: change.op.value
        for change in outcome.changes
        if change.type.startswith("openstack:") and change.op.value != "same"
    }


@pytest.fixture
def cloud() -> FakeCloud:
    return FakeCloud()


@pytest.fixture
def bench(tmp_path: Path, cloud: FakeCloud) -> Bench:
    return Bench(tmp_path / "state", cloud)
