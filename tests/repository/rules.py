"""The coding rules of this repository, each with its check, its reason and a sample that it must reject."""

import ast
import re
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from tests.repository.sources import Source

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

MODULE_LINES = 600
FUNCTION_LINES = 60
VAGUE = re.compile(r"(?:^|_)(?:utils?|helpers?|misc|common|stuff)$|manager$", re.IGNORECASE)
TEST_FILE = re.compile(r"^tests/.*test_\w+\.py$")
WAITS = frozenset({"run", "check_output", "check_call", "call"})

LAYERS = ("govcloud", "topology", "stacks", "inventories", "playbooks", "health", "dr_drills", "operations")
"""The packages in the order of the data flow. Each may import only those before it."""
ALLOWED_IMPORTS: dict[str, frozenset[str]] = {
    **{package: frozenset(LAYERS[:index]) for index, package in enumerate(LAYERS)},
    "lab": frozenset({"govcloud", "topology"}),
    "failures": frozenset({"govcloud"}),
}
UPWARD_IMPORTS = {"govcloud/__main__.py": "cli", "govcloud/errors.py": "topology"}
"""The two exceptions: the entry point, and a type annotation that is never imported at run time."""
KNOWN = frozenset(ALLOWED_IMPORTS) | {"cli", "commands", "examples", "tests"}
COMMAND_LINE = frozenset({"cli", "commands"})
SLOW_TO_IMPORT = frozenset({*LAYERS[2:], "lab"})

CONFINED_KINDS = ("mysql", "postgresql", "redis")
ENGINE_REGISTRIES = (
    "dr_drills/failover/engines.py",
    "dr_drills/failover/observe/engines.py",
    "dr_drills/incidents/engines.py",
    "dr_drills/workloads/engines.py",
    "health/probes/sql_steps/engines.py",
    "inventories/settings/engines.py",
    "inventories/settings/kinds.py",
    "operations/isolated_failover/engines.py",
    "operations/restore/engines.py",
)
KIND_REGISTRIES = {
    **dict.fromkeys(ENGINE_REGISTRIES, "mypy checks each kind's module against the layer's protocol"),
    "commands/init.py": "the starter topology of each engine",
    "playbooks/host/applications/databases.py": "the host package derives restarts from import statements",
    "topology/derived/applications.py": "the kind of service that each need names",
    "topology/editing/compose/engines.py": "the images that each kind replaces in a compose file",
    "topology/language/alternatives.py": "what users may write instead of a kind's name",
    "topology/language/descriptions.py": "the descriptions of the model's keys",
    "topology/model/workloads.py": "the model's key",
}
"""The modules whose imports and tables, but not functions, may name those kinds, and why."""
POSTGRESQL_MODULES = {
    "inventories/settings/app.py": "the demo application is written for PostgreSQL",
    "inventories/settings/backup.py": "the variables of pgBackRest",
    "inventories/settings/base.py": "not the kind, but the key for the release's version",
    "inventories/settings/telemetry.py": "the variables of the PostgreSQL exporter",
    "operations/maintenance/migrate.py": "moves a database with pg_dump",
    "playbooks/host/failover/stalls.py": "the stall watch of PostgreSQL's hosts",
    "stacks/store/address.py": "not the kind, but a state backend's URL scheme",
    "topology/changes/data_flows.py": "not the kind, but an external system's key",
    "topology/checks/data_flows.py": "not the kind, but an external system's key",
    "topology/kinds/app.py": "the demo application is written for PostgreSQL",
}
"""The modules that may name PostgreSQL although their path has neither its name nor Patroni's, and why."""
POSTGRESQL_DECLARATIONS = {
    "dr_drills/failover/actions/diverged.py": "actions of the Patroni driver",
    "dr_drills/failover/actions/servers.py": "actions of the Patroni driver",
    "dr_drills/failover/actions/timelines.py": "actions of the Patroni driver",
    "dr_drills/repair/observe.py": "reads the lag in bytes, which only this kind's view has",
    "dr_drills/workloads/database_targets.py": "the default kind is the demo application's",
    "health/kinds/app.py": "the demo application is written for PostgreSQL",
    "health/probes/database.py": "the libpq client, and the default kind of its logins",
    "health/stalls.py": "the unit of each kind's stall watch",
    "inventories/applications.py": "host variables omit the default kind",
    "operations/maintenance/restart_order.py": "orders standby leaders, which only this kind's view has",
    "playbooks/host/applications/settings.py": "host variables omit the default kind",
    "topology/kinds/monitoring.py": "the monitored ports of each kind",
    "topology/language/flow_descriptions.py": "not the kind, but an external system's key",
    "topology/planning/cluster_state.py": "the default kind of a state",
    "topology/planning/steps.py": "the default kind of a step rule",
}
"""The modules whose imports, tables and defaults, but not functions, may name PostgreSQL, and why."""


