"""A deployed lab city to which tests add applications, as an operator would."""

import json
import os
import re
import secrets
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from functools import cached_property, partial
from pathlib import Path
from threading import Event, Thread
from typing import Any
from urllib.parse import quote, urlsplit

import psycopg
import yaml

from govcloud.home import get_state_directory
from govcloud.parallel import NoAnswer
from govcloud.polling import wait_until
from health.probes.application_agent import InstanceState, read_agent
from health.probes.credentials import ProbeCredentials
from health.probes.host_commands import run_probe_command
from health.probes.http_client import RequestTimeouts
from health.probes.step_timeouts import WARM_UP_S
from health.probes.transaction import Presence, TransactionProbe
from inventories.application_access import read_connection_details
from inventories.applications import ApplicationInstance, DeployedApplication
from inventories.fleet import Fleet, Host
from inventories.loading import LoadedInventory
from inventories.operator_credentials import issue_operator_credentials
from lab.hosts import cgroups
from lab.hosts.lookup import find_machine
from lab.injector import LabInjector
from lab.layout import resolve_layout
from lab.up import load_sites
from playbooks.controller.connections import connect_hosts
from tests.inventories.recorded import open_inventory
from tests.lab.command import CommandResult, RunningCommand
from tests.lab.serve.deployed_city import DeployedCity, deployed
from topology.derived.applications import find_application
from topology.load import load_cloud

TOPOLOGY = Path(__file__).parent / "applications_city.yaml"
COMMAND_TIMEOUT_S, HEALTH_TIMEOUT_S = 2700.0, 420.0
AGENT_TIMEOUTS = RequestTimeouts(2.0, 5.0)


class QuotingDumper(yaml.SafeDumper):
    """Writes YAML that govcloud accepts: without aliases, and with quotes around a text such as 03:00."""

    def ignore_aliases(self, data: object) -> bool:
        return True


QuotingDumper.add_representer(str, lambda dumper, text: dumper.represent_scalar("tag:yaml.org,2002:str", text, '"'))


