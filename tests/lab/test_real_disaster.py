"""The loss of both active sites, handled from docs/runbooks/recover.md alone, and judged by an independent client.

To use a running lab, set GOVCLOUD_TEST_TOPOLOGY. Its topology and state are copied, and the originals do not change.
"""

import json
import os
import shutil
from collections.abc import Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path
from threading import Event
from typing import Any

import pytest
import yaml

from govcloud.home import get_state_root
from govcloud.polling import wait_until
from lab.injector import LabInjector
from lab.layout import resolve_layout
from tests.lab.command import CommandResult
from tests.lab.disaster import TABLE, Machine, SqlClient, list_printed_commands, list_wide_lines
from tests.lab.serve.approvers import create_approvers
from tests.lab.serve.deployed_city import SMALL_CITY, DeployedCity, deployed
from tests.lab.serve.on_call import without_lab
from tests.lab.single_site import LAB
from tests.soak.mysql_city import MysqlCity
from topology.load import load_cloud

pytestmark = [*LAB, pytest.mark.extended, pytest.mark.timeout(3600)]

TOPOLOGIES = {"postgresql": SMALL_CITY, "mysql": MysqlCity.DEFAULT_TOPOLOGY}
REPLICATED, UNREPLICATED, AT_DR = range(100), range(100, 130), range(200, 250)
HOUSEKEEPING_COMMITS = {"postgresql": 3, "mysql": 0}
"""The hang probe and autovacuum may commit between the cut and the power loss."""
REMOVED = "wu.lei"
ROUTING = timedelta(seconds=30)
"""The client writes on the database's host, which accepts that before the proxies send it any clients."""