@dataclass(frozen=True)
class Rule:
    """`breaches(source)` yields one line of text for each place where `source` breaks the rule."""

    id: str
    reason: str
    breaches: Callable[[Source], Iterator[str]]
    sample: Source = field(repr=False)


def long_module(source: Source) -> Iterator[str]:
    lines = source.text.count("\n")
    if source.path.endswith(".py") and lines > MODULE_LINES:
        yield f"{source.path} has {lines} lines"


def long_function(source: Source) -> Iterator[str]:
    for node in source.functions():
        lines = (node.end_lineno or node.lineno) - node.lineno + 1
        if lines > FUNCTION_LINES:
            yield f"{source.path}:{node.lineno} {node.name} has {lines} lines"


def missing_docstring(source: Source) -> Iterator[str]:
    if TEST_FILE.search(source.path):
        return
    if source.text.strip() and source.path.endswith(".py") and not ast.get_docstring(source.tree):
        yield f"{source.path} has no docstring"


def vague_name(source: Source) -> Iterator[str]:
    names = [part.removesuffix(".py") for part in source.path.split("/")]
    names += [node.name for node in source.nodes if isinstance(node, ast.ClassDef)]
    yield from (f"{source.path}: {name}" for name in names if VAGUE.search(name))


def imported(nodes: Iterable[ast.AST]) -> Iterator[tuple[int, str]]:
    """Yield the line and the first part of every absolute import among `nodes`."""
    for node in nodes:
        if isinstance(node, ast.Import):
            yield from ((node.lineno, alias.name.split(".")[0]) for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and node.module and not node.level:
            yield node.lineno, node.module.split(".")[0]


def backward_import(source: Source) -> Iterator[str]:
    allowed = ALLOWED_IMPORTS.get(source.package)
    if allowed is None:
        return
    for line, name in imported(source.nodes):
        if name in KNOWN and name != source.package and name not in {*allowed, UPWARD_IMPORTS.get(source.path)}:
            yield f"{source.path}:{line} imports {name}"


def eager_import(source: Source) -> Iterator[str]:
    if source.package not in COMMAND_LINE:
        return
    top = source.tree.body
    yield from (
        f"{source.path}:{line} imports {name} at the top" for line, name in imported(top) if name in SLOW_TO_IMPORT
    )


def relative_import(source: Source) -> Iterator[str]:
    for node in source.nodes:
        if isinstance(node, ast.ImportFrom) and node.level:
            yield f"{source.path}:{node.lineno}"


def list_named_words(node: ast.AST) -> list[str]:
    """Return a string literal, or the words of all that a statement imports."""
    if isinstance(node, ast.Import | ast.ImportFrom):
        return [word.removeprefix("py") for word in re.findall(r"[a-z]+", ast.unparse(node))]
    return [node.value] if isinstance(node, ast.Constant) and isinstance(node.value, str) else []


def find_leaked_kinds(source: Source) -> Iterator[str]:
    if source.path.startswith(("tests/", "examples/", "lab/openstack/")):  # OpenStack has a MySQL of its own
        return
    foreign = set(CONFINED_KINDS) - set(re.findall(r"[a-z]+", source.path))
    if "patroni" in source.path or source.path in POSTGRESQL_MODULES:
        foreign.discard("postgresql")
    declared = {"postgresql"} if source.path in POSTGRESQL_DECLARATIONS else set()
    if source.path in KIND_REGISTRIES:
        declared = foreign
    in_functions = {node for function in source.functions() for node in ast.walk(function)} if declared else ()
    for node in source.nodes:
        if isinstance(node, ast.stmt | ast.expr):
            for kind in foreign.intersection(list_named_words(node)):
                if kind not in declared or node in in_functions:
                    yield f"{source.path}:{node.lineno} names {kind}"


def endless_call(source: Source) -> Iterator[str]:
    for node in source.nodes:
        if not (isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute) and node.func.attr in WAITS):
            continue
        owner = node.func.value
        keys = {keyword.arg for keyword in node.keywords}
        if isinstance(owner, ast.Name) and owner.id == "subprocess" and not keys & {"timeout", None}:
            yield f"{source.path}:{node.lineno} subprocess.{node.func.attr} has no timeout"