class ApplicationCity:
    """A cloud that is deployed in a running lab. Whatever a deployment can change is read again at each call."""

    def __init__(self, path: Path, environ: Mapping[str, str], scratch: Path) -> None:
        self.path, self.environ, self.scratch = path, dict(environ), scratch
        cloud = load_cloud(path)
        layout = resolve_layout(cloud.name, environ)
        self.sites, self.injector = load_sites(cloud, layout), LabInjector(cloud, layout)
        self._state = get_state_directory(cloud.name, environ)

    @cached_property
    def ca_file(self) -> Path:
        path = self.scratch / "ca.crt"
        path.write_text(self.read_credentials().ca_certificate)
        return path

    def run(self, command: str, *options: str | Path, expect: int | None = 0) -> CommandResult:
        """Run a govcloud command on the topology. Its exit code must be `expect` unless that is None."""
        words = (*command.split(), str(self.path), *map(str, options))
        result = RunningCommand(words, self.environ).wait(COMMAND_TIMEOUT_S)
        assert expect is None or result.code == expect, result.text
        return result

    def deploy(self, *options: str, expect: int | None = 0) -> CommandResult:
        return self.run("deploy", "--yes", "--no-patch", *options, expect=expect)

    def run_drill(self, scenario: str, *options: str | Path) -> dict[str, Any]:
        """Run a drill that must pass, print its figures, and return its report with `applications` keyed by name."""
        ended = self.run("drill run", scenario, *options, "--json", expect=None)
        assert "folder" in ended.document, ended.text
        report = json.loads((Path(ended.document["folder"]) / "report.json").read_text(encoding="utf-8"))
        entries = {entry["name"]: entry for entry in report.get("applications", ())}
        print(f"{scenario}: {report['verdict']}, database {ended.document['whole']}, rows {ended.document['rows']}")
        for name, entry in entries.items():
            if not entry["not_measured"]:
                print(f"  {name}:", {key: entry[key] for key in ("result", "outage", "records", "files")})
        assert ended.code == 0, ended.text
        return {**report, "applications": entries}

    def run_on(self, host: str, *argv: str) -> str:
        """Run a command as root on a host and return its output. Raises OutsideFailed."""
        return self.injector.enter(host, argv, 120.0).strip()

    def query(self, host: str, database: str, statement: str) -> str:
        """Run SQL as the superuser on a database host."""
        psql = ("runuser", "-u", "postgres", "--", "psql", "-XAtq", "-v", "ON_ERROR_STOP=1", "-d", database)
        return self.run_on(host, "env", "-C", "/", *psql, "-c", statement)

    def find_primary(self, service: str = "records") -> Host:
        hosts = (host for host in self.read_fleet().hosts if host.service == service)
        (primary,) = (host for host in hosts if self.query(host.name, "postgres", "SELECT pg_is_in_recovery()") == "f")
        return primary

    def find_primary_site(self) -> str:
        return self.find_primary().site

    def query_primary(self, database: str, statement: str, service: str = "records") -> str:
        return self.query(self.find_primary(service).name, database, statement)

    def wait_until_healthy(self) -> None:
        deadline = time.monotonic() + HEALTH_TIMEOUT_S
        while (status := self.run("status", expect=None)).code:
            assert time.monotonic() < deadline, status.text
            time.sleep(5)

    def read_fleet(self) -> Fleet:
        return Fleet.from_variables(self._open_inventory().inventory.variables)

    def read_application(self, name: str) -> DeployedApplication:
        return next(one for one in self.read_fleet().list_applications() if one.name == name)

    def read_values(self, *names: str) -> list[dict[str, Any]]:
        """Return what `govcloud app credentials` prints for each application."""
        loaded = self._open_inventory()
        return [read_connection_details(loaded, name) for name in names]

    def connect(self, values: Mapping[str, Any], **overrides: str) -> psycopg.Connection:
        """Connect to an application's database `db` with the details that its department gets."""
        url = values["db"]["multi_host_url"]
        return psycopg.connect(url, sslrootcert=str(self.ca_file), autocommit=True, **overrides)

    def send_s3_request(self, values: dict[str, Any], name: str, *options: str) -> tuple[str, str]:
        """Send a request with curl's own S3 signing, and return the body and the status."""
        bucket, endpoint = values["docs"], urlsplit(values["docs"]["endpoint"])
        argv = (
            *("curl", "-sS", "--noproxy", "*", "--config", "-", "--write-out", "\n%{http_code}", *options),
            *("--cacert", str(self.ca_file), "--resolve", f"{endpoint.netloc}:{bucket['addresses'][0]}"),
            *("--aws-sigv4", f"aws:amz:{bucket['region']}:s3", "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD"),
        )
        # The access key contains a colon, which curl's --user would take for the start of the password.
        login = ":".join(quote(bucket[key], safe="") for key in ("access_key", "secret_key"))
        config = f'url = "https://{login}@{endpoint.netloc}/{bucket["bucket"]}/{name}"'
        output = subprocess.run(argv, input=config, capture_output=True, text=True, check=True, timeout=60).stdout
        body, _, status = output.rpartition("\n")
        return body, status

    def add_application(self, department: str, key: str, source: str | Path, *options: str) -> float | None:
        """Add and deploy an application. Return the seconds until its first record, or None if it was declared before."""
        name, began = f"{department}-{key}", time.monotonic()
        if find_application(load_cloud(self.path), name):
            return None
        steps = (
            self.run(
                "app add", department, key, "--template", "web", "--tier", "important", "--from", source, *options
            ),
            self.run("bundle"),
            self.deploy(),
        )
        self.write_record(name)
        seconds = time.monotonic() - began
        print(f"{name}: first record after {seconds:.0f} s;", *(f"{one.argv[0]} {one.seconds:.0f} s" for one in steps))
        return seconds

    def create_probe(self, application: DeployedApplication) -> TransactionProbe:
        runner = partial(run_probe_command, connect_hosts(self._open_inventory()))
        return TransactionProbe(application, self.read_credentials(), runner, warm_up_s=WARM_UP_S)

    def write_record(self, name: str) -> None:
        """Write a record through one ready instance, read it through every ready instance, and delete it."""
        application = self.read_application(name)
        probe, ready = self.create_probe(application), list_ready_instances(application)
        assert ready, f"no instance of {name} is ready"
        receipt = probe.write(ready[0], secrets.token_hex(8))
        for instance in ready:
            result = probe.read(instance, receipt)
            assert result.record is Presence.PRESENT, result
            assert result.file in {Presence.PRESENT, None}, result
        probe.clean_up(ready[0], receipt)

    @contextmanager
    def edit_applications(self, department: str) -> Iterator[dict[str, Any]]:
        with self.edit_topology() as document:
            yield document["departments"][department].setdefault("applications", {})

    @contextmanager
    def edit_topology(self) -> Iterator[dict[str, Any]]:
        """Yield the topology as plain data, and write it with the block's changes."""
        document = yaml.safe_load(self.path.read_text(encoding="utf-8"))
        yield document
        text = yaml.dump(document, Dumper=QuotingDumper, allow_unicode=True, sort_keys=False)
        self.path.write_text(text, encoding="utf-8")

    @contextmanager
    def restore_afterwards(self, file: Path, *options: str) -> Iterator[None]:
        """Put a file back after the block, and deploy it with `options`. Servers that the block added are deleted."""
        original = file.read_bytes()
        try:
            yield
        finally:
            file.write_bytes(original)
            ended = self.deploy(*options, expect=None)
            if urns := dict.fromkeys(re.findall(r"--delete '([^']+)'", ended.err)):
                ended = self.deploy(*options, *(word for urn in urns for word in ("--delete", urn)), expect=None)
            assert ended.code == 0, ended.text

    def _open_inventory(self) -> LoadedInventory:
        return open_inventory(self.path, self.environ, lambda _: None)

    def read_credentials(self) -> ProbeCredentials:
        found = issue_operator_credentials(self._state, self.environ, lambda _: None)
        assert found is not None, f"{self.path} is not deployed: run `govcloud deploy` or check GOVCLOUD_HOME"
        return ProbeCredentials.from_operator_keys(found)