class Disaster:
    """A deployed lab with the machines of its operators, and a replica of the state backend for each site."""

    def __init__(self, folder: Path, path: Path, environ: Mapping[str, str], kind: str) -> None:
        cloud = load_cloud(path)
        self.folder, self.source, self.name, self.layout = folder, path, path.name, resolve_layout(cloud.name, environ)
        self.state_root = get_state_root(environ)
        self.city = [name for name, site in cloud.sites.items() if site.role == "active"]
        (self.dr,) = set(cloud.sites) - set(self.city)
        self.dr_entry = cloud.sites[self.dr].openstack
        service = next(name for name, one in cloud.services.items() if one.kind == kind)
        self.client = SqlClient(LabInjector(cloud, self.layout), kind, service)
        self.stores = {site: folder / f"store-{site}" for site in cloud.sites}
        self.all_stores = {"GOVCLOUD_STORE": " ".join(store.as_uri() for store in self.stores.values())}
        self.first = Machine(folder / "first", {**environ, **self.all_stores, "LOGNAME": "wang.fang"})
        self.early, self.fresh, self.signer = map(self._describe_machine, ("early", "fresh", "signer"))
        self.shown: list[CommandResult] = []

    def _describe_machine(self, name: str) -> Machine:
        environ = {
            "HOME": str(self.folder / name),
            "LC_ALL": "C.UTF-8",
            "LOGNAME": "zhao.min",
            "GOVCLOUD_PASSPHRASE_FILE": str(self.folder / "passphrase"),
            "OS_CLIENT_CONFIG_FILE": str(self.folder / name / "clouds.yaml"),
        }
        return Machine(self.folder / name, environ, without_lab(self.layout))

    def go_live(self) -> None:
        """Create the approvers file, set the backend and deploy. Then prepare a DR machine, and remove an approver."""
        first = self.first
        for folder in (first.folder, self.signer.folder, *self.stores.values()):
            folder.mkdir()
        shutil.copytree(self.state_root, first.home)
        for folder in filter(Path.exists, map(self.source.with_name, ("images", "apps"))):
            shutil.copytree(folder, first.folder / folder.name)
        for file in (self.source, self.source.with_suffix(".addresses.yaml")):
            shutil.copy(file, first.folder)
        shutil.copy(first.home / "passphrase", self.folder)
        keys = create_approvers(self.signer.folder, first.folder / self.name, ("li.na", "chen.jing", REMOVED))
        for key in keys.values():
            key.rename(f"{key}.key")
        first.run("deploy", self.name, "--yes")

        self._join(self.early)
        # The lab has no timers and no restore tests, so the cloud as a whole is not ready.
        checks = self.early.run("status", self.name, "--readiness", "--json", expect=None).document["checks"]
        assert {checks[name]["verdict"] for name in ("backend", "topology", "secrets", "approvers")} <= {
            "pass",
            "warning",
        }
        shutil.copytree(
            self.early.folder, self.signer.folder, dirs_exist_ok=True, ignore=lambda *_: {"home", "clouds.yaml"}
        )

        listed = (first.folder / self.name).with_suffix(".approvers")
        listed.write_text("".join(line for line in listed.read_text().splitlines(keepends=True) if REMOVED not in line))
        first.run("deploy", self.name, "--yes")

    def _join(self, machine: Machine) -> None:
        """Join with nothing but the passphrase and the DR site's entry of clouds.yaml."""
        machine.folder.mkdir()
        entry = yaml.safe_load(self.layout.clouds_yaml.read_text())["clouds"][self.dr_entry]
        (machine.folder / "clouds.yaml").write_text(yaml.safe_dump({"clouds": {self.dr_entry: entry}}))
        assert machine.run("join", self.stores[self.dr].as_uri(), "--json").document["missing"] == []

    def _control_lab(self, command: str, *sites: str) -> None:
        self.first.run("lab", *command.split(), self.name, *(word for site in sites for word in ("--site", site)))

    def lose_city(self) -> None:
        """Cut the DR site off, commit one more transaction, and power the active sites off."""
        client = self.client
        primary = client.create_table(self.city)
        assert client.insert(primary, REPLICATED)
        assert wait_until(lambda: client.list_ids(self.dr) == {*REPLICATED}, 60, 0.5)
        self._control_lab("cut", self.dr)
        sent = datetime.now(UTC)
        assert client.insert(primary, UNREPLICATED)
        self.committed = sent, datetime.now(UTC)
        with ThreadPoolExecutor() as pool:
            failure = pool.submit(client.watch_failure, primary)
            self._control_lab("power off", *self.city)
        self.failed = failure.result()
        self._control_lab("heal", self.dr)
        for site in self.city:
            self.stores[site].rename(self.folder / f"lost-{site}")

    def fail_over(self) -> None:
        """Join on an empty machine, and type what `recover` prints. The signers have neither state nor cloud access."""
        self._join(self.fresh)
        asked = self.fresh.run("recover", self.name, expect=4)
        vouches, (approve,), (again,) = (list_printed_commands(asked, name) for name in ("vouch", "approve", "recover"))
        assert len(vouches) == len(self.city)
        assert REMOVED not in asked.out
        self._refuse_removed_approver(approve)

        signed = [self.signer.type(line, has_screen=True) for line in (*vouches, approve)]
        loss = next(line for line in asked.out.splitlines() if "possible data loss" in line)
        assert loss in signed[-1].err
        assert "(yes/no)" in signed[-1].err
        for file in (*self.signer.folder.glob("*.off"), *self.signer.folder.glob("*.approval")):
            shutil.copy(file, self.fresh.folder)
        with ThreadPoolExecutor() as pool:
            has_ended = Event()
            served = pool.submit(self.client.write_when_possible, self.dr, AT_DR, has_ended.is_set)
            try:
                self.shown += [asked, *signed, self.fresh.type(again, expect=1)]
            finally:
                has_ended.set()
        self.served = served.result()
        assert self.client.list_ids(self.dr) == {*REPLICATED, *AT_DR}

    def _refuse_removed_approver(self, approve: str) -> None:
        """The signer's and the early machine's approvers files still list that person."""
        approval = self.early.folder / "removed.approval"
        self.signer.type(f"{approve.partition('--as')[0]} --as {REMOVED} --key {REMOVED}.key --output {approval}")
        words = ("--approval", approval, "--allow-data-loss", "--yes", "--json")
        refused = self.early.run("recover", self.name, *words, expect=4)
        assert refused.document["error"]["code"] == "approver-not-authorized"

    def fail_back(self) -> None:
        """Restore the power, which leaves the servers off, and confirm `recover` once."""
        self._control_lab("power on", *self.city)
        for site in self.city:
            (self.folder / f"lost-{site}").rename(self.stores[site])
        shutil.copy(self.layout.clouds_yaml, self.fresh.folder / "clouds.yaml")
        self.fresh = replace(self.fresh, environ={**self.fresh.environ, **self.all_stores})

        ended = self.fresh.run("recover", self.name)

        waits = [line.partition("):")[2] for line in ended.err.splitlines() if line.startswith("waiting (")]
        assert (ended.err.count("(yes/no)"), len(waits)) == (1, len(set(waits)))
        assert "openstack " not in ended.out + ended.err
        assert [self.client.list_ids(site) for site in self.city] == [{*REPLICATED, *AT_DR}] * len(self.city)
        assert not self.client.insert(self.dr, range(300, 301))
        self.shown.append(ended)

    def read_reports(self) -> list[dict[str, Any]]:
        reports = (json.loads(file.read_text()) for file in self.fresh.home.glob("stacks/*/drills/*/report.json"))
        return sorted(
            (one for one in reports if "incident" in one), key=lambda one: one["incident"]["runs"][-1]["began"]
        )


