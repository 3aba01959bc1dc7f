"""A cloud that starts without Debian's security updates, and the operations of a simulated year."""

import json
import shlex
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any
from unittest.mock import patch

import yaml

from govcloud.home import get_state_directory
from health.kinds.monitoring import query_prometheus
from health.probes.patroni import read_patroni
from inventories.certificates import days_left, issue_certificate, read_alt_names
from inventories.operator_credentials import _open_vault_in
from lab.hosts import base
from lab.openstack.install import install_packages
from playbooks.controller.bundle.builder import build_bundle
from playbooks.controller.bundle.recipe import read_bundle_recipe
from tests.lab.command import CommandResult
from tests.lab.serve.approvers import create_approvers
from tests.lab.serve.citizen import Citizen
from tests.lab.serve.deployed_city import SMALL_CITY, DeployedCity

YEAR = SMALL_CITY.with_name("year.yaml")
SECONDS = 2400.0


class YearCity(DeployedCity):
    def copy_topology(self) -> None:
        """Build image and bundle from Debian's point release alone; `file` keeps them apart from all others."""
        install_packages()
        super().copy_topology()
        create_approvers(self.folder, self.path, ["second"])
        image, etc = self.folder / "images/debian-12.yaml", self.folder / "apt"
        image.write_text(image.read_text(encoding="utf-8") + "  - file\n", encoding="utf-8")
        text = image.read_text(encoding="utf-8")
        sources = [line for line in base._apt_sources(base.parse_recipe(text)) if " bookworm " in line]
        with patch.object(base, "_apt_sources", return_value=sources):
            base.ensure_base_image(self.layout.cache, text)
        (etc / "sources.list.d").mkdir(parents=True)
        (etc / "sources.list").write_text("\n".join(sources), encoding="utf-8")
        build_bundle(
            read_bundle_recipe(self.cloud, self.folder), self.layout.cache, lambda _: None, refresh=True, etc=etc
        )

    def run(self, command: str, *words: str | Path, expect: int | None = 0) -> CommandResult:
        return self.govcloud.run(*command.split(), self.path, *words, expect=expect, limit=SECONDS)

    def deploy(self, *words: str, expect: int = 0) -> dict[str, Any]:
        return self.run("deploy", "--yes", "--json", *words, expect=expect).document

    def on(self, host: str, script: str) -> str:
        return self.run("lab shell", host, "--", "sh", "-c", script).out.strip()

    def sql(self, host: str, statement: str) -> str:
        words = ("runuser", "-u", "postgres", "--", "psql", "-qAtX", "permits", "-c", statement)
        return self.run("lab shell", host, "--", *words).out.strip()

    def status(self) -> dict[str, Any]:
        return self.run("status", "--json", expect=None).document

    def told(self) -> set[str]:
        """Return the rules of `status` that fail."""
        return {row["rule"] for row in self.status()["remarks"] if row["verdict"] == "fail"}

    def fires(self, alert: str) -> bool:
        now = replace(self)
        address = now.fleet.of_kind("monitoring")[0].address
        return bool(query_prometheus(now.web, address, f'ALERTS{{alertname="{alert}",alertstate="firing"}}'))

    def well(self) -> None:
        until = time.monotonic() + 240
        while not (found := self.status())["ok"]:
            assert "remarks" in found, found
            assert time.monotonic() < until, found["remarks"]
            time.sleep(2)

    def primary(self, service: str = "records") -> str:
        now = replace(self)
        places = (place for place in now.fleet.hosts if place.service == service)
        return next(place.name for place in places if read_patroni(now.web, place.address).role == "primary")

    def age_certificates(self, days: int) -> list[int]:
        """Hosts share this machine's clock, so their certificates are signed anew with earlier ends instead."""
        home = get_state_directory(self.cloud.name, self.govcloud.environ)
        vault = _open_vault_in(home, self.govcloud.environ, lambda _: None)
        kept, now = vault.read(()), datetime.now(UTC)
        left = {host: round(days_left(pair.certificate, now)) - days for host, pair in kept.hosts.items()}
        assert min(left.values()) > 0, "a certificate has expired"
        aged = {
            host: issue_certificate(kept.authority, host, read_alt_names(pair.certificate), now, left[host])
            for host, pair in kept.hosts.items()
        }
        vault.write(replace(kept, hosts=aged))
        return list(left.values())

    def run_timer(self) -> dict[str, Any]:
        """Run the command of the renewal's service with nothing but the variables of its unit."""
        self.run("timers", "--output", self.folder / "timers")
        (unit,) = self.folder.glob("timers/govcloud-secrets-*.service")
        lines = [line.partition("=") for line in unit.read_text(encoding="utf-8").splitlines()]
        words = [word for key, _, value in lines if key in {"Environment", "ExecStart"} for word in shlex.split(value)]
        line = ["env", "-i", "PATH=/usr/sbin:/usr/bin", *words, "--json"]
        ended = subprocess.run(line, cwd="/", capture_output=True, text=True, timeout=SECONDS, check=False)
        assert not ended.returncode, ended.stdout + ended.stderr
        return json.loads(ended.stdout)

    def drill(self, scenario: str) -> None:
        """Run a drill that must pass and lose no row."""
        self.well()
        path = self.write_short_scenario(scenario)
        targets = {"site": self.primary().split("-")[-2], "link": "north-south-one"}
        options = [f"--{need}={targets[need]}" for need in yaml.safe_load(path.read_text()).get("needs", ())]
        found = self.run("drill run", path, *options, "--json").document
        print(f"  drill {scenario} {' '.join(options)}: {found['whole']['seconds']} s, rows {found['rows']}")
        assert found["rows"]["lost"] == 0 < found["rows"]["acknowledged"]

    @contextmanager
    def used(self, change: str, most_gap: float = 15.0) -> Iterator[None]:
        """Run a client against both active sites in turn, as DNS directs; no receipt may be lost."""
        self.well()
        now, began = replace(self), time.monotonic()
        with Citizen(now.fleet, now.credentials, f"year-{time.time_ns()}") as citizen:
            yield
            time.sleep(2)
        ended, now = time.monotonic(), replace(self)
        gap = max(citizen.longest_gap(), ended - citizen.acknowledged[-1][0])
        database = next((name for name in now.cloud.services["permits"].uses if name.startswith("records")), "records")
        stored = set(self.sql(self.primary(database), "SELECT number FROM applications").split())
        lost = {number for _, number in citizen.acknowledged} - stored
        print(f"  {change}: {ended - began:.0f} s, gap {gap:.1f} s, {len(lost)} of {len(citizen.acknowledged)} lost")
        assert not lost
        assert gap < most_gap, citizen.errors[-5:]
