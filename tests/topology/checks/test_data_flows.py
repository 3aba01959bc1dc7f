"""Validation of data flows, and the review of changes to them."""

from types import SimpleNamespace

import pytest

from tests.topology.flow_town import PROVINCE, build_flow_topology
from topology.changes.data_flows import find_changed_data_flows
from topology.checks.data_flows import DATA_FLOW_CHECKS
from topology.model import Cloud


def list_violated_rules(data):
    return [check.rule.id for check in DATA_FLOW_CHECKS for _ in check.run(Cloud.model_validate(data))]


@pytest.mark.parametrize(
    ("third", "rules"),
    [
        ({"source": "three", "target": "province/db"}, []),
        ({"source": "three", "target": "one", "tables": ["reports"]}, []),
        ({"target": "four"}, ["T440"]),
        ({"target": "nation/db"}, ["T440"]),
        ({"source": "three", "target": "one"}, ["T441"]),
        ({"target": "three", "tables": ["public.people"]}, ["T441"]),
    ],
)
def test_each_table_has_one_declared_writer(third, rules):
    """A flow is added to the chain one, two, three."""
    assert list_violated_rules(build_flow_topology(a={}, b={"source": "two", "target": "three"}, c=third)) == rules


@pytest.mark.parametrize(
    ("change", "rules"),
    [({}, []), ({"where": {}}, ["T726"]), ({"where": {"county": ["a"]}}, ["T722"]), ({"max_lag": "1h"}, ["T721"])],
)
def test_changed_rows_or_lag_need_review(change, rules):
    """Removing a filter would send one county the rows of all others."""
    old = {"where": {"county": ["a", "b"]}}
    before, after = (Cloud.model_validate(build_flow_topology(a=flow)) for flow in (old, old | change))
    assert [harm.rule.id for harm in find_changed_data_flows(SimpleNamespace(before=before, after=after))] == rules


@pytest.mark.parametrize(
    ("wave", "rules"),
    [
        ({"databases": {"one": "province/db"}}, []),
        ({"databases": {"two": "province/db"}}, ["T443"]),
        ({"databases": {"one": "province/db", "three": "province/db"}}, ["T443"]),
        ({"databases": {"one": "citizen-db/one"}, "to": "citizen-db"}, ["T443"]),
    ],
)
def test_migrating_database_has_no_other_writer(wave, rules):
    """A flow's account could still write to a database that is closed to its clients."""
    assert list_violated_rules(build_flow_topology(a={}) | {"waves": {"first": wave}}) == rules


@pytest.mark.parametrize(
    ("wave", "server", "rules"),
    [
        ({"schedule": "Sun 01:00", "max_downtime": "5s"}, {"user": "other"}, []),
        ({"max_downtime": "5m"}, {}, ["T721"]),
        ({"window": "9h"}, {}, ["T721"]),
        ({"schedule": None}, {}, ["T721"]),
        ({"schedule": "*-*-* 22:00"}, {}, ["T721"]),
        ({"schedule": "Sat *-*-01..07 22:00"}, {}, []),
        ({"databases": {"one": "province/other"}}, {}, ["T722"]),
        ({"to": "other"}, {}, ["T722"]),
        ({}, {"hosts": ["192.0.2.9"]}, ["T726"]),
        ({}, {"port": 5433}, ["T726"]),
    ],
)
def test_changed_wave_or_external_server_needs_review(wave, server, rules):
    """Another day, a shorter downtime and another account are routine."""
    old = {"databases": {"one": "province/db"}, "schedule": "Sat 22:00"}
    systems = {"province": PROVINCE | {"postgresql": PROVINCE["postgresql"] | server}}
    before = Cloud.model_validate(build_flow_topology() | {"waves": {"first": old}})
    after = Cloud.model_validate(build_flow_topology() | {"waves": {"first": old | wave}, "external_systems": systems})
    assert [harm.rule.id for harm in find_changed_data_flows(SimpleNamespace(before=before, after=after))] == rules


@pytest.mark.parametrize(
    ("flow", "rules"),
    [({}, []), ({"source": "province/db"}, []), ({"target": "province/db"}, ["T726"]), ({"target": "four"}, ["T726"])],
)
def test_new_flow_needs_review_if_it_leaves_its_department(flow, rules):
    """The database `four` belongs to another department."""
    data = build_flow_topology(a=flow)
    application = next(one for owner in data["departments"].values() for one in owner.get("applications", {}).values())
    needs = {"db": {"database": "citizen-db", "name": "four"}}
    quota = {"vcpus": 8, "ram_gb": 16, "disk_gb": 100}
    data["departments"]["audit"] = {"quota": quota, "applications": {"copy": application | {"needs": needs}}}
    before, after = Cloud.model_validate(data | {"data_flows": {}}), Cloud.model_validate(data)
    assert [harm.rule.id for harm in find_changed_data_flows(SimpleNamespace(before=before, after=after))] == rules
