"""Tests of which deployments may run while another machine builds another site."""

import os
from contextlib import nullcontext
from dataclasses import replace
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest

from govcloud.errors import GateRefused
from stacks.engine import secrets
from stacks.rollout.locking import lock_for_build
from stacks.rollout.options import RunOptions
from tests.stacks.city import FakeCloud, FakeTerminal, backends, write_city
from tests.stacks.commands import deploy, open_workspace
from tests.stacks.store.operators import Operator

EAST, WEST = RunOptions(("east",)), RunOptions(("west",), yes=True)


@pytest.mark.parametrize(
    ("department", "options", "refusal"),
    [
        ("health", {}, ""),
        ("health", {"until": "verify"}, "another command"),
        ("health", {"refresh": True}, "another command"),
        ("health", {"engine": "pulumi"}, "must run alone"),
        ("roads", {"delete": frozenset({"smalltown.west.health"})}, "must run alone"),
    ],
)
def test_only_a_build_that_disrupts_nothing_runs_beside_another(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, department: str, options: dict[str, Any], refusal: str
) -> None:
    """A refused deployment changes nothing, and succeeds when it runs alone."""
    monkeypatch.setattr(secrets, "_ROUNDS", 1)
    sites, (li, wang) = FakeCloud(), (Operator(tmp_path / name, {}).using(tmp_path) for name in ("li", "wang"))
    with patch.dict(os.environ, li.settings):
        deploy(write_city(tmp_path, {"health": 4}), WEST, FakeTerminal(), backends(sites))
        sites.calls.clear()
        path = write_city(tmp_path, {department: 8})
        arguments = (path, replace(WEST, **options), FakeTerminal(), backends(sites))
        with (
            lock_for_build(open_workspace(path, os.environ, EAST.sites), EAST, print),
            patch.dict(os.environ, wang.settings),
            pytest.raises(GateRefused, match=refusal) if refusal else nullcontext(),
        ):
            deploy(*arguments)

        assert bool(sites.calls) is not bool(refusal)
        assert deploy(*arguments).exit_code == 0
