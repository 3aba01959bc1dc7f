"""Evaluates the installed alert rules with promtool, on metrics in the text format of the node exporter."""

import json
import shutil
import subprocess
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

import jinja2
import pytest
import yaml

from playbooks.controller.plays import PLAYBOOKS_DIR

ROLE = PLAYBOOKS_DIR / "roles/monitoring"
needs_promtool = pytest.mark.skipif(not shutil.which("promtool"), reason="needs promtool: make tools")


def render_rules(**variables: Any) -> dict[str, Any]:
    """Return the alert rules as the role installs them."""
    environment = jinja2.Environment(undefined=jinja2.StrictUndefined, trim_blocks=True)
    environment.filters |= {"to_json": json.dumps, "from_yaml": yaml.safe_load}
    template = environment.from_string((ROLE / "templates/alerts.yml.j2").read_text(encoding="utf-8"))
    text = template.render(
        variables, ansible_managed="", lookup=lambda _, name: (ROLE / "files" / name).read_text("utf-8")
    )
    return dict(yaml.safe_load(text))


def read_samples(folder: Path) -> dict[str, str]:
    """Return the value of each series in a folder of the node exporter."""
    lines = (line for file in folder.glob("*.prom") for line in file.read_text(encoding="utf-8").splitlines())
    return dict(line.rsplit(" ", 1) for line in lines if not line.startswith("#"))


def expect_samples(expression: str, at: str, labels: Iterable[str]) -> dict[str, Any]:
    """Return a promtool check that an expression yields exactly these series, each with the value 1."""
    return {"expr": expression, "eval_time": at, "exp_samples": [{"labels": one, "value": 1} for one in labels]}


def build_case(name: str, series: Mapping[str, str], checks: Iterable[Mapping[str, Any]]) -> dict[str, Any]:
    inputs = [{"series": key, "values": values} for key, values in series.items()]
    return {"name": name, "interval": "10s", "input_series": inputs, "promql_expr_test": list(checks)}


def run_promtool(folder: Path, groups: Iterable[str], cases: Iterable[Mapping[str, Any]], **variables: Any) -> None:
    """Fail unless every case passes with the named groups of the installed rules, evaluated every 10 s."""
    rules, tests = folder / "rules.yml", folder / "tests.yml"
    installed = render_rules(**variables)["groups"]
    rules.write_text(json.dumps({"groups": [one for one in installed if one["name"] in groups]}))
    tests.write_text(json.dumps({"rule_files": [str(rules)], "evaluation_interval": "10s", "tests": list(cases)}))
    argv = ["promtool", "test", "rules", str(tests)]
    ended = subprocess.run(argv, capture_output=True, text=True, timeout=120, check=False)
    assert ended.returncode == 0, ended.stdout + ended.stderr
