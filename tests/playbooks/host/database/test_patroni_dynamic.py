"""Patroni's dynamic configuration is patched to the declared state; only plans change a cluster's role."""

from typing import Any

import pytest

from playbooks.host.database.patroni_dynamic import build_config_patch

WANTED: dict[str, Any] = {"ttl": 20, "slots": {"dr": {"type": "physical"}}, "postgresql": {"parameters": {"ssl": "on"}}}
STANDBY = {"host": "10.0.0.1,10.0.0.2", "primary_slot_name": "dr"}


def merged(current: dict[str, Any], patch: dict[str, Any]) -> dict[str, Any]:
    """Return `current` after a merge patch, as Patroni applies it."""
    result = dict(current)
    for key, value in patch.items():
        if value is None:
            result.pop(key, None)
        else:
            result[key] = merged(result.get(key) or {}, value) if isinstance(value, dict) else value
    return result


@pytest.mark.parametrize(
    "current",
    [
        {},
        {"ttl": 30, "loop_wait": 10},
        {"ttl": 20, "slots": {"dr": {"type": "logical"}, "old": {"type": "physical"}}},
        {"slots": {"old": {"type": "physical"}}, "postgresql": {"parameters": {"ssl": "off", "work_mem": "1GB"}}},
    ],
)
def test_patch_is_empty_once_applied(current: dict[str, Any]) -> None:
    """The second run changes nothing."""
    patch = build_config_patch(current, WANTED, {})

    assert patch
    assert build_config_patch(merged(current, patch), WANTED, {}) == {}


def test_patch_keeps_undeclared_parameters() -> None:
    """A parameter that an operator set stays."""
    current = merged(WANTED, {"postgresql": {"parameters": {"work_mem": "1GB"}}})
    assert build_config_patch(current, WANTED, {}) == {}


def test_patch_removes_an_undeclared_slot() -> None:
    """A slot of a site that is gone would fill the disk."""
    current = merged(WANTED, {"slots": {"gone": {"type": "physical"}}})
    assert build_config_patch(current, WANTED, {}) == {"slots": {"gone": None}}


def test_patch_does_not_demote_a_promoted_dr_cluster() -> None:
    """Only a failback makes it a standby cluster again."""
    assert build_config_patch(WANTED, WANTED, STANDBY) == {}
    assert build_config_patch(WANTED | {"standby_cluster": None}, WANTED, STANDBY) == {}


def test_patch_does_not_promote_a_demoted_cluster() -> None:
    """That would cause split-brain."""
    assert build_config_patch(WANTED | {"standby_cluster": {"host": "10.0.0.3"}}, WANTED, {}) == {}


def test_patch_updates_the_upstream_of_a_standby_cluster() -> None:
    """New addresses of the active sites reach the standby cluster."""
    current = WANTED | {"standby_cluster": STANDBY | {"host": "10.0.0.9"}}
    assert build_config_patch(current, WANTED, STANDBY) == {"standby_cluster": {"host": "10.0.0.1,10.0.0.2"}}


def test_promoted_dr_cluster_keeps_its_slot_for_the_city() -> None:
    """Once it follows the city again, the slot is removed like any that is not declared."""
    slots, source = {"slots": {"db_city": {"type": "physical"}}}, {"host": "x"}

    assert build_config_patch(slots, {"slots": {}}, source) == {}
    assert build_config_patch({**slots, "standby_cluster": source}, {"slots": {}}, source) == {
        "slots": {"db_city": None}
    }


def test_parameter_removed_from_the_topology_leaves_the_cluster() -> None:
    """One that an operator added stays."""
    parameters = {"max_worker_processes": 16, "work_mem": "8MB"}
    current = {"declared_parameters": ["max_worker_processes"], "postgresql": {"parameters": parameters}}
    wanted = {"declared_parameters": [], "postgresql": {"parameters": {}}}

    assert build_config_patch(current, wanted, {}) == {
        "declared_parameters": [],
        "postgresql": {"parameters": {"max_worker_processes": None}},
    }


def test_wal_level_outlasts_the_last_data_flow() -> None:
    """PostgreSQL would refuse to start while a logical slot is left."""
    current, wanted = ({"postgresql": {"parameters": {"wal_level": level}}} for level in ("logical", "replica"))

    assert build_config_patch(current | {"has_data_flows": True}, wanted, {}) == {}
    assert build_config_patch(current, wanted, {}) == wanted