@pytest.fixture(params=TOPOLOGIES)
def disaster(request: pytest.FixtureRequest, tmp_path: Path, tmp_path_factory) -> Iterator[Disaster]:
    if running := os.environ.get("GOVCLOUD_TEST_TOPOLOGY"):
        if request.param not in {service.kind for service in load_cloud(Path(running)).services.values()}:
            pytest.skip(f"the running lab has no {request.param} service")
        yield Disaster(tmp_path, Path(running).absolute(), os.environ, request.param)
        return
    with deployed(DeployedCity(tmp_path_factory.mktemp("disaster"), TOPOLOGIES[request.param])) as lab:
        yield Disaster(tmp_path, lab.path, lab.govcloud.environ, request.param)


def check_bounds(disaster: Disaster, report: Mapping[str, Any]) -> None:
    """Each time that the client measured is an interval, which must overlap the report's."""
    outage, loss = report["incident"]["outage"], report["incident"]["loss"]
    (up, down), (refused, accepted), parse = disaster.failed, disaster.served, datetime.fromisoformat
    assert parse(outage["began_earliest"]) <= down
    assert up <= parse(outage["began_latest"])
    assert outage["low_s"] <= (accepted + ROUTING - up).total_seconds()
    assert (refused - down).total_seconds() <= outage["high_s"]
    assert parse(loss["from"]) <= disaster.committed[1]
    assert disaster.committed[0] <= parse(loss["until"])
    assert report["verdict"] != "pass"


def check_saved_writes(disaster: Disaster, incident: Mapping[str, Any]) -> None:
    """The unreplicated rows were one transaction. `status` names its copies until they are deleted."""
    client, machine = disaster.client, disaster.fresh
    saved = [one for one in incident["saved"] if one["service"] == client.service]
    assert {one["exact"] for one in saved} == {True}
    counted = max(one["transactions"] for one in saved)
    assert 1 <= counted <= 1 + HOUSEKEEPING_COMMITS[client.kind]
    assert incident["loss"]["exact"]
    assert incident["services"][client.service]["loss"]["transactions"] == counted
    if client.kind == "postgresql":
        count = f"cd /; {saved[0]['command']} -d postgres -Atc 'SELECT count(*) FROM {TABLE}'"
        assert client.injector.enter(saved[0]["host"], ("sh", "-c", count), 120).split()[-1] == "130"

    def is_named() -> bool:
        return saved[0]["path"] in machine.run("status", disaster.name, "--json", expect=None).out

    assert wait_until(is_named, 120, 5)
    assert "all checks pass" not in machine.run("status", disaster.name, expect=None).out
    for one in incident["saved"]:
        client.injector.enter(one["host"], ("rm", "-r", one["path"]), 60)
    assert wait_until(lambda: not is_named(), 120, 5)


def test_city_loss_is_recovered_from_the_runbook_and_reported_truthfully(disaster: Disaster) -> None:
    """The DR site lacks one acknowledged transaction, and the recovering machine starts with no state."""
    disaster.go_live()
    disaster.lose_city()
    disaster.fail_over()
    disaster.fail_back()

    *_, failover, failback = disaster.read_reports()  # a running lab may have had earlier incidents
    assert (failback["incident"]["id"], failback["incident"]["state"]) == (failover["incident"]["id"], "complete")
    assert failover["incident"]["loss"]["transactions"] is None
    check_bounds(disaster, failover)
    check_bounds(disaster, failback)
    check_saved_writes(disaster, failback["incident"])
    disaster.client.drop_table(disaster.city)
    assert list_wide_lines(*disaster.shown) == []
