"""An application that runs elsewhere gets its data and ingress rules, but no servers."""

from pathlib import Path
from typing import Any

import pytest

import cli
from commands.registration import run_cli
from stacks.shard_inputs import department_inputs
from tests.topology.change_rules.test_starter import edit
from topology.addressing.ledger import load_address_plan
from topology.derived.service_kind import list_ingress_rules
from topology.editing.init import write_template
from topology.kinds.dns import get_write_port
from topology.kinds.object_store import PORT
from topology.load import load_cloud
from topology.validate import validate

CLINIC = "10.200.8.0/28"
NEEDS = {"db": {"database": "records", "size_gb": 1}, "scans": {"bucket": "files", "size_gb": 1}}
ARCHIVE = {"clients": ["clinic"], "tier": "critical", "needs": NEEDS, "drills": {"allow": ["site"]}}


def write_city(folder: Path, changes: dict[str, Any]) -> Path:
    path = write_template(folder, "mycity", "mysql")[0]
    edit(path, {"services.monitor.webhook": "http://10.250.0.20:8060/alerts"})
    edit(path, {"external_systems": {"clinic": {"networks": [CLINIC]}}, "health": {"archive": ARCHIVE}, **changes})
    return path


@pytest.mark.parametrize(("client", "source"), [("clinic", CLINIC), ("office", "office")])
def test_only_named_clients_are_admitted(client: str, source: str, tmp_path: Path) -> None:
    """They reach the proxies' write port and the S3 port, and the department gets no resources for them."""
    path = write_city(tmp_path, {"zones.office": {"cidr": "10.32.0.0/12"}, "health.archive.clients": [client]})
    cloud = load_cloud(path)
    rules = ((name, rule) for name in cloud.services for rule in list_ingress_rules(cloud, name))
    admitted = {(name, rule.port, rule.source.partition(":")[2]) for name, rule in rules}
    own, platform = (
        department_inputs(cloud, load_address_plan(cloud, path), "east", one) for one in ("health", "data-bureau")
    )

    assert validate([path], strict=True).findings == []
    assert {one for one in admitted if one[2] in {CLINIC, "office"}} == {
        ("entrance", get_write_port(cloud, "entrance", "records"), source),
        ("files", PORT, source),
    }
    assert (CLINIC in repr(platform)) == (client == "clinic")
    assert "archive" not in repr(own)


@pytest.mark.parametrize(
    ("key", "value", "rule"),
    [
        ("health.archive.template", "small-app", "T230"),
        ("health.archive.clients", [], "T230"),
        ("health.archive.clients", ["any"], "T230"),
        ("health.archive.clients", ["edge"], "T230"),
        ("health.archive.count", 1, "T230"),
        ("health.archive.port", 443, "T230"),
        ("health.archive.program", {"units": ["archive.service"]}, "T230"),
        ("health.archive.needs", {}, "T230"),
        ("health.archive.needs.sessions", {"cache": "caches"}, "T230"),
        ("zones.clinic", {"cidr": "10.32.0.0/12"}, "T230"),
        ("external_systems.clinic.networks", ["10.200.8.0/23"], "T890"),
        ("health.archive.clients", ["private"], "T808"),
        ("zones.extranet.exposure", "isolated", "T808"),
        ("network_flows", {"in": {"source": "clinic", "target": "health-archive", "ports": [443]}}, "T432"),
        ("network_flows", {"in": {"source": "clinic", "target": "health", "ports": [443]}}, "T432"),
    ],
)
def test_unusable_or_unsafe_clients_are_reported(key: str, value: object, rule: str, tmp_path: Path) -> None:
    """Each case makes one change to a topology without findings."""
    assert rule in {one.id for one in validate([write_city(tmp_path, {key: value})], strict=True).findings}


def test_template_without_servers_is_advised_to_become_clients(tmp_path: Path) -> None:
    """The topology stays valid, and the advice admits the same zone."""
    changes = {"clients": None, "template": "small-app", "count": 0, "dr_count": 0}
    path = write_city(tmp_path, {f"health.archive.{key}": value for key, value in changes.items()})

    (finding,) = validate([path], strict=True).findings

    assert (finding.id, "`clients: [extranet]`" in finding.fix.en) == ("T534", True)


def test_app_add_takes_clients_instead_of_a_template(tmp_path: Path) -> None:
    """Neither and both are usage errors."""
    path = write_template(tmp_path, "mycity", "mysql")[0]
    command = ["app", "add", str(path), "health", "archive", "--tier", "standard", "--database", "records"]
    options = ([], ["--clients", "extranet", "--template", "small-app"], ["--clients", "extranet"])

    assert [run_cli(cli.app, [*command, *more]) for more in options] == [2, 2, 0]
    assert load_cloud(path).departments["health"].applications["archive"].clients == ("extranet",)
