"""Tests of the rules that judge a change, on harmful and harmless changes to one cloud."""

import re
import shutil
from pathlib import Path
from typing import Any

import pytest

from tests.lab.mysql_city import TOPOLOGY as MYSQL_CITY
from tests.topology.change_rules.prefecture import (
    PREFECTURE,
    load_table,
    name_findings,
    record_addresses,
    review_edits,
    review_files,
    write_prefecture,
)
from tests.topology.change_rules.test_billing import BILLING_CASES
from tests.topology.change_rules.test_whole_servers import COPY_CASES
from topology.changes.rules import CHANGE_RULE_IDS, NOT_COMPARED_IDS
from topology.derived import calendars
from topology.language.descriptions import KEY_DESCRIPTIONS
from topology.language.introspection import object_at
from topology.load import read

HARMFUL, HARMLESS = load_table("harmful.yaml"), load_table("harmless.yaml")
LAND = PREFECTURE["departments"]["land"]
AFFECTING_FAILURES = {
    "more-servers", "stricter-tier", "higher-tier", "renamed-tier", "new-system-in-one-city", "new-system-at-one-site",
    "new-database", "new-need", "new-site", "slow-spare-link", "renamed-parts",
}  # fmt: skip
KEYS_WITHOUT_CASE = {
    # Display text, and the entries that explain something to reviewers.
    "Titles": "*", "Party": "*", "Accepted": "*", "AcceptedDrift": "*", "Cloud": "accepted accepted_drift time_zone billing owners demand data_flows waves internal_domains default_image",
    # A new version of a program is the department's routine work. test_programs.py has the harmful changes to one.
    "Program": "*", "Artifact": "*", "Hooks": "*", "Hook": "*", "Job": "*", "Container": "*", "ContainerImage": "*",
    "ProbeStep": "get post put patch delete sql command cache headers body body_format json_body form files keep contains missing",
    "ProbeUpload": "*",
    "Probe": "headers login cleanup timeout encoding",
    # These affect only future resources, or the review of the result judges every value.
    "Site": "volume_zone volume_type boot_from_volume flavor_properties limits movers ceph",
    "Limits": "*", "PowerOff": "*", "Image": "min_disk_gb min_ram_mb",
    "Receiver": "language mail", "Mail": "*", "RemoteWrite": "*", "Service": "ttl mysql volume_type remote_write", "Drill": "site carrier service host link window applications source", "Rules": "max_primaries", "Duties": "use",
    "Opening": "protocol",
    # The last four describe the program. A changed length and an appended file have tests of their own.
    "Need": "secret application cache memory_mb sql_files sql_files_applied generated_keys keyspace_events length address owner",
    # These have their cases in test_application_clients.py and test_whole_servers.py.
    "Application": "clients servers site protect", "Protect": "*", "Ceph": "*", "Movers": "*",
    # These have their cases in test_mysql_settings_that_the_data_depends_on_cannot_change.
    "MysqlSettings": "*", "ServerArchive": "*",
    # These need another base revision, and have their cases in test_guard_rails.py.
    "Rehearsals": "*", "RehearsalWindow": "*", "Blackout": "*", "DrillConsent": "stop_if_down",
    # This has its cases in starter.yaml, as internal_domains does.
    "Zone": "exposure",
    # These have their cases in test_network_flows.py.
    "ExternalSystem": "*", "NetworkFlow": "*",
    # These have their cases in checks/test_data_flows.py.
    "DataFlow": "*", "Wave": "*", "ExternalPostgresql": "*",
    # These have their cases in test_billing.py, and `existing` in test_whole_servers.py.
    "Billing": "*", "PriceList": "*", "Owner": "*", "DemandRequest": "*", "Department": "owner existing",
    # These are compared together with another key of the same object, which has a case.
    "Quota": "*", "Capacity": "*", "Location": "longitude",
}  # fmt: skip


@pytest.mark.parametrize("case", HARMFUL, ids=lambda case: f"{case['finding'][:4]}-{next(iter(case['edit']))}")
def test_harmful_change_has_its_finding(case: dict[str, Any], tmp_path: Path) -> None:
    """The finding points at the edit, is bilingual, and has a path that `accepted` can name."""
    review = review_edits(
        tmp_path, case["edit"] | case.get("also", {}), with_failures=case["finding"][:4] in {"T724", "T731"}
    )

    assert case["finding"] in name_findings(review), read(tmp_path / "head" / "prefecture.yaml").findings
    assert len(set(name_findings(review))) == len(review.findings)
    for finding in review.findings:
        assert re.search("[\u4e00-\u9fff]", finding.message.zh)
        assert re.fullmatch(r"[a-z0-9_.-]+", finding.path)


