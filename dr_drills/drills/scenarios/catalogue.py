"""Looks up drill scenarios by name, and loads their files."""

from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

from pydantic import ValidationError

from dr_drills.drills.scenarios.scenario import Scenario
from govcloud.errors import InputInvalid, WrongUsage
from govcloud.text import Text
from topology.diagnostics.findings import Place
from topology.language.positions import Places
from topology.language.source import read_sources
from topology.language.suggestions import suggest_value
from topology.language.yaml_parser import parse_yaml

SCENARIO_DIRECTORY = Path(__file__).parent
SUFFIXES = (".yaml", ".yml")
EXAMPLES_HINT = Text(
    "see the built-in scenarios for examples: `govcloud drill show NAME`",
    "可参考自带场景：`govcloud drill show 名称`",
)


def list_scenario_names() -> tuple[str, ...]:
    """Return the names of the built-in scenarios, sorted."""
    return tuple(sorted(path.stem for path in SCENARIO_DIRECTORY.glob("*.yaml")))


def is_scenario(name: str) -> bool:
    return name.endswith(SUFFIXES) or name in list_scenario_names()


def find_scenario_file(name: str, drills: Iterable[str] = ()) -> Path:
    """Return the scenario file for `name`, which is a built-in scenario's name or the path of a YAML file.

    For an unknown name, raises WrongUsage and suggests similar names from the built-in scenarios and from `drills`.
    """
    if name.endswith(SUFFIXES):
        return Path(name)
    if name not in list_scenario_names():
        known = (*list_scenario_names(), *drills)
        advice = suggest_value(name, known)
        raise WrongUsage(
            Text(f"unknown scenario: {name}", f"没有名为 {name} 的场景"),
            code="scenario-unknown",
            fix=Text(f"{advice.en} (see `govcloud drill list`)", f"{advice.zh}（见 `govcloud drill list`）"),
        )
    return SCENARIO_DIRECTORY / f"{name}.yaml"


def load_named_scenario(name: str) -> Scenario:
    """Load a scenario by its name or path. Raises WrongUsage for an unknown name."""
    return load_scenario(find_scenario_file(name))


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
