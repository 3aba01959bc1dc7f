"""Tests of what the phases of a test failover tell its servers."""

from types import SimpleNamespace

import pytest

from operations.isolated_failover import phases
from operations.isolated_failover.planner import plan_isolated_failover
from operations.isolated_failover.roles import RoleRunner
from tests.operations.isolated_failover.cloud import build_registry


def test_server_expects_the_size_of_its_own_volume(monkeypatch: pytest.MonkeyPatch) -> None:
    """The volume is sized for the data, and a host refuses one that is smaller than it expects."""
    registry, sent = build_registry(), []
    plan = plan_isolated_failover(registry, (), "replica")
    copy = plan.get_copy("files")
    assert registry.cloud.services["files"].volume_gb > 5
    monkeypatch.setattr(phases, "install_base_packages", lambda *_: None)
    monkeypatch.setattr("operations.isolated_failover.roles.build_store_variables", lambda *_: {})
    monkeypatch.setattr(RoleRunner, "run_roles", lambda _self, _copy, _roles, variables: sent.append(variables))
    deployed, credentials = SimpleNamespace(cloud=registry.cloud, registry=registry), SimpleNamespace(passwords={})
    spec = SimpleNamespace(copies=[SimpleNamespace(name=copy.name, volume_gb=5)])
    test = SimpleNamespace(deployed=deployed, plan=plan, spec=spec, credentials=credentials, bundle=None)
    built, roles = SimpleNamespace(volume_ids={copy.name: "id"}), RoleRunner(deployed, plan, None, credentials, None)

    phases.IsolatedNetwork(test, None, built, None, roles)._install_server(copy)

    assert [(one["disk_volume"], one["disk_gb"]) for one in sent] == [("id", 5)]
