"""Parses and renders the address ledger, the YAML file that records a topology's address assignments."""

import re
from typing import Any

import yaml

from govcloud.errors import TopologyInvalid
from govcloud.text import NOTHING, Text
from topology.addressing import ledger_rules
from topology.addressing.slots import AddressLedger, find_conflicts
from topology.diagnostics.findings import Finding, Place
from topology.diagnostics.rules import ValidationRule
from topology.model.values import NAME_PATTERN

VERSION = 1
DEPTH_LIMIT = 4
_ROOT = ("ledger",)
RESTORE_HINT = Text("restore the file from version control", "请从版本库恢复该文件")
_MERGE_HINT = Text(
    "if a merge left <<<<<<< markers, keep the lines of both sides and delete the markers (docs/concepts/networks.md)",
    "若合并留下 <<<<<<< 标记，请保留双方的行并删除标记（docs/concepts/networks.md）",
)
_HEAD = (
    "# Address ledger (地址台账), kept by govcloud: commit it with its topology. Merging: docs/concepts/networks.md\n"
)
_NUMBER = re.compile(r"0|[1-9][0-9]{0,8}")
_SERVER = r"([a-z0-9-]+/){3}(application\.)?[a-z0-9-]+/[0-9]+"
_SECTIONS: dict[str, tuple[str, ...]] = {
    "ledger": ("version", "sites", "departments", "retired", "servers"),
    "ledger.retired": ("sites", "departments"),
}

LedgerPositions = dict[str, Place]


def render_ledger(ledger: AddressLedger) -> str:
    """Return the address ledger as YAML, sorted so that git branches adding different names merge without conflicts."""
    content = {
        "version": VERSION,
        "sites": dict(sorted(ledger.sites.items())),
        "departments": dict(sorted(ledger.departments.items())),
        "retired": {
            "sites": dict(sorted(ledger.retired_sites.items())),
            "departments": dict(sorted(ledger.retired_departments.items())),
        },
    }
    text = _HEAD + yaml.dump(content, Dumper=yaml.CSafeDumper, sort_keys=False, default_flow_style=False)
    # PyYAML would spread an entry with a key of more than 128 characters over two lines, which merge badly.
    servers = "".join(f"  {key}: {slot}\n" for key, slot in sorted(ledger.servers.items()))
    return f"{text}servers:\n{servers}" if servers else text


def parse_ledger(text: str, file: str) -> tuple[AddressLedger, LedgerPositions]:
    """Parse an address ledger file; return the address assignments and each entry's position in the file.

    Raises TopologyInvalid with all findings.
    """
    reader = _LedgerParser(file)
    ledger = reader.ledger(_compose(text, file))
    if not reader.findings:
        reader.findings += find_conflicts(ledger, reader.places, Place(file))
    if reader.findings:
        raise TopologyInvalid(reader.findings)
    return ledger, reader.places


def _compose(text: str, file: str) -> yaml.Node | None:
    """Return the YAML root node. Depth is checked first on the event stream, because PyYAML's composer recurses."""
    depth = 0
    try:
        for event in yaml.parse(text, Loader=yaml.CSafeLoader):
            depth += isinstance(event, yaml.CollectionStartEvent) - isinstance(event, yaml.CollectionEndEvent)
            if depth > DEPTH_LIMIT or isinstance(event, yaml.AliasEvent):
                what = Text(
                    "aliases and deep nesting are not allowed in the address ledger", "台账中不允许别名和过深嵌套"
                )
                raise TopologyInvalid(
                    [ledger_rules.SHAPE.make_finding(_to_place(file, event.start_mark), _ROOT, what, RESTORE_HINT)]
                )
        return yaml.compose(text, Loader=yaml.CSafeLoader)
    except yaml.MarkedYAMLError as error:
        what = Text(f"invalid YAML: {error.problem}", f"不是有效的 YAML：{error.problem}")
        raise TopologyInvalid(
            [ledger_rules.SYNTAX.make_finding(_to_place(file, error.problem_mark), _ROOT, what, _MERGE_HINT)]
        ) from error
    except yaml.YAMLError as error:
        why = str(error).partition("\n")[0]
        what = Text(f"invalid YAML: {why}", f"不是有效的 YAML：{why}")
        raise TopologyInvalid([ledger_rules.SYNTAX.make_finding(Place(file), _ROOT, what, RESTORE_HINT)]) from error