@pytest.mark.parametrize("name", HARMLESS)
def test_harmless_change_has_no_finding(name: str, tmp_path: Path) -> None:
    """Growth, stricter objectives, new names for things without state, and new low-tier systems pass."""
    review = review_edits(tmp_path, HARMLESS[name], with_failures=name in AFFECTING_FAILURES)

    assert review.findings == (), read(tmp_path / "head" / "prefecture.yaml").findings


@pytest.mark.parametrize(
    ("old", "new", "keys"),
    [
        ("lower_case_table_names: 1", "lower_case_table_names: 0", ["lower_case_table_names"]),
        ('"+08:00"', '"+00:00"', ["time_zone"]),
        (f", archive: {{file: mysql.tar.xz, sha256: {'a' * 64}}}", "", ["archive"]),
        ("a" * 64, "b" * 64, []),
    ],
)
def test_mysql_settings_that_the_data_depends_on_cannot_change(
    old: str, new: str, keys: list[str], tmp_path: Path
) -> None:
    """Another archive is a routine upgrade."""
    archive = f", archive: {{file: mysql.tar.xz, sha256: {'a' * 64}}}"
    text = MYSQL_CITY.read_text(encoding="utf-8").replace('"+08:00"', f'"+08:00"{archive}')
    (base := tmp_path / "base.yaml").write_text(text, encoding="utf-8")
    (head := tmp_path / "head.yaml").write_text(text.replace(old, new), encoding="utf-8")

    assert [finding.path for finding in review_files(head, base).findings] == [
        f"services.content.mysql.{key}" for key in keys
    ]


@pytest.mark.parametrize(("before", "after", "count"), [({}, {"length": 20}, 1), ({"length": 20}, {}, 0)])
def test_a_new_length_replaces_a_secret(before: dict, after: dict, count: int, tmp_path: Path) -> None:
    """Without a length, the stored secret stays valid."""
    key, need = "departments.land.applications.permits.needs.pin", {"secret": "generated"}

    review = review_edits(tmp_path, {key: need | after}, {key: need | before})

    assert name_findings(review) == [f"T704 {key}.length"] * count


def test_cases_cover_every_rule_and_key() -> None:
    """Whoever adds a key to the language must decide whether changing it can do harm."""
    paths = [tuple(int(p) if p.isdigit() else p for p in key.split(".")) for case in HARMFUL for key in case["edit"]]
    owners = ((object_at(path[:end]), path[end]) for path in paths for end in range(len(path)))
    covered = {(owner.__name__, key) for owner, key in owners if owner}
    missing = {
        f"{kind}.{key}"
        for kind, keys in KEY_DESCRIPTIONS.items()
        for key in keys
        if key != "title" and (kind, key) not in covered and not {key, "*"} & {*KEYS_WITHOUT_CASE.get(kind, "").split()}
    }

    assert missing == set()
    billing_ids = {finding[:4] for _, _, finding in BILLING_CASES}
    copy_ids = {finding[:4] for _, findings in COPY_CASES.values() for finding in findings}
    assert {case["finding"][:4] for case in HARMFUL} | billing_ids | copy_ids == CHANGE_RULE_IDS - NOT_COMPARED_IDS


@pytest.mark.parametrize(
    ("edit", "keys"),
    [
        ({"source": "replica"}, ["source"]),
        ({"applications": ["land-maps"]}, ["applications"]),
        ({"applications": []}, []),
    ],
)
def test_narrower_test_failover_is_reported(edit: dict[str, Any], keys: list[str], tmp_path: Path) -> None:
    """Without `applications` it tests all that allow it."""
    drill = {"scenario": "test-failover", "source": "backup", "applications": ["land-maps", "land-permits"]}
    base = {f"departments.land.applications.{name}.drills.allow": ["test-failover"] for name in ("maps", "permits")}

    review = review_edits(tmp_path, base | {"drills.copy": drill | edit}, base | {"drills.copy": drill})

    assert name_findings(review) == [f"T729 drills.copy.{key}" for key in keys]


def reverse_keys(section: dict[str, Any]) -> dict[str, Any]:
    return dict(reversed(section.items()))


def test_reordering_is_harmless_unless_it_changes_a_default(tmp_path: Path) -> None:
    """A service without `zone` is in the first tenant zone, and floating IPs come from the first edge zone."""
    reordered = {key: reverse_keys(PREFECTURE[key]) for key in ("sites", "tiers", "services", "departments")}
    zones = PREFECTURE["zones"]
    edge_first = {"outer": {"cidr": "172.21.0.0/16", "kind": "edge"}, **zones}

    assert review_edits(tmp_path, reordered | {"links": PREFECTURE["links"][::-1]}).findings == ()
    assert "T704 services.db.zone" in name_findings(review_edits(tmp_path, {"zones": reverse_keys(zones)}))
    assert name_findings(review_edits(tmp_path, {"zones": edge_first})) == ["T706 zones.outer"]


