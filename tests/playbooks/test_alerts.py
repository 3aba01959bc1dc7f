"""Each rule of `status` has an alert, and each alert fires for its fault and not without it."""

import json
import shutil
import subprocess
from pathlib import Path
from typing import Any

import pytest
import yaml

from health.status.report import RULES
from playbooks.controller.plays import PLAYBOOKS_DIR
from tests.playbooks.promtool import build_case, expect_samples, render_rules, run_promtool

FILE = PLAYBOOKS_DIR / "roles/monitoring/files/alerts.yml"
ALERTS = [rule for group in yaml.safe_load(FILE.read_text(encoding="utf-8"))["groups"] for rule in group["rules"]]
CASES = yaml.safe_load(Path(__file__).with_name("alerts.yaml").read_text(encoding="utf-8"))
needs_promtool = pytest.mark.skipif(not shutil.which("promtool"), reason="needs promtool: make tools")


def test_each_rule_of_status_has_an_alert() -> None:
    """No alert names a rule that does not exist."""
    alerted = {alert["labels"]["rule"] for alert in ALERTS if "rule" in alert["labels"]}

    assert sorted(alerted) == sorted(rule.id for rule in RULES)


def test_each_alert_has_a_case_and_both_languages() -> None:
    """The heartbeat has no fault to fire for, and two alerts need days or weeks."""
    others = ("Heartbeat", "DiskFillsUp", "ReadinessNeverChecked")
    assert sorted(alert["alert"] for alert in ALERTS) == sorted([*CASES, *others])
    assert all(alert["annotations"].keys() >= {"summary", "summary_zh"} for alert in ALERTS)


def case(name: str, *, faulty: bool) -> dict[str, Any]:
    """Return a test for promtool: seven minutes of a case's series, and whether its alert fires."""
    values = {series: value[faulty] if isinstance(value, list) else value for series, value in CASES[name].items()}
    return {
        "name": f"{name}, {faulty=}",
        "interval": "30s",
        "input_series": [{"series": key, "values": f"{value}x14"} for key, value in values.items()],
        "promql_expr_test": [
            {
                "expr": f'group(ALERTS{{alertname="{name}", alertstate="firing"}})',
                "eval_time": "7m",
                "exp_samples": [{"labels": "{}", "value": 1}] * faulty,
            }
        ],
    }


def filling_disk() -> dict[str, Any]:
    """Return a disk that is full after six weeks; the alert fires twelve days before that, but not sixteen."""
    (expr,) = (alert["expr"] for alert in ALERTS if alert["alert"] == "DiskFillsUp")
    series = {"avail": "1008-1x1000", "size": "1008x1000"}
    return {
        "interval": "1h",
        "input_series": [
            {"series": f'node_filesystem_{n}_bytes{{mountpoint="/"}}', "values": v} for n, v in series.items()
        ],
        "promql_expr_test": [
            {"expr": f"group({expr})", "eval_time": day, "exp_samples": [{"labels": "{}", "value": 1}] * told}
            for day, told in (("26d", False), ("30d", True))
        ],
    }


@pytest.mark.slow
@needs_promtool
def test_each_alert_fires_for_its_fault_only(tmp_path: Path) -> None:
    """Evaluated by Prometheus' own engine."""
    for alert in (one for one in ALERTS if one["alert"] in CASES):
        # No alert reads another, so each case is spared the evaluation of all the others.
        (rules := tmp_path / f"{alert['alert']}.rules").write_text(
            yaml.dump({"groups": [{"name": "one", "rules": [alert]}]})
        )
        tests = [case(alert["alert"], faulty=faulty) for faulty in (False, True)]
        rules.with_suffix(".test").write_text(json.dumps({"rule_files": [str(rules)], "tests": tests}))
    for argv in (["check", "rules", FILE], ["test", "rules", *tmp_path.glob("*.test")]):
        ended = subprocess.run(["promtool", *argv], capture_output=True, text=True, timeout=280, check=False)

        assert ended.returncode == 0, ended.stdout + ended.stderr


@pytest.mark.slow
@needs_promtool
def test_disk_that_fills_over_weeks_alerts_early(tmp_path: Path) -> None:
    """The alert fires long before only 5% is left."""
    path = tmp_path / "tests.yml"
    path.write_text(json.dumps({"evaluation_interval": "1h", "tests": [filling_disk()]}), encoding="utf-8")

    ended = subprocess.run(
        ["promtool", "test", "rules", path], capture_output=True, text=True, timeout=120, check=False
    )

    assert ended.returncode == 0, ended.stdout + ended.stderr


@pytest.mark.slow
@needs_promtool
def test_each_query_of_the_dashboard_is_valid_promql(tmp_path: Path) -> None:
    """tests/lab/test_monitoring.py checks on a real cloud that they return data."""
    panels = json.loads(FILE.with_name("dashboard.json").read_text(encoding="utf-8"))["panels"]
    rules = [{"record": f"panel_{one['id']}", "expr": target["expr"]} for one in panels for target in one["targets"]]
    path = tmp_path / "rules.yml"
    path.write_text(json.dumps({"groups": [{"name": "dashboard", "rules": rules}]}), encoding="utf-8")

    ended = subprocess.run(
        ["promtool", "check", "rules", path], capture_output=True, text=True, timeout=60, check=False
    )

    assert f"SUCCESS: {len(panels)} rules" in ended.stdout, ended.stdout + ended.stderr


@needs_promtool
def test_flow_that_no_host_reports_raises_an_alert(tmp_path: Path) -> None:
    """A cloud without data flows does not get these rules."""
    firing = expect_samples('group by (flow) (ALERTS{alertstate="firing"})', "2m", ['{flow="absent"}'])
    series = {'govcloud_flow_current_timestamp_seconds{flow="current"}': "0+10x20"}
    limits = {"absent": 30, "current": 30}

    run_promtool(tmp_path, ["data-flows"], [build_case("no agent", series, [firing])], monitoring_flows=limits)
    assert "data-flows" not in [group["name"] for group in render_rules()["groups"]]


@needs_promtool
def test_readiness_that_is_never_checked_alerts_after_a_day(tmp_path: Path) -> None:
    """One result prevents the alert."""
    (expr,) = (alert["expr"] for alert in ALERTS if alert["alert"] == "ReadinessNeverChecked")
    never, once = {"up": "1x30"}, {"up": "1x30", "govcloud_readiness_timestamp_seconds": "1x30"}
    cases = [
        build_case(at, series, [expect_samples(expr, at, firing)]) | {"interval": "1h"}
        for series, at, firing in ((never, "23h", []), (never, "25h", ["{}"]), (once, "25h", []))
    ]
    path = tmp_path / "tests.yml"
    path.write_text(json.dumps({"evaluation_interval": "1h", "tests": cases}), encoding="utf-8")

    subprocess.run(["promtool", "test", "rules", path], timeout=120, check=True)
