"""The options, questions and output of `govcloud app add --from compose.yaml`."""

import sys
from collections.abc import Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Any

from govcloud.console import Console, Table
from govcloud.errors import WrongUsage
from govcloud.text import Text
from topology.diagnostics.findings import Severity
from topology.editing.compose.importer import ComposeOptions
from topology.editing.compose.report import ImportReport, Question

_COLUMNS = (Text("in the compose file", "compose 文件中"), Text("became", "转换为"))


def read_compose_options(
    console: Console, archives: Sequence[Path], named: Mapping[str, Sequence[str]], single: Mapping[str, object]
) -> ComposeOptions:
    """Return the options for a compose file. `named` has the NAME=CHOICE values of each option that takes them."""
    answers = {(option, ""): str(value) for option, value in single.items() if value is not None}
    for option, values in named.items():
        for subject, _, choice in (value.rpartition("=") for value in values):
            if not subject or answers.setdefault((option, subject), choice) != choice:
                what = Text(f"give one answer for {subject or choice!r}", f"请为 {subject or choice!r} 给出唯一的回答")
                fix = Text(f"write {option} NAME=CHOICE", f"请写作 {option} 名称=选择")
                raise WrongUsage(what, code="application-request-invalid", where=option, fix=fix)
    return ComposeOptions(archives, answers, partial(_ask_operator, console) if sys.stdin.isatty() else None)


def _ask_operator(console: Console, question: Question) -> str | None:
    """Ask until the answer is one of the choices. An empty line gives up, because no choice is a safe default."""
    choices = "/".join(question.choices)
    while True:
        console.note(Text(*(f"{part} [{choices}]" for part in question.text)))
        answer = sys.stdin.readline().strip()
        if not answer or answer in question.choices:
            return answer or None


def describe_import(report: ImportReport, lang: str) -> dict[str, Any]:
    return {
        "mapped": [{"from": source, "to": target.say(lang)} for source, target in report.mapped],
        "warnings": [finding.document() for finding in report.list_findings(Severity.WARNING)],
    }


def print_import(console: Console, report: ImportReport) -> None:
    """Print what each part of the compose file became, and what the operator should check."""
    console.print_table(Table(_COLUMNS, tuple(report.mapped)))
    for finding in report.list_findings(Severity.WARNING):
        console.say(finding.say(console.lang))