class _LedgerParser:
    """Converts the YAML nodes of an address ledger file to an AddressLedger, collecting all errors it finds."""

    def __init__(self, file: str) -> None:
        self.file = file
        self.findings: list[Finding] = []
        self.places: LedgerPositions = {}

    def ledger(self, root: yaml.Node | None) -> AddressLedger:
        top = self.mapping(root, "ledger")
        if root is None or isinstance(root, yaml.MappingNode):
            self.version(top.get("version"), root)
        retired = self.mapping(top.get("retired"), "ledger.retired")
        return AddressLedger(
            self.numbers(top.get("sites"), "ledger.sites"),
            self.numbers(top.get("departments"), "ledger.departments"),
            self.numbers(retired.get("sites"), "ledger.retired.sites"),
            self.numbers(retired.get("departments"), "ledger.retired.departments"),
            self.numbers(top.get("servers"), "ledger.servers", _SERVER),
        )

    def version(self, node: yaml.Node | None, root: yaml.Node | None) -> None:
        text = self.scalar(node)[:40]
        if text != str(VERSION):
            what = Text(
                f"unsupported ledger version {text!r}; expected {VERSION}", f"未知版本 {text!r}，仅支持 {VERSION}"
            )
            fix = Text(
                "use the govcloud version that wrote the file, or restore it",
                "请使用写入该文件的 govcloud 版本，或恢复该文件",
            )
            self.report(ledger_rules.VERSION, what, "ledger.version", node or root, fix)

    def numbers(self, node: yaml.Node | None, path: str, names: str = NAME_PATTERN) -> dict[str, int]:
        found: dict[str, int] = {}
        for name, value in self.mapping(node, path).items():
            number = self.scalar(value) if value.tag.endswith(":int") else ""
            if not re.fullmatch(names, name):
                what = Text(f"{name[:40]!r} is not a valid name", f"{name[:40]!r} 不是有效名称")
                self.report(ledger_rules.NAME, what, path, value, RESTORE_HINT)
            elif not _NUMBER.fullmatch(number) or (number == "0" and path.endswith("departments")):
                text = self.scalar(value)[:40]
                what = Text(f"{text!r} is not a valid number in the address ledger", f"{text!r} 不是可用的编号")
                self.report(ledger_rules.NUMBER, what, f"{path}.{name}", value, RESTORE_HINT)
            else:
                found[name] = int(number)
        return found

    def mapping(self, node: yaml.Node | None, path: str) -> dict[str, yaml.Node]:
        """Return a YAML mapping as a dict, recording findings for a wrong type and for duplicate or unknown keys."""
        if node is None or (isinstance(node, yaml.ScalarNode) and node.tag.endswith(":null")):
            return {}
        if not isinstance(node, yaml.MappingNode):
            self.report(
                ledger_rules.SHAPE,
                Text("this section of the address ledger must be a YAML mapping", "地址台账的此节应为 YAML 映射"),
                path,
                node,
                RESTORE_HINT,
            )
            return {}
        found: dict[str, yaml.Node] = {}
        for key, value in node.value:
            name = self.scalar(key)
            if name in found or (path in _SECTIONS and name not in _SECTIONS[path]):
                what = Text(f"unknown or duplicate key {name[:40]!r}", f"{name[:40]!r} 未知或重复")
                self.report(ledger_rules.KEY, what, path, key, _MERGE_HINT)
            found[name] = value
            self.places[f"{path}.{name}"] = _to_place(self.file, key.start_mark)
        return found

    def scalar(self, node: yaml.Node | None) -> str:
        return str(node.value) if isinstance(node, yaml.ScalarNode) else ""

    def report(self, rule: ValidationRule, what: Text, path: str, node: yaml.Node | None, fix: Text = NOTHING) -> None:
        place = _to_place(self.file, node.start_mark if node else None)
        self.findings.append(rule.make_finding(place, tuple(path.split(".")), what, fix))


def _to_place(file: str, mark: Any) -> Place:
    return Place(file, mark.line + 1, mark.column + 1) if mark else Place(file)
