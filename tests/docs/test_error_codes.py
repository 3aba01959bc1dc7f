"""Every error has a code, and docs/reference/error-codes.md lists exactly the codes in use with their exit codes."""

import ast
import functools
import re
from collections.abc import Iterator

import failures
from tests.repository.sources import ROOT, Source, modules

TABLE_ROW = re.compile(r"^\| `([a-z0-9-]+)` \| ([\d, ]+) \|", re.MULTILINE)


def list_product_modules() -> list[Source]:
    """Return the controller's modules. The programs on the hosts have exceptions of their own."""
    others = ("tests/", "playbooks/host/", "examples/")
    return [source for source in modules() if not source.path.startswith(others)]


@functools.cache
def find_error_classes() -> dict[str, tuple[int, str]]:
    """Return the exit code and the class-level code ("" for none) of every subclass of GovcloudError."""
    classes = {
        name: (getattr(failures, name).exit_code, "") for name in failures.__all__ if name not in {"Text", "NOTHING"}
    }
    definitions = [node for source in list_product_modules() for node in source.nodes if isinstance(node, ast.ClassDef)]
    for node in definitions * 3:  # Three passes, because a base class may be defined in a later module.
        for base in classes.keys() & {ast.unparse(base) for base in node.bases}:
            own = {ast.unparse(line.targets[0]): line.value for line in node.body if isinstance(line, ast.Assign)}
            exit_code, code = classes[base]
            classes[node.name] = (
                ast.literal_eval(own["exit_code"]) if "exit_code" in own else exit_code,
                ast.literal_eval(own["code"]) if "code" in own else code,
            )
    return classes


def find_errors_without_code(source: Source) -> Iterator[str]:
    for node in source.nodes:
        known = find_error_classes().get(ast.unparse(node.func)) if isinstance(node, ast.Call) else None
        if known and not known[1] and not any(keyword.arg == "code" for keyword in node.keywords):
            yield f"{source.path}:{node.lineno}"


def find_code_constants() -> dict[str, ast.expr]:
    """Return the values of the constants named `..._CODE`, for codes that the product also compares."""
    lines = (node for source in list_product_modules() for node in source.nodes if isinstance(node, ast.Assign))
    return {name: line.value for line in lines if (name := getattr(line.targets[0], "id", "")).endswith("_CODE")}


def find_used_codes() -> dict[str, set[int]]:
    """Return each literal code with its exit codes; none where the error's class is chosen at run time."""
    classes, constants = find_error_classes(), find_code_constants()
    used = {code: {exit_code} for exit_code, code in classes.values() if code}
    for call in (node for source in list_product_modules() for node in source.nodes if isinstance(node, ast.Call)):
        for value in (keyword.value for keyword in call.keywords if keyword.arg == "code"):
            choices = (value.body, value.orelse) if isinstance(value, ast.IfExp) else (value,)
            choices = [constants.get(getattr(one, "id", ""), one) for one in choices]
            for code in (one.value for one in choices if isinstance(one, ast.Constant) and isinstance(one.value, str)):
                known = classes.get(ast.unparse(call.func))
                used.setdefault(code, set()).update(known[:1] if known else ())
    return used


def test_every_error_in_the_product_has_a_code() -> None:
    """An error is built with `code=`, unless its class defines one."""
    assert [place for source in list_product_modules() for place in find_errors_without_code(source)] == []


def test_error_built_without_a_code_is_found() -> None:
    """Negative control for the test above."""
    source = Source("lab/up.py", 'raise GateRefused(what)\nraise GateRefused(what, code="lab-busy")\n')

    assert list(find_errors_without_code(source)) == ["lab/up.py:1"]


def test_documented_codes_are_the_codes_in_use() -> None:
    """A code that is renamed or removed, or whose exit code changes, fails here until the page changes too."""
    rows = TABLE_ROW.findall((ROOT / "docs/reference/error-codes.md").read_text(encoding="utf-8"))
    documented = {code: set(map(int, exit_codes.split(","))) for code, exit_codes in rows}
    used = find_used_codes()

    assert sorted(code for code, _ in rows) == sorted(used)
    assert {code: exit_codes for code, exit_codes in used.items() if not exit_codes <= documented[code]} == {}
