"""Every preflight check, with facts that just pass and with facts that fail."""

from dataclasses import replace
from typing import Any, get_args

import pytest

from govcloud.errors import InputInvalid
from govcloud.text import Text
from health.preflight.check import evaluate_check
from health.preflight.checks.operator_access import TRIAL_CHECKS
from health.preflight.checks.whole_servers import COPY_CHECK
from health.preflight.facts import (
    CinderPool,
    ComputeHost,
    FreeCapacity,
    ImageFile,
    RuleTemplate,
)
from health.preflight.registry import CHECKS
from health.verdicts import Verdict
from tests.health.preflight import town
from tests.health.preflight.cases import BAD, GOOD, REFUSED, STORED, UNREACHABLE, VLAN
from tests.health.preflight.town import BASELINE, IMAGE
from topology.model.sites import PreflightCheckId


@pytest.mark.parametrize("check", CHECKS, ids=lambda check: check.id)
def test_site_with_just_enough_passes_every_check(check: Any) -> None:
    """This is the baseline from which each failing case removes one thing."""
    result = evaluate_check(check, town.needs(), BASELINE)
    assert (result.verdict, result.problems) == (Verdict.PASS, ())


@pytest.mark.parametrize(
    ("check", "topology", "facts", "observed", "expected_fix"),
    [(c, t, f, observed, fix) for c, _, t, f, observed, fix in BAD],
    ids=[f"{row[0]}-{row[1]}" for row in BAD],
)
def test_unsuitable_site_fails_with_a_cause_and_a_fix(
    check: str, topology: Any, facts: Any, observed: str, expected_fix: str
) -> None:
    """There is exactly one problem, described in both languages."""
    result = town.result(check, town.needs(topology), **facts)
    assert result.verdict is Verdict.FAIL
    (problem,) = result.problems
    assert observed in problem.observed.en
    assert expected_fix in f"{problem.site_request.en} {problem.fix.en}"
    assert all(text.zh and text.en for text in (problem.observed, problem.needed))


@pytest.mark.parametrize(
    ("check", "topology", "facts"), [(c, t, f) for c, _, t, f in GOOD], ids=[f"{row[0]}-{row[1]}" for row in GOOD]
)
def test_unusual_but_suitable_site_passes(check: str, topology: Any, facts: Any) -> None:
    """These cases resemble failing ones."""
    result = town.result(check, town.needs(topology), **facts)
    assert (result.verdict, result.problems) == (Verdict.PASS, ())


@pytest.mark.parametrize("check", [check for check in CHECKS if check.reads], ids=lambda check: check.id)
def test_checks_of_an_unreachable_site_are_unknown(check: Any) -> None:
    """Only the login check reports the reason."""
    result = evaluate_check(check, town.needs(), replace(BASELINE, login=UNREACHABLE))
    assert result.verdict is Verdict.UNKNOWN
    assert [problem.observed for problem in result.problems] == ([UNREACHABLE.what] if check.id == "P01" else [])


@pytest.mark.parametrize(
    ("check", "fact"), [(check.id, fact) for check in CHECKS for fact in check.reads if fact != "login"]
)
def test_check_with_an_unreadable_fact_is_unknown(check: str, fact: str) -> None:
    """The result includes the error of the failed query."""
    topology = (
        {**STORED, "images/other": {"file": "images/a"}, "templates/office/image": "other"} if check == "P08" else {}
    )
    if fact == "physical":
        topology = VLAN
    elif fact == "volume_types":
        topology = {"sites/east/volume_type": "ssd"}
    files = {"other": ImageFile("recipe")}
    result = town.result(check, town.needs(topology), files=files, images=(IMAGE,)) if check == "P08" else None
    assert result is None or result.verdict is Verdict.FAIL  # the recipe is there to be judged

    result = town.result(check, town.needs(topology), **{"files": files, "images": (IMAGE,), fact: REFUSED})
    assert result.verdict is Verdict.UNKNOWN
    assert REFUSED.what in [problem.observed for problem in result.problems]