def test_removed_site_is_reported_once(tmp_path: Path) -> None:
    """Its servers and projects get no findings of their own."""
    assert name_findings(review_edits(tmp_path, {}, HARMLESS["new-site"])) == ["T702 sites.s"]


def test_undeclared_rename_gets_the_advice_to_declare_it(tmp_path: Path) -> None:
    """A plain deletion does not get that advice."""
    applications = "departments.land.applications"
    department = review_edits(tmp_path, {"departments.land": None, "departments.soil": LAND})
    application = review_edits(
        tmp_path, {f"{applications}.deeds": None, f"{applications}.titles": LAND["applications"]["deeds"]}
    )
    deletion = review_edits(tmp_path, {"departments.land": None})

    assert "renamed_from: land" in department.findings[0].fix.en
    assert "renamed_from: deeds" in application.findings[0].fix.en
    assert "renamed_from" not in deletion.findings[0].fix.en


def test_declared_rename_passes_but_hides_nothing(tmp_path: Path) -> None:
    """A harmful edit in the renamed department is reported under the new name."""
    renamed = {"departments.land": None, "departments.soil": LAND | {"renamed_from": "land"}}
    review = review_edits(tmp_path, renamed)
    smaller = review_edits(tmp_path, renamed | {"departments.soil.applications.deeds.count": 1})

    assert review.findings == ()
    assert len(review.remarks) == 1
    assert name_findings(smaller) == ["T703 departments.soil.applications.deeds.count"]


@pytest.mark.parametrize(
    ("pattern", "replacement", "expected"),
    [
        (r"^version", "version", []),
        (r"^  land: \d+", "  land: 1", ["T706 departments.land"]),
        (r"^  a: (\d)\n  b: (\d)", r"  a: \2\n  b: \1", ["T706 sites.a", "T706 sites.b"]),
        (r"(archive/1: )(\d)", lambda m: f"{m[1]}{(int(m[2]) + 1) % 8}", ["T705 departments.tax"]),
    ],
)
def test_edited_ledger_is_judged_by_its_effect(
    pattern: str, replacement: Any, expected: list[str], tmp_path: Path
) -> None:
    """The first case, an unchanged ledger, is the control."""
    base, head = write_prefecture(tmp_path / "base"), write_prefecture(tmp_path / "head")
    text, count = re.subn(pattern, replacement, record_addresses(base).read_text(encoding="utf-8"), flags=re.MULTILINE)
    record_addresses(head).write_text(text, encoding="utf-8")

    assert count
    assert name_findings(review_files(head, base)) == expected


def test_deleted_ledger_is_unknown_and_a_first_one_passes(tmp_path: Path) -> None:
    """Without the ledger, nothing shows which addresses were deployed."""
    with_ledger, without = write_prefecture(tmp_path / "one"), write_prefecture(tmp_path / "other")
    record_addresses(with_ledger)

    assert name_findings(review_files(without, with_ledger)) == ["T712 zones"]
    assert review_files(with_ledger, without).findings == ()


def test_image_is_compared_by_its_content(tmp_path: Path) -> None:
    """A new file name is harmless, and new content under the old name is not."""
    base, head = write_prefecture(tmp_path / "base"), write_prefecture(tmp_path / "head")
    moved = write_prefecture(tmp_path / "moved", {"images.debian-12.file": "images/bookworm.raw"})
    (moved.parent / "images" / "debian-12.raw").rename(moved.parent / "images" / "bookworm.raw")
    (head.parent / "images" / "debian-12.raw").write_text("debian-99", encoding="utf-8")

    assert review_files(moved, base).findings == ()
    assert name_findings(review_files(head, base)) == ["T704 images.debian-12"]


@pytest.mark.skipif(not shutil.which("systemd-analyze"), reason="needs systemd-analyze")
@pytest.mark.parametrize(
    ("schedule", "is_rarer"),
    [("Sat *-*-1..7 02:00", True), ("2020-01-01 02:00", True), ("Wed,Sat 02:00", False), ("weekly", False)],
)
def test_drill_schedules_are_compared_by_frequency(schedule: str, is_rarer: bool, tmp_path: Path) -> None:  # noqa: FBT001 - a test parameter
    """The base runs its drill every Saturday."""
    review = review_edits(tmp_path, {"drills.weekly.schedule": schedule})

    assert name_findings(review) == ["T729 drills.weekly.schedule"] * is_rarer


def test_other_schedule_without_systemd_is_unknown(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Another weekday or hour needs no systemd."""
    monkeypatch.setattr(calendars, "evaluate_schedules", lambda *_: None)

    assert name_findings(review_edits(tmp_path, {"drills.weekly.schedule": "yearly"})) == [
        "T731 drills.weekly.schedule"
    ]
    assert review_edits(tmp_path, {"drills.weekly.schedule": "Sunday 4:30"}).findings == ()
