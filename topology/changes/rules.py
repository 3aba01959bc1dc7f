"""The review rules for a topology change, which run only with `--base`."""

from govcloud.text import Text
from topology.diagnostics.findings import Severity
from topology.diagnostics.rules import ValidationRule


def _define_rule(number: str, en: str, zh: str) -> ValidationRule:
    # Warnings, because every one of these changes can be intended.
    return ValidationRule(number, Text(f"With `--base`: {en}", f"使用 `--base` 时：{zh}"), Severity.WARNING)


OTHER_CLOUD = _define_rule(
    "T701",
    "a site keeps its OpenStack cloud and Keystone domain, which its state refers to.",
    "中心不得更换其状态所指向的 OpenStack 云或 Keystone 域。",
)
ORPHANED_STACKS = _define_rule(
    "T702",
    "the cloud and its sites keep their names, because stack names are derived from them.",
    "云与中心不得改名或移除，因为堆栈以其命名。",
)
DELETED_DATA = _define_rule(
    "T703",
    "no department, server, volume, database or bucket is deleted. Removing what holds no data is a note.",
    "不得删除部门、服务器、数据卷、数据库或存储桶。删除不含数据的对象只给出提示。",
)
REPLACED_DATA = _define_rule(
    "T704",
    "no server is re-created, and nothing is switched to empty storage.",
    "不得重新创建服务器，也不得改用空的存储。",
)
REFUSED_CHANGE = _define_rule("T705", "the change can be applied to a deployed cloud.", "变更须能应用于已部署的云。")
MOVED_ADDRESSES = _define_rule(
    "T706",
    "the subnets, addresses, DNS names and ports that clients use do not change.",
    "客户端已知的子网、地址、域名与端口不得改变。",
)
LOST_ACCESS = _define_rule(
    "T707", "operators and users can still reach the servers.", "运维人员与用户仍须能访问服务器。"
)
NO_COMPARISON = _define_rule(
    "T711",
    "the repository has the same cloud at the base revision, or the cloud is new.",
    "仓库须含有基准版本中的同一个云，或者该云是新建的。",
)
INVALID_BASE = _define_rule(
    "T712", "both revisions load, and the address ledger is kept.", "两个版本均须能加载，且地址台账须保留。"
)
WEAKER_OBJECTIVE = _define_rule(
    "T721", "no RTO, RPO, GB/T 20988 level or tier is weakened.", "不得放宽 RTO、RPO、GB/T 20988 等级或服务等级。"
)
WEAKER_REPLICATION = _define_rule("T722", "replication and failover are not weakened.", "不得削弱复制与故障切换。")
WEAKER_BACKUPS = _define_rule("T723", "backups are not weakened.", "不得削弱备份。")
WORSE_FAILURE = _define_rule(
    "T724",
    "no single failure violates an objective that it did not violate before.",
    "任何单一故障都不得违反此前未违反的目标。",
)
WEAKER_INFRASTRUCTURE = _define_rule(
    "T725", "sites and links are no less independent or reliable.", "不得降低中心与线路的独立性或可靠性。"
)
WIDER_EXPOSURE = _define_rule(
    "T726",
    "existing servers are not exposed more widely or with less encryption.",
    "不得扩大现有服务器的暴露范围或减少加密。",
)
WEAKER_OVERSIGHT = _define_rule(
    "T727", "supervision, safety rules and preflight checks are not weakened.", "不得削弱监督、安全规则与部署前检查。"
)
WEAKER_MONITORING = _define_rule("T728", "alerts and audit logs are kept.", "告警与审计日志须保留。")
FEWER_DRILLS = _define_rule(
    "T729", "drills are not removed, less frequent or less thorough.", "不得取消演练，也不得降低其频率或级别。"
)
SHARP_CUT = _define_rule(
    "T730", "no size, quota or capacity is cut by half or more.", "规格、配额与容量不得减少一半或更多。"
)
UNKNOWN_OUTCOME = _define_rule(
    "T731",
    "a workload known to meet its RTO and RPO does not become unknown or unverified.",
    "已知能达到 RTO 和 RPO 的服务或应用不得变为未知或未验证。",
)
MISMATCHED_ARTIFACT = _define_rule(
    "T732",
    "an artifact's URL and checksum change together, and a new artifact's file exists.",
    "制品的 URL 与校验和须同时修改，新制品的文件须存在。",
)
DISCONNECTED_NEED = _define_rule(
    "T733",
    "a program keeps using the addresses, secrets, folders and port that the cloud supplies.",
    "程序须继续使用云提供的地址、密钥、文件夹与端口。",
)
UNLIMITED_STORAGE = _define_rule(
    "T734",
    "no `size_gb` is removed. New storage without one on a shared service is a note.",
    "不得删除已有的 `size_gb`。共用服务上未设置该项的新存储只给出提示。",
)
WEAKER_GUARD_RAILS = _define_rule(
    "T735",
    "the time windows, fault types and outage limits of drills on production are not widened.",
    "不得放宽生产环境演练的时间、故障类型与中断时长。",
)
CHANGED_BILLS = _define_rule(
    "T736", "the prices, payers and baselines of past bills do not change.", "以往账单的价格、付费单位与基线不得改变。"
)
LOOSER_BUDGET = _define_rule("T737", "no budget is raised or removed.", "不得提高或取消预算。")
CHANGED_REQUEST = _define_rule(
    "T738", "an approved demand request does not grow, start earlier or move.", "已批准的资源申请不得扩大、提前或转移。"
)
CHANGED_POWER_CONTROL = _define_rule(
    "T739",
    "a new or changed `power_off` command is acknowledged, because a wrong one allows two writable primaries.",
    "新增或修改 `power_off` 命令须经确认：命令有误会导致两个可写主库。",
)
CHANGED_COMMAND = _define_rule(
    "T740",
    "a new or changed hook, job or probe command of an existing application is pointed out for review.",
    "现有应用的钩子、定时任务或探针命令有新增或修改时，提示评审。",
).as_note()
GRANTED_PAUSE = _define_rule(
    "T741",
    "a new or longer pause of running servers is acknowledged, because their users notice it at each recovery point.",
    "新增或延长对运行中服务器的暂停须经确认：每个恢复点都会影响其用户。",
)

CHANGE_RULES = (
    OTHER_CLOUD, ORPHANED_STACKS, DELETED_DATA, REPLACED_DATA, REFUSED_CHANGE, MOVED_ADDRESSES, LOST_ACCESS,
    NO_COMPARISON, INVALID_BASE, WEAKER_OBJECTIVE, WEAKER_REPLICATION, WEAKER_BACKUPS, WORSE_FAILURE,
    WEAKER_INFRASTRUCTURE, WIDER_EXPOSURE, WEAKER_OVERSIGHT, WEAKER_MONITORING, FEWER_DRILLS, SHARP_CUT,
    UNKNOWN_OUTCOME, MISMATCHED_ARTIFACT, DISCONNECTED_NEED, UNLIMITED_STORAGE, WEAKER_GUARD_RAILS,
    CHANGED_BILLS, LOOSER_BUDGET, CHANGED_REQUEST, CHANGED_POWER_CONTROL, CHANGED_COMMAND, GRANTED_PAUSE,
)  # fmt: skip
"""All rules. Of several findings, the one with the lowest number counts as the worst."""
CHANGE_RULE_IDS = frozenset(rule.id for rule in CHANGE_RULES)
NOT_COMPARED_IDS = frozenset({NO_COMPARISON.id, INVALID_BASE.id})
"""The rules whose findings mean that the change could not be judged."""
