"""A real etcd member behind a real access filter on loopback, with the role's settings and mutual TLS."""

import http.client
import json
import ssl
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from pathlib import Path
from typing import Any

import yaml
from jinja2 import Environment, StrictUndefined

from inventories.derive import derive_inventory
from tests.dr_drills.failover.actions.conftest import LOOPBACK, build_member_command
from tests.dr_drills.pretence import AUTHORITY, certified
from tests.inventories import clouds
from tests.ports import free_port
from tests.repository.sources import ROOT

ROLE = ROOT / "playbooks" / "roles" / "etcd"
HOSTS = clouds.hosts(watch=clouds.service("monitoring"))
VARIABLES = derive_inventory(HOSTS).variables
MEMBER = "quorum-east-1"


def render(template: str, host: str = MEMBER, **changed: Any) -> str:
    """Return a template of the role as a host gets it."""
    environment = Environment(trim_blocks=True, undefined=StrictUndefined)
    environment.filters["to_nice_json"] = json.dumps
    defaults = yaml.safe_load((ROLE / "defaults" / "main.yml").read_text())
    variables = {"ansible_managed": "", **defaults, **VARIABLES[host], **changed}
    return environment.from_string((ROLE / "templates" / template).read_text()).render(variables)


def wait_until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 60
    while time.monotonic() < deadline:
        with suppress(OSError):
            if condition():
                return
        time.sleep(0.05)
    raise AssertionError("the condition did not become true")


class FilteredEtcd:
    """Hosts connect to the filter at `port`; etcd itself listens at `etcd_port`."""

    def __init__(self, folder: Path) -> None:
        self.folder, self.port, self.etcd_port = folder, free_port(), free_port()
        self.processes: dict[str, subprocess.Popen[bytes]] = {}

    def write_settings(self, **changed: Any) -> None:
        text = render("etcd-filter.json.j2", etcd_filter_port=self.port, etcd_client_port=self.etcd_port, **changed)
        (self.folder / "filter.json").write_text(json.dumps({**json.loads(text), "address": LOOPBACK}))

    def issue_files(self, host: str) -> Path:
        """Write a new certificate for a host, and return the folder that has its TLS files."""
        pair, folder = certified(host, LOOPBACK), self.folder / host
        folder.mkdir(exist_ok=True)
        for name, text in (("ca.crt", AUTHORITY.certificate), ("host.crt", pair.certificate), ("host.key", pair.key)):
            (folder / name).write_text(text)
        return folder

    def create_context(self, host: str) -> ssl.SSLContext:
        folder = self.issue_files(host)
        context = ssl.create_default_context(cadata=AUTHORITY.certificate)
        context.load_cert_chain(folder / "host.crt", folder / "host.key")
        return context

    def connect(self, host: str) -> http.client.HTTPSConnection:
        return http.client.HTTPSConnection(LOOPBACK, self.port, timeout=30, context=self.create_context(host))

    def call(self, host: str, method: str, message: Any) -> tuple[int, Any]:
        """Return the HTTP status and the JSON response that a host gets through the filter."""
        with closing(self.connect(host)) as connection:
            connection.request("POST", f"/v3/{method}", json.dumps(message))
            response = connection.getresponse()
            return response.status, json.load(response)


@contextmanager
def run_filtered_etcd(program: str, folder: Path, *, has_quorum: bool = True) -> Iterator[FilteredEtcd]:
    """Run etcd and its filter. Without `has_quorum`, a second member is added that never starts."""
    site = FilteredEtcd(folder)
    site.write_settings()
    commands = {
        "etcd": [program, *build_member_command(folder, site.etcd_port, free_port())],
        "filter": [sys.executable, "-m", "playbooks.host.quorum.etcd_filter", folder / "filter.json"],
    }
    commands["filter"] += ["--tls", site.issue_files(MEMBER)]
    with ExitStack() as running:
        for name, argv in commands.items():
            log = running.enter_context((folder / f"{name}.log").open("wb"))
            site.processes[name] = running.enter_context(subprocess.Popen(argv, stdout=log, stderr=log))
            running.callback(site.processes[name].kill)
        wait_until(lambda: site.call("operator", "kv/range", {"key": "AA=="})[0] == 200)
        if not has_quorum:
            site.call("operator", "cluster/member/add", {"peerURLs": [f"http://{LOOPBACK}:{free_port()}"]})
            wait_until(lambda: "leader" not in site.call("operator", "maintenance/status", {})[1])
        yield site
    assert "Traceback" not in (folder / "filter.log").read_text()
