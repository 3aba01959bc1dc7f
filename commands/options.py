"""The arguments and options that several commands share."""

from __future__ import annotations

from enum import StrEnum
from pathlib import Path
from typing import Annotated, Literal

import typer

from commands.frame import LANG
from govcloud.text import Text


class Engine(StrEnum):
    AUTO = "auto"
    EMBEDDED = "embedded"
    PULUMI = "pulumi"


class ImportedBy(StrEnum):
    EMBEDDED = "embedded"
    PULUMI = "pulumi"


class Format(StrEnum):
    TEXT = "text"
    JSON = "json"
    SARIF = "sarif"
    JUNIT = "junit"
    MARKDOWN = "markdown"


class Until(StrEnum):
    BUILD = "build"
    CONFIGURE = "configure"
    VERIFY = "verify"


def _help(en: str, zh: str) -> str:
    return Text(en, zh).say(LANG)


Topology = Annotated[Path, typer.Argument(metavar="PATH", help=_help("a topology file or folder", "拓扑文件或目录"))]
Topologies = Annotated[
    list[Path], typer.Argument(metavar="PATH...", help=_help("topology files or folders", "拓扑文件或目录"))
]
MaybeTopology = Annotated[
    Path | None, typer.Argument(metavar="PATH", help=_help("a topology file or folder", "拓扑文件或目录"))
]
Folder = Annotated[Path, typer.Argument(metavar="DIR", help=_help("output directory", "写入的目录"))]
StoreAddress = Annotated[
    str,
    typer.Argument(
        metavar="STORE",
        help=_help(
            "URL of the shared state backend (default: GOVCLOUD_STORE)", "共享状态后端的地址（默认取 GOVCLOUD_STORE）"
        ),
    ),
]
TopologyFolder = Annotated[
    Path, typer.Option("--to", metavar="DIR", help=_help("directory to write the topologies to", "拓扑文件写入的目录"))
]
StackName = Annotated[
    str,
    typer.Argument(
        metavar="STACK",
        help=_help("<cloud>.<site>.<shard>, see `state list`", "<云>.<数据中心>.<分片>，见 `state list`"),
    ),
]
StateFile = Annotated[
    Path,
    typer.Argument(metavar="FILE", help=_help("a Pulumi deployment file, or - for stdin", "部署文件，- 表示标准输入")),
]
Sites = Annotated[
    list[str], typer.Option("--site", metavar="S", help=_help("only this site (repeatable)", "仅此数据中心（可重复）"))
]
TryOut = Annotated[
    bool,
    typer.Option(
        "--try",
        help=_help(
            "also create a small test server at each site, log in to it and delete it",
            "另在每个数据中心新建一台小型服务器，登录后清除",
        ),
    ),
]
HitSites = Annotated[
    list[str], typer.Option("--site", metavar="S", help=_help("this site (repeatable)", "此数据中心（可重复）"))
]
HitLinks = Annotated[
    list[str],
    typer.Option(
        "--link",
        metavar="L",
        help=_help("this link, as named by `lab status` (repeatable)", "此线路，名称见 `lab status`（可重复）"),
    ),
]
HitCarriers = Annotated[
    list[str],
    typer.Option(
        "--carrier", metavar="C", help=_help("all links of this carrier (repeatable)", "该运营商的所有线路（可重复）")
    ),
]
HitHosts = Annotated[
    list[str],
    typer.Option("--host", metavar="H", help=_help("this booted server (repeatable)", "此已启动的服务器（可重复）")),
]
OffOrOn = Annotated[
    Literal["off", "on"], typer.Argument(metavar="off|on", help=_help("cut or restore the power", "断电或恢复供电"))
]
HitFeeds = Annotated[
    list[str],
    typer.Option("--feed", metavar="F", help=_help("all sites on this power feed", "使用此供电线路的所有数据中心")),
]
Somewhere = Annotated[str, typer.Argument(metavar="NAME", help=_help("a host or a site", "主机或数据中心"))]
Words = Annotated[
    list[str],
    typer.Argument(
        metavar="[-- COMMAND...]", help=_help("command to run instead of a shell", "要执行的命令，代替交互式命令行")
    ),
]
AddedLatency = Annotated[
    float,
    typer.Option(
        "--latency", metavar="MS", min=0, max=10000, help=_help("added one-way latency in ms", "单程增加的毫秒数")
    ),
]
Loss = Annotated[
    float, typer.Option("--loss", metavar="PERCENT", min=0, max=100, help=_help("packet loss", "丢包率（百分比）"))
]
Ceiling = Annotated[
    float | None,
    typer.Option("--bandwidth", metavar="MBPS", min=0.1, help=_help("bandwidth limit in Mbit/s", "带宽上限（Mbit/s）")),
]
Yes = Annotated[bool, typer.Option("--yes", "-y", help=_help("do not ask for confirmation", "不再询问确认"))]
Shape = Annotated[Format, typer.Option("--format", help=_help("output format", "结果的输出格式"))]
AnswerFiles = Annotated[
    list[Path],
    typer.Option(
        "--to",
        metavar="FILE",
        help=_help(
            "also write to this file; its extension sets the format: .json, .sarif, .xml (JUnit), .md (repeatable)",
            "同时写入此文件，格式由后缀决定：.json、.sarif、.xml（JUnit）、.md（可重复）",
        ),
    ),
]
Strict = Annotated[bool, typer.Option("--strict", help=_help("treat warnings as errors", "警告也视为不通过"))]
Base = Annotated[
    str | None,
    typer.Option(
        "--base",
        metavar="REV",
        help=_help("report only what changed since this git revision", "仅显示自该 git 版本以来的变化"),
    ),
]
Open = Annotated[
    bool, typer.Option("--open", help=_help("open the HTML report in a browser", "在浏览器中打开 HTML 报告"))
]
UpTo = Annotated[Until, typer.Option("--until", help=_help("the last phase to run", "执行到哪个阶段"))]
Limit = Annotated[
    list[str],
    typer.Option(
        "--limit",
        metavar="HOST|GROUP",
        help=_help("configure only this host or group (repeatable)", "只配置此主机或主机组（可重复）"),
    ),
]
EngineChoice = Annotated[
    Engine,
    typer.Option(
        "--engine",
        help=_help(
            "deployment engine; auto keeps the one each stack was created with",
            "部署引擎；auto 沿用各堆栈首次使用的引擎",
        ),
    ),
]
Refresh = Annotated[
    bool,
    typer.Option("--refresh", help=_help("also check unchanged stacks against the sites", "未变更的堆栈也到现网核对")),
]
RefreshAll = Annotated[
    bool,
    typer.Option(
        "--refresh",
        help=_help(
            "also check unchanged stacks and hosts, and remove undeclared additions",
            "未变更的部分也到现网和主机核对，并删除未声明的内容",
        ),
    ),
]
MoveData = Annotated[
    bool,
    typer.Option(
        "--move-data",
        help=_help(
            "move databases and backups from root disks to their data volumes, one server at a time",
            "将仍在系统盘上的数据库与备份逐台迁移到数据卷",
        ),
    ),
]
Replace = Annotated[
    list[str], typer.Option("--replace", metavar="URN", help=_help("allow replacing this resource", "允许替换此资源"))
]
Delete = Annotated[
    list[str],
    typer.Option(
        "--delete", metavar="URN|STACK", help=_help("allow deleting this resource or stack", "允许删除此资源或整个堆栈")
    ),
]
Parallel = Annotated[
    int,
    typer.Option(
        "--parallel",
        metavar="N",
        min=1,
        max=64,
        help=_help("concurrent API calls per site", "每个数据中心的并发调用数"),
    ),
]
OwnKeys = Annotated[
    list[Path],
    typer.Option(
        "--key",
        metavar="FILE",
        help=_help(
            "an SSH private key that the servers accept, to use instead of lost keys (repeatable)",
            "服务器接受的私钥，用于代替丢失的私钥（可重复）",
        ),
    ),
]
ScenarioName = Annotated[
    str, typer.Argument(metavar="SCENARIO", help=_help("a scenario name or a *.yaml file", "场景名称，或 *.yaml 文件"))
]
ScenarioOrDrill = Annotated[
    str,
    typer.Argument(
        metavar="SCENARIO",
        help=_help(
            "a scenario name or file, or a drill declared in the topology", "场景名、场景文件或拓扑中声明的演练"
        ),
    ),
]
DrillLevel = Annotated[
    Literal["tabletop", "functional", "full"] | None,
    typer.Option(
        "--level",
        help=_help(
            "tabletop: plan only; functional: one service; full: all (default)",
            "tabletop：仅推演；functional：单个服务；full：全部（默认）",
        ),
    ),
]
OneSite = Annotated[str, typer.Option("--site", metavar="S", help=_help("the affected site", "受影响的数据中心"))]
OneLink = Annotated[str, typer.Option("--link", metavar="L", help=_help("the affected link", "受影响的线路"))]
OneCarrier = Annotated[
    str, typer.Option("--carrier", metavar="C", help=_help("the affected carrier", "受影响的运营商"))
]
OneFeed = Annotated[str, typer.Option("--feed", metavar="F", help=_help("the power feed that fails", "失效的供电"))]
OneServer = Annotated[str, typer.Option("--host", metavar="H", help=_help("the affected host", "受影响的主机"))]
OneService = Annotated[str, typer.Option("--service", metavar="N", help=_help("the database service", "数据库服务"))]
ApprovalFile = Annotated[
    Path | None,
    typer.Option(
        "--approval",
        metavar="PATH",
        help=_help(
            "approval file from `drill approve`, or a directory that contains the approval of this plan",
            "`drill approve` 生成的批准文件；若为目录，取其中针对本计划的一份",
        ),
    ),
]
ApprovedPlan = Annotated[
    str,
    typer.Option(
        "--plan",
        metavar="SHA256",
        help=_help("the plan digest on the last line of `drill plan`", "`drill plan` 末行的摘要"),
    ),
]
ApproverName = Annotated[
    str, typer.Option("--as", metavar="NAME", help=_help("your name in the approvers file", "您在批准人文件中的名称"))
]
ApproverKey = Annotated[
    Path, typer.Option("--key", metavar="FILE", help=_help("your OpenSSH private key", "您的 OpenSSH 私钥"))
]
ApprovalTo = Annotated[
    Path | None,
    typer.Option("--to", metavar="PATH", help=_help("output file or directory", "写入的文件或目录")),
]
SeenOff = Annotated[
    list[Path],
    typer.Option(
        "--vouched",
        metavar="PATH",
        help=_help(
            "power-off attestation for a lost site, from `drill vouch` (repeatable)",
            "失效中心的断电确认，见 `drill vouch`（可重复）",
        ),
    ),
]
VouchedSite = Annotated[
    str, typer.Option("--site", metavar="NAME", help=_help("the site you confirm is powered off", "您确认已断电的中心"))
]
MayLose = Annotated[
    bool,
    typer.Option("--allow-data-loss", help=_help("accept that committed writes may be lost", "允许丢失已提交的数据")),
]
PlanDigest = Annotated[
    str,
    typer.Option(
        "--plan",
        metavar="SHA256",
        help=_help(
            "run only if the plan has this digest, see `drill plan`", "仅当计划摘要与此相同时执行，见 `drill plan`"
        ),
    ),
]
ToLead = Annotated[
    str, typer.Option("--to", metavar="S", help=_help("the site for the new primary", "新主库所在的数据中心"))
]
PlanOnly = Annotated[
    bool,
    typer.Option("--plan-only", help=_help("show the plan without changing anything", "仅显示方案，不做任何操作")),
]
WaitForWay = Annotated[
    bool,
    typer.Option("--watch", help=_help("keep polling until a repair or recovery is needed", "持续观察，直至需要恢复")),
]
Window = Annotated[
    str,
    typer.Option(
        "--window",
        metavar="SECONDS/CALENDAR",
        help=_help("refuse to start outside this time window", "在此时间窗口之外拒绝开始"),
    ),
]
DrillRun = Annotated[
    str, typer.Argument(metavar="RUN", help=_help("run ID, see `drill history`", "演练编号，见 `drill history`"))
]
TimerFolder = Annotated[Path, typer.Option("--to", metavar="DIR", help=_help("output directory", "写入的目录"))]
MaybeBoot = Annotated[
    Literal["services", "all"] | None,
    typer.Option(
        "--boot",
        help=_help(
            "which servers to actually boot; remembered for later runs", "实际启动哪些服务器；后续运行沿用此设置"
        ),
    ),
]
FetchAgain = Annotated[
    bool,
    typer.Option(
        "--refresh",
        help=_help(
            "rebuild the bundle, to update its packages or repair it", "重新收集，用于更新软件包或修复损坏的目录"
        ),
    ),
]
Keep = Annotated[
    bool, typer.Option("--keep", help=_help("keep the databases for the next `up`", "保留数据库供下次 up 使用"))
]
ImportEngine = Annotated[
    ImportedBy,
    typer.Option("--engine", help=_help("the engine that keeps the state", "由哪个引擎保存状态")),
]
Listing = Annotated[bool, typer.Option("--list", help=_help("print all groups and hosts", "输出所有主机组与主机"))]
MaybeHost = Annotated[
    str | None,
    typer.Option("--host", metavar="NAME", help=_help("print the variables of one host", "输出一台主机的变量")),
]
ByHandFolder = Annotated[
    Path | None,
    typer.Option(
        "--out",
        metavar="DIR",
        help=_help(
            "write addresses, private keys and SSH config to a new directory, to log in without govcloud",
            "写入新目录：地址、私钥与 ssh 配置，用于在没有本工具时登录主机",
        ),
    ),
]
RunName = Annotated[str, typer.Argument(metavar="RUN", help=_help("run ID or run directory", "演练编号或其目录"))]
PageFile = Annotated[
    Path | None,
    typer.Option(
        "--html", metavar="FILE", help=_help("also write the HTML report to this file", "同时把 HTML 报告写入此文件")
    ),
]
Evidence = Annotated[
    Path, typer.Argument(metavar="PATH", help=_help("run directory or journal file", "演练目录或日志文件"))
]
BreakGlass = Annotated[
    bool,
    typer.Option(
        "--break-glass",
        help=_help(
            "proceed although etcd has lost quorum; needs two signatures", "etcd 失去多数时强制接管；需两人签名"
        ),
    ),
]
SignedBy = Annotated[
    list[Path],
    typer.Option(
        "--signed",
        metavar="FILE",
        help=_help("signature file from `drill approve` (repeatable)", "`drill approve` 生成的签名文件（可重复）"),
    ),
]
HeadFrom = Annotated[
    str | None,
    typer.Option(
        "--head-from",
        metavar="PLACE",
        help=_help(
            "where to fetch the journal's hash-chain heads from: etcd or an address",
            "从何处获取日志哈希链的链头：etcd 或地址",
        ),
    ),
]
SupervisorKey = Annotated[
    Path | None,
    typer.Option(
        "--supervisor",
        metavar="FILE",
        help=_help(
            "public key of the supervisor who must have signed the approvers list", "应签署批准人名单的监督人的公钥"
        ),
    ),
]
HeadFile = Annotated[
    Path | None,
    typer.Option(
        "--head",
        metavar="FILE",
        help=_help("the journal's hash-chain head as saved at another site", "异地保存的日志哈希链链头"),
    ),
]
Watch = Annotated[
    bool, typer.Option("--watch", help=_help("refresh every 5 s until Ctrl-C", "每 5 秒刷新，直至 Ctrl-C"))
]
RestoreAt = Annotated[
    str | None,
    typer.Option(
        "--at",
        metavar="TIME",
        help=_help("restore point: a timestamp with time zone, or '10m ago'", "恢复时间点：带时区的时刻，或 '10m ago'"),
    ),
]
OneDatabase = Annotated[
    str | None, typer.Option("--database", metavar="NAME", help=_help("only this database", "仅此数据库"))
]
OneTable = Annotated[
    str | None, typer.Option("--table", metavar="[SCHEMA.]NAME", help=_help("only this table", "仅此表"))
]
Repository = Annotated[
    str, typer.Option("--from", metavar="HOST|SITE", help=_help("only this backup repository", "仅使用此备份库"))
]
PutBack = Annotated[
    bool,
    typer.Option(
        "--put-back",
        help=_help(
            "replace the live data with the restored data; the old data is kept",
            "用恢复的数据替换现网数据；保留被替换的数据",
        ),
    ),
]
KeepCopy = Annotated[
    bool, typer.Option("--keep", help=_help("keep the temporary instance for 4 hours", "临时实例保留 4 小时"))
]
Rebuild = Annotated[
    bool,
    typer.Option(
        "--rebuild",
        help=_help("rebuild the cluster from backups when all replicas are lost", "副本全部丢失时从备份重建集群"),
    ),
]
Rehearse = Annotated[
    bool, typer.Option("--rehearse", help=_help("test a restore from every repository", "演练从每个备份库恢复"))
]
Calendar = Annotated[
    str | None,
    typer.Option(
        "--schedule",
        metavar="CALENDAR",
        help=_help("write a systemd timer for the restore test", "生成恢复测试的定时器"),
    ),
]
MaybeTimerFolder = Annotated[
    Path | None, typer.Option("--to", metavar="DIR", help=_help("where to write the timer", "定时器写入的目录"))
]
