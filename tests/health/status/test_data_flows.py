"""From the flow agent's metrics to the findings of `status`."""

import pytest

from health.probes.exporter import parse_host_metrics, read_host
from health.readings import Readings
from health.status.data_flows import FLOW_RULES, list_flow_views
from inventories.derive import derive_inventory
from inventories.fleet import Fleet
from playbooks.host.flows.agent import FlowWorker
from playbooks.host.flows.settings import FlowEndpoint, FlowProblem, FlowSpec
from tests.inventories import clouds
from tests.topology.flow_town import build_flow_topology

FLOW = FlowSpec("a", "slot", FlowEndpoint("", ""), FlowEndpoint("", ""), 300)


@pytest.mark.parametrize(
    ("worker", "findings"),
    [
        (FlowWorker(FLOW, 999, None), []),
        (FlowWorker(FLOW, 600, None), [("S96", "fail")]),
        (FlowWorker(FLOW, 999, FlowProblem("rows-differ", 'odd"\n} name', 2)), [("S95", "fail")]),
        (FlowWorker(FLOW), [("S95", "unknown")]),
        (None, [("S95", "unknown")]),
    ],
)
def test_only_a_current_flow_is_healthy(worker, findings):
    """A flow that has not started, or that no host reports, is unknown."""
    fleet = Fleet.from_variables(derive_inventory(clouds.hosts(build_flow_topology(a={}))).variables)
    reading = parse_host_metrics(f"node_time_seconds 1000\n{worker.format_metrics() if worker else ''}", 1000)
    (view,) = list_flow_views(fleet, Readings({read_host: {host.name: reading for host in fleet.hosts}}))
    assert [(rule.id, one.verdict) for rule in FLOW_RULES for one in rule.evaluate(view)] == findings
