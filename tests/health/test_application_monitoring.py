"""The monitoring targets of applications, and what the blackbox exporter makes of them."""

import json
import re
import shutil
import subprocess
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

import jinja2
import pytest
import yaml

from govcloud.parallel import NoAnswer
from govcloud.polling import poll
from health.probes.exporter import parse_samples
from health.probes.http_client import ProbeClient
from inventories.certificates import create_ca, issue_certificate
from inventories.derive import derive_inventory
from playbooks.controller.plays import PLAYBOOKS_DIR
from tests.dr_drills.pretence import NOW, OPERATOR
from tests.health.tracker import DNS_NAME, KEYS, Tracker, serve_requests
from tests.inventories import application_clouds, clouds
from tests.ports import free_port

EXPORTER = shutil.which("prometheus-blackbox-exporter") or ""
needs_exporter = pytest.mark.skipif(not EXPORTER, reason="needs prometheus-blackbox-exporter")
RunProbe = Callable[..., dict[str, float]]


@cache
def get_variables() -> dict[str, Any]:
    data = application_clouds.topology(watch=clouds.service("monitoring"))
    jobs = {"mail": {"schedule": "daily", "command": ["true"]}}
    data["departments"]["roads"]["applications"]["tracker"]["program"]["jobs"] = jobs
    return dict(derive_inventory(clouds.hosts(data)).variables["watch-east-1"])


def render_modules(tls: dict[str, str]) -> str:
    environment = jinja2.Environment(undefined=jinja2.StrictUndefined, trim_blocks=True)
    environment.filters |= {"to_json": json.dumps, "regex_escape": re.escape}
    template = (PLAYBOOKS_DIR / "roles/monitoring/templates/blackbox.yml.j2").read_text(encoding="utf-8")
    return environment.from_string(template).render(get_variables(), ansible_managed="", monitoring_tls_client=tls)


def test_every_application_target_has_a_module_and_a_dns_check() -> None:
    """A self-managed server is only probed on its port, and each target is distinct."""
    labels = [target["labels"] for target in get_variables()["monitoring_targets"]]
    modules = yaml.safe_load(render_modules({"ca_file": "/ca"}))["modules"]

    def list_jobs(name: str) -> set[str]:
        return {one["job"] for one in labels if one.get("application") == name}

    assert {one["__param_module"] for one in labels if "__param_module" in one} <= set(modules)
    assert list_jobs("roads-portal") == {"application", "dns-answer"}
    assert list_jobs("roads-tracker") == {"node", "dns-answer", "application"} | {
        f"application-{part}" for part in ("agent", "jobs", "domain")
    }
    assert {one["name"].partition(".")[0] for one in labels if one["job"] == "dns"} >= {
        "tracker",
        "portal",
        "citizen-db",
    }
    public = [tuple(item for item in one.items() if not item[0].startswith("__")) for one in labels]
    assert len(set(public)) == len(public)


@pytest.fixture
def run_probe(tmp_path: Path) -> Iterator[RunProbe]:
    """Start the exporter with the role's modules, and yield a function that returns the metrics of one probe."""
    files = {"ca_file": KEYS.ca_certificate, "cert_file": OPERATOR.certificate, "key_file": OPERATOR.key}
    files["modules"] = render_modules({name: str(tmp_path / name) for name in files})
    for name, text in files.items():
        (tmp_path / name).write_text(text, encoding="utf-8")
    address, web = f"127.0.0.1:{free_port()}", ProbeClient(None, 10)

    def probe(module: str, target: str, **more: str) -> dict[str, float]:
        response = web.get(f"http://{address}/probe?{urlencode({'module': module, 'target': target, **more})}")
        return {name: value for name, _, value in parse_samples(response.body.decode())}

    with subprocess.Popen(
        [EXPORTER, f"--config.file={tmp_path}/modules", f"--web.listen-address={address}"]
    ) as process:
        try:
            for _ in poll(20, 0.1):
                with suppress(NoAnswer):
                    web.get(f"http://{address}/")
                    break
            yield probe
        finally:
            process.kill()


@pytest.mark.slow
@needs_exporter
def test_readiness_probe_names_the_application_and_has_no_certificate(run_probe: RunProbe) -> None:
    """A redirect to a working page is a failure."""
    tracker = Tracker(overrides={"GET /moved": (302, "", {"Location": "/ready"})})
    with serve_requests(tracker) as port:
        found = [
            run_probe("application", f"https://127.0.0.1:{port}{path}", hostname=name)["probe_success"]
            for path, name in (("/ready", DNS_NAME), ("/moved", DNS_NAME), ("/ready", "other.internal"))
        ]

    assert found == [1, 0, 0]
    assert [(one.server_name, one.has_certificate) for one in tracker.requests] == [(DNS_NAME, False)] * 2


@pytest.mark.slow
@needs_exporter
def test_agent_and_domain_probes_give_what_the_alerts_use(run_probe: RunProbe) -> None:
    """A standby is healthy, and its failed jobs and its certificate are still seen."""
    tracker, pair = Tracker(), issue_certificate(create_ca("public", NOW), "own", ("own.example.org",), NOW, 10)
    with serve_requests(tracker, None) as port, serve_requests(tracker, pair) as secure:
        for state, is_ok in (("standby", True), ("failed", False)):
            tracker.overrides[""] = (503, json.dumps({"state": state, "jobs": {"mail": {"ok": is_ok}}}), {})
            url = f"http://127.0.0.1:{port}/health"
            assert run_probe("application-agent", url)["probe_success"] == is_ok
            assert run_probe("application-jobs", url)["probe_failed_due_to_regex"] != is_ok
        metrics = run_probe("application-domain", f"https://127.0.0.1:{secure}", hostname="own.example.org")

    assert round((metrics["probe_ssl_earliest_cert_expiry"] - NOW.timestamp()) / 86400) == 10


def test_a_monitoring_server_can_name_every_host_that_sends_logs() -> None:
    """The log receiver names a folder after the sender's entry in /etc/hosts, and otherwise after its address."""
    registry = clouds.hosts(application_clouds.topology(watch=clouds.service("monitoring")))
    variables = derive_inventory(registry).variables
    named = {host.name: {one["name"] for one in variables[host.name]["base_hosts"]} for host in registry.hosts}
    assert named["watch-east-1"] == set(named)
    assert any(names != set(named) for names in named.values())
