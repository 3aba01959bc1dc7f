"""No module of the product imports itself by way of others, not even inside a function or for a type annotation."""

import ast
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping
from graphlib import CycleError, TopologicalSorter

import pytest

from tests.repository.sources import Source, modules


def dotted(source: Source) -> str:
    return source.path.removesuffix(".py").replace("/", ".").removesuffix(".__init__")


def imported(node: ast.AST, *, with_types: bool) -> Iterator[str]:
    """Yield what is imported below a node. `with_types` includes what only a type checker reads."""
    for child in ast.iter_child_nodes(node):
        match child:
            case ast.If(test=ast.Name(id="TYPE_CHECKING")) if not with_types:
                continue
            case ast.Import(names=names):
                yield from (name.name for name in names)
            case ast.ImportFrom(module=str(module), names=names):
                yield module
                yield from (f"{module}.{name.name}" for name in names)
            case _:
                yield from imported(child, with_types=with_types)


def imports_among(sources: Collection[Source], *, with_types: bool = False) -> Mapping[str, frozenset[str]]:
    ours = {dotted(source) for source in sources}
    return {
        dotted(source): frozenset(imported(source.tree, with_types=with_types)) & ours - {dotted(source)}
        for source in sources
    }


def test_imports_of_the_product_form_no_circle() -> None:
    """Modules can be read one after the other, each after those that it stands on."""
    product = [source for source in modules() if not source.path.startswith("tests/")]

    TopologicalSorter(imports_among(product, with_types=True)).prepare()


def test_subpackages_of_dr_drills_import_in_one_direction() -> None:
    """Each subpackage imports only those before it in the list."""
    sources = [source for source in modules() if source.path.startswith("dr_drills/")]
    order = (
        "time_source",
        "workloads",
        "evidence",
        "failover",
        "faults",
        "incidents",
        "drills",
        "recovery",
        "coverage",
        "papers",
        "handbook",
        "repair",
    )
    upward = [
        (module, target)
        for module, targets in imports_among(sources).items()
        for target in targets
        if order.index(target.split(".")[1]) > order.index(module.split(".")[1])
    ]

    assert upward == []


def imports_among_subpackages(sources: Collection[Source]) -> Mapping[str, set[str]]:
    """Return the imports between the entries of each folder, with every subfolder as one entry.

    The top-level packages are left to the rule `direction`, which has their two exceptions.
    """
    graph = defaultdict(set)
    for module, targets in imports_among(sources, with_types=True).items():
        for target in targets:
            own, other = module.split("."), target.split(".")
            depth = next((index for index, (a, b) in enumerate(zip(own, other, strict=False)) if a != b), 0)
            if depth:
                graph[".".join(own[: depth + 1])].add(".".join(other[: depth + 1]))
    return graph


def test_subpackages_import_in_one_direction() -> None:
    """Each subpackage can be read after those that it imports."""
    product = [source for source in modules() if not source.path.startswith("tests/")]

    TopologicalSorter(imports_among_subpackages(product)).prepare()


@pytest.mark.parametrize("parent", ["health", "playbooks.host"])
@pytest.mark.parametrize("block", ["def show() -> None", "if TYPE_CHECKING"])
def test_subpackages_that_import_each_other_are_noticed(parent: str, block: str) -> None:
    """No module is part of a circle here."""
    folder = parent.replace(".", "/")
    sources = [
        Source(f"{folder}/kinds/etcd.py", f"from {parent}.status.view import failed\n"),
        Source(f"{folder}/status/view.py", ""),
        Source(f"{folder}/status/report.py", f"{block}:\n    from {parent}.kinds.etcd import KIND\n"),
    ]

    TopologicalSorter(imports_among(sources)).prepare()
    with pytest.raises(CycleError):
        TopologicalSorter(imports_among_subpackages(sources)).prepare()


@pytest.mark.parametrize("block", ["def show() -> None", "if TYPE_CHECKING"])
def test_imports_in_a_circle_are_noticed(block: str) -> None:
    """A circle through an import inside a function, or for a type annotation, is one too."""
    above = Source("commands/above.py", "from commands.below import span\n")
    below = Source("commands/below.py", f"{block}:\n    from commands.above import table\n")

    with pytest.raises(CycleError):
        TopologicalSorter(imports_among([above, below], with_types=True)).prepare()