def silent_catch(source: Source) -> Iterator[str]:
    lines = source.text.splitlines()
    for node in source.nodes:
        if not isinstance(node, ast.ExceptHandler):
            continue
        caught = (
            {name.id for name in ast.walk(node.type) if isinstance(name, ast.Name)} if node.type else {"BaseException"}
        )
        is_explained = "#" in lines[node.lineno - 1] or lines[node.lineno - 2].lstrip().startswith("#")
        passed_on = isinstance(node.body[-1], ast.Raise)
        if caught & {"Exception", "BaseException"} and not is_explained and not passed_on:
            yield f"{source.path}:{node.lineno}"


def pattern(expression: str, *, only: str = "", spare: str = "") -> Callable[[Source], Iterator[str]]:
    """Return a check that finds `expression` in files whose path matches `only` and does not match `spare`."""
    wanted = re.compile(expression)

    def find(source: Source) -> Iterator[str]:
        if source.path.startswith("tests/repository/") or not re.search(only, source.path):
            return
        if spare and re.search(spare, source.path):
            return
        for number, line in enumerate(source.text.splitlines(), 1):
            if wanted.search(line):
                yield f"{source.path}:{number} {line.strip()[:80]}"

    return find


def short_test_name(source: Source) -> Iterator[str]:
    if not TEST_FILE.search(source.path):
        return
    for node in source.functions():
        if node.name.startswith("test_") and len(node.name.split("_")) < 4:
            yield f"{source.path}:{node.lineno} {node.name} does not name subject, condition and result"


CODE = r"\.(py|sh|ya?ml|j2|cfg|toml)$|^(Makefile|\.ci/run)$"
ONE_LINE = '"""One fact."""\n'


def sample(text: str, path: str = "topology/model.py") -> Source:
    return Source(path, ONE_LINE + text)