def list_ready_instances(application: DeployedApplication) -> list[ApplicationInstance]:
    ready = []
    for instance in application.instances:
        with suppress(NoAnswer):
            if read_agent(instance.address, AGENT_TIMEOUTS).state is InstanceState.READY:
                ready.append(instance)
    return ready


def wait_for_single_instance(application: DeployedApplication) -> ApplicationInstance:
    (instance,) = wait_until(lambda: list_ready_instances(application), HEALTH_TIMEOUT_S, 1.0) or ()
    return instance


@dataclass
class ProcessHistory:
    """Each different set of hosts on which a program was seen to run, in the order of time."""

    host_sets: list[frozenset[str]] = field(default_factory=list)


@contextmanager
def watch_processes(city: ApplicationCity, application: DeployedApplication, program: str) -> Iterator[ProcessHistory]:
    """Record where a program runs. The lab's cgroups show that even for a host that is cut off."""
    groups = {one.name: find_machine(city.sites, one.name).group for one in application.instances}
    history, stop = ProcessHistory(), Event()

    def watch() -> None:
        while not stop.wait(0.1):
            hosts = frozenset(host for host, group in groups.items() if program in _list_process_names(group))
            if history.host_sets[-1:] != [hosts]:
                history.host_sets.append(hosts)

    watcher = Thread(target=watch)
    watcher.start()
    try:
        yield history
        assert watcher.is_alive(), "the watcher ended early"
    finally:
        stop.set()
        watcher.join()


def _list_process_names(group: str) -> Iterator[str]:
    for pid in cgroups.list_pids(group):
        with suppress(OSError):  # the process has ended
            yield Path(f"/proc/{pid}/comm").read_text().strip()


@contextmanager
def open_application_city(
    source: Path = TOPOLOGY, lab_options: Sequence[str] = (), edit: Callable[[DeployedCity], None] = lambda _: None
) -> Iterator[ApplicationCity]:
    """Open the running lab whose topology GOVCLOUD_TEST_TOPOLOGY names, or raise one and take it down afterwards.

    `edit` changes a new lab's topology before its first deployment.
    """
    # The lab mounts overlays below its folder, which /tmp often cannot hold.
    with tempfile.TemporaryDirectory(prefix="govcloud-applications-", dir="/var/tmp") as name:
        if topology := os.environ.get("GOVCLOUD_TEST_TOPOLOGY"):
            yield ApplicationCity(Path(topology).absolute(), {**os.environ, "LOGNAME": "wang.fang"}, Path(name))
            return
        with deployed(DeployedCity(Path(name), source), edit, lab_options) as city:
            yield ApplicationCity(city.path, city.govcloud.environ, Path(name))
