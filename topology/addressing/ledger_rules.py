"""The validation rules for the address ledger, the file that records a topology's address assignments."""

from govcloud.text import Text
from topology.diagnostics.rules import ValidationRule

SYNTAX = ValidationRule("T401", Text("The address ledger must be valid YAML.", "地址台账须为合法的 YAML。"))
SHAPE = ValidationRule(
    "T402", Text("The address ledger must contain only mappings of names to numbers.", "地址台账只含名称到编号的映射。")
)
VERSION = ValidationRule("T403", Text("The ledger's format version must be supported.", "台账的格式版本须受支持。"))
KEY = ValidationRule(
    "T404", Text("The address ledger must have no unknown or duplicate keys.", "台账的键须已知且不重复。")
)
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
        "A number in the address ledger must be a non-negative integer, and at least 1 for a department.",
        "编号为非负整数，部门的编号从 1 起。",
    ),
)
RANGE = ValidationRule(
    "T407",
    Text(
        "A site or department number in the address ledger must select a subnet that exists in every zone.",
        "地址台账中的中心或部门编号所对应的子网须在每个网络区中都存在。",
    ),
)
DUPLICATE_NUMBER = ValidationRule(
    "T408",
    Text(
        "A number in the address ledger must be assigned to only one site, department or server.",
        "地址台账中的一个编号只能分配给一个中心、部门或服务器。",
    ),
)
ACTIVE_AND_RETIRED = ValidationRule(
    "T409",
    Text(
        "The address ledger must not list a site or department both as in use and as retired.",
        "地址台账中的中心或部门不能同时处于在用和停用状态。",
    ),
)

LEDGER_RULES = (SYNTAX, SHAPE, VERSION, KEY, NAME, NUMBER, RANGE, DUPLICATE_NUMBER, ACTIVE_AND_RETIRED)
