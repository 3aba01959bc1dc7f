"""The label `drill` of the installed alert rules, evaluated by Prometheus' own engine."""

from pathlib import Path

import yaml

from tests.playbooks.promtool import ROLE, build_case, expect_samples, needs_promtool, render_rules, run_promtool

HOST = 'up{job="node",instance="db-1"}'
OTHER_HOST = 'up{job="node",instance="db-2"}'
FIRING = 'group by (instance, drill) (ALERTS{alertname="HostDown", alertstate="firing"})'
LABELLED, PLAIN = '{instance="db-1",drill="cut-1"}', '{instance="db-1",drill="none"}'
FAILS_AT_80_S = "1x7 0x60"


def mark(expiry_s: int, job: str = "drill-mark") -> dict[str, str]:
    """Return the series of a drill that began at 60 s. Its file stays on the server after the expiry time."""
    labels = f'{{job="{job}",drill="cut-1"}}'
    return {
        f"govcloud_drill_mark_began_timestamp_seconds{labels}": "_x6 60x60",
        f"govcloud_drill_mark_expiry_timestamp_seconds{labels}": f"_x6 {expiry_s}x60",
    }


@needs_promtool
def test_only_alerts_that_begin_during_a_live_mark_are_labelled(tmp_path: Path) -> None:
    """The label delays nothing, an earlier alert stays as it is, and an outage that outlasts the mark is a real one."""
    cases = {
        "no drill": ({HOST: FAILS_AT_80_S}, {"90s": [], "100s": [PLAIN]}),
        "during a drill": ({HOST: FAILS_AT_80_S, **mark(900)}, {"90s": [], "100s": [LABELLED], "400s": [LABELLED]}),
        "healthy during a drill": ({HOST: "1x60", **mark(900)}, {"400s": []}),
        "controller died": ({HOST: FAILS_AT_80_S, **mark(150)}, {"140s": [LABELLED], "170s": [PLAIN]}),
        "pending before the drill": ({HOST: "1x4 0x60", **mark(900)}, {"80s": [PLAIN], "400s": [PLAIN]}),
        "another host was down before": (
            {HOST: FAILS_AT_80_S, OTHER_HOST: "0x60", **mark(900)},
            {
                at: ['{instance="db-2",drill="none"}', *more]
                for at, more in (("60s", []), ("90s", []), ("100s", [LABELLED]))
            },
        ),
        "mark from another host": ({HOST: FAILS_AT_80_S, **mark(900, "node")}, {"100s": [PLAIN]}),
        "label from the host itself": ({HOST.replace("}", ',drill="x"}'): FAILS_AT_80_S}, {"100s": [PLAIN]}),
    }
    run_promtool(
        tmp_path,
        ["hosts"],
        (
            build_case(name, series, (expect_samples(FIRING, at, labels) for at, labels in expected.items()))
            for name, (series, expected) in cases.items()
        ),
    )


def test_installed_rules_differ_only_by_the_label() -> None:
    """The heartbeat and the alerts about drills themselves are never part of a drill."""
    installed, unlabelled = render_rules(monitoring_flows={}), set()
    for group in installed["groups"]:
        for rule in group["rules"]:
            if rule["labels"].pop("drill", None) is None:
                unlabelled.add(rule["alert"] if group["name"] != "drills" else "drills")

    assert installed == yaml.safe_load((ROLE / "files/alerts.yml").read_text(encoding="utf-8"))
    assert unlabelled == {"Heartbeat", "drills"}