RULES: tuple[Rule, ...] = (
    Rule("module-length", "a module is read in one go", long_module, sample("a = 1\n" * MODULE_LINES)),
    Rule("function-length", "a function fits on a page", long_function, sample("def f():\n" + "    a = 1\n" * 60)),
    Rule("docstring", "a module says what it is", missing_docstring, Source("lab/up.py", "a = 1\n")),
    Rule("name", "a name says what is inside", vague_name, sample("", "lab/net_utils.py")),
    Rule("direction", "imports follow the data flow", backward_import, sample("from lab.up import raise_lab\n")),
    Rule("lab-import", "only commands import the lab", backward_import, sample("import lab.up\n", "stacks/site.py")),
    Rule(
        "lazy-imports",
        "--help must be fast",
        eager_import,
        sample("from stacks.rollout.deploy import deploy\n", "cli.py"),
    ),
    Rule(
        "kind-names",
        "only a kind's own modules name it; others use a registry or a capability",
        find_leaked_kinds,
        sample("from health.probes import mysql\n"),
    ),
    Rule("absolute", "an import reads the same everywhere", relative_import, sample("from .load import load\n")),
    Rule("timeout", "every subprocess has a timeout", endless_call, sample('subprocess.run(["ip"], check=True)\n')),
    Rule("broad-catch", "a broad catch says why", silent_catch, sample("try:\n    f()\nexcept Exception:\n    pass\n")),
    Rule(
        "host-keys",
        "a host is known before it is trusted",
        pattern(
            r"StrictHostKeyChecking\W+no\b|host_key_checking\W+(False|false|no)\b|AutoAddPolicy",
            spare=r"^tests/inventories/unchecked\.cfg$",
        ),
        sample('OPTIONS = ["-oStrictHostKeyChecking=no"]\n'),
    ),
    Rule(
        "host-protocol",
        "programs run on hosts through HostConnections, which has the deadlines, reconnection and errors",
        pattern(
            r'\bSshConnection\b|(?<![.\w])(?:build_)?ssh_command\b|[(\[]"ssh", (?:"-|\*)',
            only=r"^(?!tests/).*\.py$",
            # The protocol, the first login, the jump hosts, and a command that is only printed for the operator.
            spare=r"^(playbooks/controller/(connections|readiness)|inventories/(jumps|ssh_config)"
            r"|operations/restore/service)\.py$",
        ),
        sample("argv = ssh_command(address, target, line)\n", "dr_drills/faults/injector.py"),
    ),
    Rule(
        "machine-path",
        "the tree works wherever it is cloned",
        pattern(r"(?<![\w.}/-])/(?:work|home/(?!u/)\w+|Users/\w+)/"),
        sample('PLACE = "/home/someone/cloud"\n'),
    ),
    Rule(
        "package-index",
        "packages come from whatever index the machine is set to",
        pattern(r"//[\w.-]*(?:pypi\.|pythonhosted\.|debian\.org|npmjs\.|proxy\.golang)", only=CODE),
        sample('INDEX = "https://pypi.org/simple"\n'),
    ),
    Rule(
        "unfinished",
        "finished work has no notes to finish it",
        pattern(r"\b(?:TODO|FIXME|XXX|HACK)\b|\bNotImplementedError\b", only=CODE),
        sample("# TODO: later\n"),
    ),
    Rule(
        "silenced",
        "what is silenced is named, with its reason",
        pattern(
            r"#\s*type:\s*ignore(?!\[[\w-]+(,\s*[\w-]+)*\]\s+#?\s*\w)|#\s*noqa(?!: ?[A-Z]+\d+(, ?[A-Z]+\d+)*\s+\S)",
            only=r"\.py$",
        ),
        sample("import os  # noqa\n"),
    ),
    Rule(
        "shell",
        "no value of a topology reaches a shell",
        pattern(r"shell=True|\bos\.system\(|\bos\.popen\(|\byaml\.(?:unsafe_)?load\([^,)]*\)", only=r"\.py$"),
        sample("subprocess.run(line, shell=True, timeout=5)\n"),
    ),
    Rule(
        "host-files",
        "host programs replace and flush files through playbooks/host/files.py",
        pattern(
            r'os\.fsync\(|(?:\b(?:draft|new|fresh|temporary)|\.new"\)+)\.write_(?:text|bytes)\(',
            only=r"^playbooks/host/",
            spare=r"^playbooks/host/files\.py",
        ),
        sample('path.with_suffix(".new").write_text(text)\n', "playbooks/host/stall.py"),
    ),
    Rule(
        "full-width",
        "Chinese text has full-width punctuation",
        pattern(r"[\u4e00-\u9fff](?:[,;:][\u4e00-\u9fff]|\()", only=r"\.(py|md)$"),
        sample('WORDS = "主库,副本"\n'),
    ),
    Rule(
        "test-names",
        "a failing test explains itself",
        short_test_name,
        sample("def test_load():\n    pass\n", "tests/test_a.py"),
    ),
)
