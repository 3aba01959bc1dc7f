"""The validation rules for the address ledger, the file that records a topology's address assignments."""

from __future__ import annotations

from govcloud.text import Text
from topology.diagnostics.rules import ValidationRule

SYNTAX = ValidationRule("T401", Text("The address ledger must be valid YAML.", "地址台账须为合法的 YAML。"))
SHAPE = ValidationRule(
    "T402", Text("The ledger must contain only mappings of names to numbers.", "地址台账只含名称到编号的映射。")
)
VERSION = ValidationRule("T403", Text("The ledger's format version must be supported.", "台账的格式版本须受支持。"))
KEY = ValidationRule("T404", Text("The ledger's keys must be known and unique.", "台账的键须已知且不重复。"))
NAME = ValidationRule(
    "T405",
    Text(
        "A ledger entry must have a valid site, department or server name.",
        "台账条目须为合法的中心、部门或服务器名称。",
    ),
)
NUMBER = ValidationRule(
    "T406",
    Text(
        "A ledger number must be a non-negative integer, at least 1 for a department.",
        "编号为非负整数，部门的编号从 1 起。",
    ),
)
RANGE = ValidationRule(
    "T407", Text("A ledger number in use must fit into every zone.", "在用编号须落在每个网络区之内。")
)
DUPLICATE_NUMBER = ValidationRule(
    "T408", Text("A ledger number must be assigned to only one name.", "一个编号只能分配给一个名称。")
)
ACTIVE_AND_RETIRED = ValidationRule(
    "T409", Text("A name must not be both in use and retired.", "名称不能同时处于在用和停用状态。")
)

LEDGER_RULES = (SYNTAX, SHAPE, VERSION, KEY, NAME, NUMBER, RANGE, DUPLICATE_NUMBER, ACTIVE_AND_RETIRED)
