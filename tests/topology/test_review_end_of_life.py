"""`validate` reports software whose security fixes end. Every test sets its own date."""

import subprocess
from pathlib import Path
from typing import Any

import pytest
import yaml

import cli
from commands.registration import run_cli
from govcloud.errors import WrongUsage
from tests.repository.sources import ROOT
from topology.derived.service_kind import get_kind_spec
from topology.diagnostics.findings import Finding
from topology.editing.init import write_template
from topology.model.lifetimes import DEBIAN
from topology.model.releases import RELEASES
from topology.validate import validate

OLD_IMAGE = {"debian-12": {"file": "images/debian-13.yaml"}}
ON_DEBIAN_12 = {"images": OLD_IMAGE, "default_image": "debian-12"}
DATE = "GOVCLOUD_SUPPORT_DATE"


def write_city(folder: Path, template: str = "new", **sections: Any) -> Path:
    path = write_template(folder, "city", template)[0]
    data = yaml.safe_load(path.read_bytes())
    del data["drills"], data["rehearsals"]  # their findings depend on the clock
    for tier in data["tiers"].values():
        tier["gbt20988"] = 1  # a higher level needs a drill
    path.write_text(yaml.safe_dump(data | sections))
    return path


def find(path: Path) -> list[Finding]:
    checked = validate([path])
    assert not checked.failed, checked.findings
    return [one for one in checked.findings if one.id in {"T618", "T619"}]


@pytest.mark.parametrize(
    ("day", "rules"),
    [
        ("2026-07-11", []),
        ("2026-07-12", ["T618"]),
        ("2028-01-01", ["T618"]),
        ("2028-01-02", ["T619"]),
        ("2040-01-01", ["T619"]),
    ],
)
def test_all_hosts_of_a_release_get_one_finding(tmp_path: Path, monkeypatch, day: str, rules: list[str]) -> None:
    monkeypatch.setenv(DATE, day)

    found = find(write_city(tmp_path, **ON_DEBIAN_12))

    assert [(one.id, one.path) for one in found] == [(rule, "images.debian-12") for rule in rules]
    for one in found:
        assert all("2028-06-30" in text and "PowerDNS" in text for text in one.message)
        assert all("Debian 13" in text for text in one.fix)


def test_image_that_no_service_uses_is_not_reported(tmp_path: Path, monkeypatch) -> None:
    """An image without `release` counts as Debian 12, but a self-managed application may run any system on it."""
    monkeypatch.setenv(DATE, "2028-07-01")
    data = yaml.safe_load((path := write_city(tmp_path)).read_bytes())
    data["images"] |= OLD_IMAGE
    data["templates"]["web-public"]["image"] = "debian-12"
    path.write_text(yaml.safe_dump(data))
    assert find(path) == []

    data["templates"]["small-app"]["image"] = "debian-12"
    path.write_text(yaml.safe_dump(data))
    (found,) = find(path)
    assert found.message.en == "Debian 12, used by data-bureau-domains, gets no security fixes after 2028-06-30"


def test_mysql_is_a_cause_of_its_own(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setenv(DATE, "2030-01-15")

    found = {(one.id, one.path) for one in find(write_city(tmp_path, "mysql"))}

    assert found == {("T619", "images.debian-13"), ("T618", "services.records")}


def test_strict_fails_from_the_announced_day_but_not_a_merge_request(tmp_path: Path, monkeypatch) -> None:
    path = write_city(tmp_path, **ON_DEBIAN_12)
    for words in (("init", "-q"), ("add", "."), ("-c", "user.name=a", "-c", "user.email=a@b", "commit", "-qm", "a")):
        subprocess.run(["git", *words], cwd=tmp_path, check=True, timeout=60)
    monkeypatch.setenv(DATE, "2028-01-01")
    assert "a warning on 2028-01-02" in find(path)[0].message.en
    assert run_cli(cli.app, ["validate", str(path), "--strict"]) == 0

    monkeypatch.setenv(DATE, "2028-01-02")

    assert run_cli(cli.app, ["validate", str(path), "--strict"]) == 1
    assert run_cli(cli.app, ["validate", str(path), "--strict", "--base", "HEAD"]) == 0


def test_unreadable_date_is_refused(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setenv(DATE, "next year")

    with pytest.raises(WrongUsage) as caught:
        validate([write_city(tmp_path)])

    assert (caught.value.code, caught.value.where) == ("support-date-invalid", DATE)


def test_every_release_has_its_dates_in_the_manual() -> None:
    manual = (ROOT / "docs/runbooks/maintenance.md").read_text(encoding="utf-8")

    for product in (*(DEBIAN[suite] for suite in RELEASES), get_kind_spec("mysql").lifetime):
        assert f"| {product.name} | {product.full_support} | {product.last_fixes} |" in manual