def test_service_that_responds_503_is_unknown_not_missing() -> None:
    """It may recover, and the other services are still checked."""
    services = {**BASELINE.services, "network": UNREACHABLE}
    result = town.result("P02", town.needs(), services=services)
    assert (result.verdict, len(result.problems)) == (Verdict.UNKNOWN, 1)


def test_missing_clouds_yaml_entry_fails() -> None:
    """The verdict is not unknown, because retrying cannot help."""
    missing = InputInvalid(Text("no usable entry in clouds.yaml", "没有条目"))
    assert town.result("P01", town.needs(), login=missing).verdict is Verdict.FAIL


def test_every_check_can_be_waived() -> None:
    """The topology accepts exactly the ids of the checks."""
    assert set(get_args(PreflightCheckId)) == {check.id for check in (*CHECKS, COPY_CHECK, *TRIAL_CHECKS)}


@pytest.mark.parametrize(
    ("check", "facts"),
    [
        ("P06", {"free_capacity": (FreeCapacity(9, 99999, 100, disk_size_gb=100),) * 10}),
        ("P13", {"rule_templates": (RuleTemplate("egress", is_ipv4=True, restriction="tcp 443"),)}),
    ],
)
def test_what_may_or_may_not_suffice_is_unknown(check: str, facts: Any) -> None:
    """Equal disks may be one pool, and limited egress may or may not cover the services."""
    assert town.result(check, town.needs(), **facts).verdict is Verdict.UNKNOWN


@pytest.mark.parametrize(
    ("check", "facts", "notes"),
    [
        ("P07", {}, 0),
        ("P07", {"hosts": BASELINE.hosts}, 1),
        ("P07", {"pools": (CinderPool("ceph", 1600.0, physical_gb=80.0),)}, 1),
        ("P13", {"rule_templates": (*BASELINE.rule_templates, RuleTemplate("ingress", is_ipv4=True))}, 1),
    ],
)
def test_risks_that_do_not_stop_a_deployment_are_notes(check: str, facts: Any, notes: int) -> None:
    """These are a missing spare host, overcommitted storage and ingress rules that the site adds."""
    spare = (*BASELINE.hosts, ComputeHost("h4", "nova", up=True))
    result = town.result(check, town.needs(), **{"hosts": spare, **facts})
    assert (result.verdict, sum(finding.is_note for finding in result.findings)) == (Verdict.PASS, notes)


@pytest.mark.parametrize(("bus", "is_noted"), [("", True), ("sata", True), ("scsi", False)])
def test_image_whose_config_drive_may_be_unreadable_gets_a_note(bus: str, *, is_noted: bool) -> None:
    """It is no failure, because the site's machine type and the image's kernel are unknown."""
    result = town.result("P08", town.needs(STORED), files={}, images=(replace(IMAGE, cdrom_bus=bus),))
    assert result.verdict is Verdict.PASS
    assert any("hw_cdrom_bus=scsi" in one.site_request.en for one in result.findings) is is_noted


def test_root_volumes_need_cinder_instead_of_local_disks() -> None:
    local, on_volumes = town.needs(), town.needs({"sites/east/boot_from_volume": True})
    diskless = (FreeCapacity(99, 999999, 1),) * 3
    roots_gb = sum(one.count * one.flavor.disk_gb for one in local.servers)

    (problem,) = town.result("P06", local, free_capacity=diskless).problems
    assert "sites.east.boot_from_volume: true" in problem.fix.en
    assert not any(
        "hosts" in one.observed.en for one in town.result("P06", on_volumes, free_capacity=diskless).problems
    )
    for missing_gb, verdict in ((0, Verdict.PASS), (1, Verdict.FAIL)):
        pools = (CinderPool("ceph", float(local.volumes_gb + roots_gb - missing_gb)),)
        assert town.result("P07", on_volumes, pools=pools).verdict is verdict
