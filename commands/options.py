"""The arguments and options that several commands share."""

from enum import StrEnum
from pathlib import Path
from typing import Annotated, Literal

import typer

from commands.default_topology import DefaultTopology
from commands.parameters import build_argument, build_option, choose_help
from govcloud.text import Text


class Engine(StrEnum):
    """The values of `--engine` for a deployment. `auto` keeps the engine with which each stack was created."""

    AUTO = "auto"
    EMBEDDED = "embedded"
    PULUMI = "pulumi"


class StateEngine(StrEnum):
    """The values of `--engine` for a state import: the deployment engine that will manage the imported stack."""

    EMBEDDED = "embedded"
    PULUMI = "pulumi"


class Format(StrEnum):
    TEXT = "text"
    JSON = "json"
    SARIF = "sarif"
    JUNIT = "junit"
    MARKDOWN = "markdown"


class Until(StrEnum):
    """The values of `--until`: the last phase that a deployment runs."""

    BUILD = "build"
    CONFIGURE = "configure"
    VERIFY = "verify"


_PATH_HELP = Text(
    "a topology file or folder (default: GOVCLOUD_TOPOLOGY, else the one in the current folder)",
    "拓扑文件或目录（默认取 GOVCLOUD_TOPOLOGY，其次取当前目录中的拓扑）",
)
Topology = Annotated[Path, build_argument("PATH", *_PATH_HELP), DefaultTopology.REQUIRED]
Topologies = Annotated[list[Path], build_argument("PATH...", *_PATH_HELP), DefaultTopology.AS_LIST]
MaybeTopology = Annotated[Path | None, build_argument("PATH", *_PATH_HELP), DefaultTopology.IF_FOUND]
TopologyOrAll = Annotated[Path | None, build_argument("PATH", "a topology (default: all clouds)", "拓扑（默认所有云）")]
NamedTopology = Annotated[Path, build_argument("PATH", "a topology file or folder", "拓扑文件或目录")]
"""It has no default, so that `destroy $UNSET --yes` cannot delete the cloud of the current folder."""
Folder = Annotated[Path, build_argument("DIR", "output directory", "写入的目录")]
BackendUrl = Annotated[
    str,
    build_argument(
        "STORE",
        "URL of the shared state backend (default: GOVCLOUD_STORE)",
        "共享状态后端的地址（默认取 GOVCLOUD_STORE）",
    ),
]
TopologyFolder = Annotated[
    Path, build_option("--output", "directory to write the topologies to", "拓扑文件写入的目录", "DIR")
]
StackName = Annotated[
    str,
    build_argument(
        "STACK",
        "a stack name as shown by `state list`: <cloud>.<site>.<shard>",
        "<云>.<数据中心>.<分片>，见 `state list`",
    ),
]
StateFile = Annotated[
    Path, build_argument("FILE", "a Pulumi deployment file, or - for stdin", "部署文件，- 表示标准输入")
]
Sites = Annotated[list[str], build_option("--site", "only this site (repeatable)", "仅此数据中心（可重复）", "S")]
Departments = Annotated[
    list[str], build_option("--department", "only this department (repeatable)", "仅此部门（可重复）", "D")
]
TryServer = Annotated[
    bool,
    build_option(
        "--try",
        "also create a small test server at each site, log in to it and delete it",
        "另在每个数据中心新建一台小型服务器，登录后清除",
    ),
]
Yes = Annotated[bool, typer.Option("--yes", "-y", help=choose_help("do not ask for confirmation", "不再询问确认"))]
OutputFormat = Annotated[Format, build_option("--format", "output format", "结果的输出格式")]
OutputFiles = Annotated[
    list[Path],
    build_option(
        "--output",
        "also write to this file: .json, .sarif, .xml (JUnit), .md or, for assess, .html (repeatable)",
        "同时写入此文件，格式由后缀决定：.json、.sarif、.xml（JUnit）、.md，assess 另有 .html（可重复）",
        "FILE",
    ),
]
Strict = Annotated[bool, build_option("--strict", "treat warnings as errors", "警告也视为不通过")]
BaseRevision = Annotated[
    str | None,
    build_option("--base", "report only what changed since this git revision", "仅显示自该 git 版本以来的变化", "REV"),
]
OpenInBrowser = Annotated[bool, build_option("--open", "open the HTML report in a browser", "在浏览器中打开 HTML 报告")]
LastPhase = Annotated[Until, build_option("--until", "stop the deployment after this phase", "执行到哪个阶段")]
Limit = Annotated[
    list[str],
    build_option(
        "--limit", "configure only this host or group (repeatable)", "只配置此主机或主机组（可重复）", "HOST|GROUP"
    ),
]
EngineChoice = Annotated[
    Engine,
    build_option(
        "--engine",
        "deployment engine; auto keeps the one each stack was created with",
        "部署引擎；auto 沿用各堆栈首次使用的引擎",
    ),
]
Refresh = Annotated[
    bool,
    build_option(
        "--refresh", "also compare unchanged stacks with the actual OpenStack resources", "未变更的堆栈也到现网核对"
    ),
]
RefreshAll = Annotated[
    bool,
    build_option(
        "--refresh",
        "also check unchanged stacks and hosts, and remove what the topology does not declare",
        "未变更的部分也到现网和主机核对，并删除未声明的内容",
    ),
]
MoveData = Annotated[
    bool,
    build_option(
        "--move-data",
        "move databases and backups from root disks to their data volumes, one server at a time",
        "将仍在系统盘上的数据库与备份逐台迁移到数据卷",
    ),
]
Replace = Annotated[list[str], build_option("--replace", "allow replacing this resource", "允许替换此资源", "URN")]
Delete = Annotated[
    list[str],
    build_option("--delete", "allow deleting this resource or stack", "允许删除此资源或整个堆栈", "URN|STACK"),
]
Parallel = Annotated[
    int,
    typer.Option(
        "--parallel",
        metavar="N",
        min=1,
        max=64,
        help=choose_help("concurrent API calls per site", "每个数据中心的并发调用数"),
    ),
]
FallbackKeys = Annotated[
    list[Path],
    build_option(
        "--key",
        "an SSH private key that the servers accept, to use instead of lost keys (repeatable)",
        "服务器接受的私钥，用于代替丢失的私钥（可重复）",
        "FILE",
    ),
]
ScenarioName = Annotated[
    str, build_argument("SCENARIO", "a scenario name or a *.yaml file", "场景名称，或 *.yaml 文件")
]
ScenarioOrDrill = Annotated[
    str,
    build_argument(
        "SCENARIO", "a scenario name or file, or a drill declared in the topology", "场景名、场景文件或拓扑中声明的演练"
    ),
]
DrillLevel = Annotated[
    Literal["tabletop", "functional", "full"] | None,
    build_option(
        "--level",
        "tabletop: only show the plan; functional: drill one service; full: drill all services (default)",
        "tabletop：仅推演；functional：单个服务；full：全部服务（默认）",
    ),
]
OneSite = Annotated[
    str,
    build_option(
        "--site", "the affected site; by default, the primary's", "受影响的数据中心；默认为主库所在的中心", "S"
    ),
]
OneLink = Annotated[str, build_option("--link", "the affected link", "受影响的线路", "L")]
OneCarrier = Annotated[str, build_option("--carrier", "the affected carrier", "受影响的运营商", "C")]
OneFeed = Annotated[str, build_option("--feed", "the power feed that fails", "失效的供电", "F")]
OneServer = Annotated[str, build_option("--host", "the affected host", "受影响的主机", "H")]
OneService = Annotated[str, build_option("--service", "the database service", "数据库服务", "N")]
ApprovalFile = Annotated[
    Path | None,
    build_option(
        "--approval",
        "approval file from `approve`, or a directory that contains the approval of this plan",
        "`approve` 生成的批准文件；若为目录，取其中针对本计划的一份",
        "PATH",
    ),
]
ApprovedPlan = Annotated[
    str,
    build_option(
        "--plan",
        "the plan file that the operator's command names, or its digest",
        "操作员的命令给出的方案文件，或其摘要",
        "FILE|SHA256",
    ),
]
ApproverName = Annotated[str, build_option("--as", "your name in the approvers file", "您在批准人文件中的名称", "NAME")]
ApproverKey = Annotated[Path, build_option("--key", "your OpenSSH private key", "您的 OpenSSH 私钥", "FILE")]
ApprovalTo = Annotated[Path | None, build_option("--output", "output file or directory", "写入的文件或目录", "PATH")]
AttestationFiles = Annotated[
    list[Path],
    build_option(
        "--vouched",
        "power-off attestation for a lost site, from `vouch` (repeatable)",
        "失效中心的断电确认，见 `vouch`（可重复）",
        "PATH",
    ),
]
AttestedSite = Annotated[
    str, build_option("--site", "the site you confirm is powered off", "您确认已断电的中心", "NAME")
]
AllowDataLoss = Annotated[
    bool, build_option("--allow-data-loss", "accept that committed writes may be lost", "允许丢失已提交的数据")
]
PlanDigest = Annotated[
    str,
    build_option(
        "--plan",
        "run only if the plan has this digest",
        "仅当计划摘要与此相同时执行",
        "SHA256",
    ),
]
TargetSite = Annotated[str, build_option("--to", "the site to move to", "要迁往的数据中心", "S")]
PlanOnly = Annotated[
    bool, build_option("--plan-only", "show the plan without changing anything", "仅显示方案，不做任何操作")
]
ServeAlone = Annotated[
    bool,
    build_option(
        "--alone",
        "let a primary commit without a second site; needs approval",
        "允许主库不等待第二个中心即提交；须经批准",
    ),
]
ProtectedApplications = Annotated[
    list[str],
    build_option(
        "--application",
        "fail over this application's protected servers (repeatable)",
        "切换该应用受保护的服务器（可重复）",
        "APP",
    ),
]
ProtectedSites = Annotated[
    list[str],
    build_option(
        "--site",
        "fail over all protected servers of this site (repeatable)",
        "切换该中心所有受保护的服务器（可重复）",
        "S",
    ),
]
RecoveryPointAt = Annotated[
    str | None,
    build_option(
        "--at",
        "start those servers from their last point until this time, such as '2h ago'",
        "从不晚于该时刻的最后一个恢复点启动这些服务器，如 '2h ago'",
        "TIME",
    ),
]
WatchForFailure = Annotated[
    bool, build_option("--watch", "keep polling until a repair or recovery is needed", "持续观察，直至需要恢复")
]
Window = Annotated[
    str,
    build_option(
        "--window", "refuse to start the drill outside this time window", "在此时间窗口之外拒绝开始", "SECONDS/CALENDAR"
    ),
]
DrillRun = Annotated[str, build_argument("RUN", "run ID, see `drill history`", "演练编号，见 `drill history`")]
TimerFolder = Annotated[Path, build_option("--output", "output directory", "写入的目录", "DIR")]
RefreshBundle = Annotated[
    bool,
    build_option(
        "--refresh",
        "rebuild the offline package bundle, to update its packages or repair it",
        "重新收集，用于更新软件包或修复损坏的目录",
    ),
]
ImportEngine = Annotated[
    StateEngine,
    build_option("--engine", "the deployment engine that will manage the imported state", "管理所导入状态的部署引擎"),
]
Listing = Annotated[bool, build_option("--list", "print all groups and hosts", "输出所有主机组与主机")]
MaybeHost = Annotated[
    str | None, build_option("--host", "print the variables of one host", "输出一台主机的变量", "NAME")
]
SshExportFolder = Annotated[
    Path | None,
    build_option(
        "--output",
        "write addresses, private keys and SSH config to a new directory, to log in without govcloud",
        "写入新目录：地址、私钥与 ssh 配置，用于在没有本工具时登录主机",
        "DIR",
    ),
]
RunName = Annotated[str, build_argument("RUN", "run ID or run directory", "演练编号或其目录")]
HtmlFile = Annotated[
    Path | None,
    build_option("--output", "also write the HTML report to this file", "同时把 HTML 报告写入此文件", "FILE"),
]
Evidence = Annotated[Path, build_argument("PATH", "run directory or journal file", "演练目录或日志文件")]
BreakGlass = Annotated[
    bool,
    build_option(
        "--break-glass",
        "proceed although etcd has lost quorum; needs two signatures",
        "etcd 失去多数时强制接管；需两人签名",
    ),
]
SignatureFiles = Annotated[
    list[Path],
    build_option(
        "--signed",
        "signature file from `approve` (repeatable)",
        "`approve` 生成的签名文件（可重复）",
        "FILE",
    ),
]
HeadFrom = Annotated[
    str | None,
    build_option(
        "--head-from",
        "where to fetch off-site copies of the journal's last hash, to detect tampering: etcd or a URL",
        "从何处获取日志哈希链的链头：etcd 或地址",
        "PLACE",
    ),
]
SupervisorKey = Annotated[
    Path | None,
    build_option(
        "--supervisor",
        "public key of the supervisor who must have signed the approvers list",
        "应签署批准人名单的监督人的公钥",
        "FILE",
    ),
]
HeadFile = Annotated[
    Path | None,
    build_option(
        "--head",
        "a file with the journal's last hash, saved at another site, to detect tampering",
        "异地保存的日志哈希链链头",
        "FILE",
    ),
]
Watch = Annotated[bool, build_option("--watch", "refresh every 5 s until Ctrl-C", "每 5 秒刷新，直至 Ctrl-C")]
RestoreAt = Annotated[
    str | None,
    build_option(
        "--at",
        "restore point: a timestamp with time zone, or '10m ago'",
        "恢复时间点：带时区的时刻，或 '10m ago'",
        "TIME",
    ),
]
OneApplication = Annotated[
    str | None,
    build_option("--application", "restore this application's databases and files", "恢复此应用的数据库与文件", "APP"),
]
OnePath = Annotated[
    str | None,
    build_option(
        "--path",
        "restore only this file or directory: NEED/PATH, or its path on the application's hosts",
        "仅恢复此文件或目录：需求名/路径，或其在应用主机上的路径",
        "PATH",
    ),
]
OneDatabase = Annotated[
    str | None,
    build_option(
        "--database",
        "restore only this database, such as an application's db.name",
        "仅恢复此数据库，如应用的 db.name",
        "NAME",
    ),
]
OneTable = Annotated[str | None, build_option("--table", "restore only this table", "仅恢复此表", "[SCHEMA.]NAME")]
Repository = Annotated[str, build_option("--from", "use only this backup repository", "仅使用此备份库", "HOST|SITE")]
PutBack = Annotated[
    bool,
    build_option(
        "--put-back",
        "replace the live data with the restored data; the old data is kept",
        "用恢复的数据替换现网数据；保留被替换的数据",
    ),
]
KeepInstance = Annotated[bool, build_option("--keep", "keep the temporary instance for 4 hours", "临时实例保留 4 小时")]
Beside = Annotated[
    bool,
    build_option(
        "--beside",
        "copy the application's earlier files to a new directory beside the live ones; implies --keep",
        "将应用较早的文件复制到现网文件旁的新目录；同时启用 --keep",
    ),
]
Rebuild = Annotated[
    bool,
    build_option(
        "--rebuild", "rebuild the cluster from backups when all replicas are lost", "副本全部丢失时从备份重建集群"
    ),
]
Rehearse = Annotated[
    bool, build_option("--rehearse", "test a restore from every backup repository", "演练从每个备份库恢复")
]
Calendar = Annotated[
    str | None,
    build_option("--schedule", "when to test restores (default: weekly)", "恢复测试的时间（默认每周）", "CALENDAR"),
]
