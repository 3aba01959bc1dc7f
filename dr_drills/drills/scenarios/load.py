"""Loads and validates a scenario file, reporting each error with its position in the file."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

from pydantic import ValidationError

from dr_drills.drills.scenarios.scenario import Scenario
from govcloud.errors import InputInvalid
from govcloud.text import Text
from topology.diagnostics.findings import Place
from topology.language.positions import Places
from topology.language.source import read_sources
from topology.language.yaml_parser import parse_yaml

EXAMPLES_HINT = Text(
    "see the built-in scenarios for examples: `govcloud drill show NAME`",
    "可参考自带场景：`govcloud drill show 名称`",
)


def load_scenario(path: Path) -> Scenario:
    """Return the scenario in a file. Raises InputInvalid with the position and reason of each error."""
    if not path.is_file():
        raise InputInvalid(
            Text("the scenario file does not exist", "场景文件不存在"),
            code="scenario-file-missing",
            where=str(path),
            fix=EXAMPLES_HINT,
        )
    source = read_sources(path)[0]
    document = parse_yaml(source)
    if document.findings:
        first = document.findings[0]
        raise InputInvalid(first.message, code="scenario-invalid", where=str(first.place), fix=first.fix)
    try:
        return Scenario.model_validate(document.data)
    except ValidationError as error:
        places = Places(source.name, document.data, document.marks)
        raise _build_invalid_error(list(_locate_errors(error, places))) from None


def _locate_errors(error: ValidationError, places: Places) -> Iterator[tuple[Place, str]]:
    for problem in error.errors():
        path = problem["loc"]
        yield places.value(tuple(path)), f"{_format_key_path(path)}: {problem['msg']}" if path else problem["msg"]


def _build_invalid_error(errors: list[tuple[Place, str]]) -> InputInvalid:
    first = errors[0][0]
    summary = "; ".join(message if place == first else f"{place}: {message}" for place, message in errors)
    return InputInvalid(
        Text(summary, f"场景文件有误：{summary}"), code="scenario-invalid", where=str(first), fix=EXAMPLES_HINT
    )


def _format_key_path(path: tuple[Any, ...]) -> str:
    return ".".join(str(part) for part in path)
