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
Folder = Annotated[Path, typer.Argument(metavar="DIR", help=_help("the folder to write to", "写入的目录"))]
StoreAddress = Annotated[
    str,
    typer.Argument(
        metavar="STORE",
        help=_help("where the clouds are shared (default: GOVCLOUD_STORE)", "共享存储的地址（默认取 GOVCLOUD_STORE）"),
    ),
]
TopologyFolder = Annotated[
    Path, typer.Option("--to", metavar="DIR", help=_help("where topologies are written", "拓扑文件写入的目录"))
]
StackName = Annotated[
    str,
    typer.Argument(
        metavar="STACK",
        help=_help("<cloud>.<site>.<shard>, see `state list`", "<云>.<数据中心>.<分片>，见 `state list`"),
    ),
]
StateFile = Annotated[
    Path, typer.Argument(metavar="FILE", help=_help("a deployment, or - for stdin", "部署文件，- 表示标准输入"))
]
Sites = Annotated[
    list[str], typer.Option("--site", metavar="S", help=_help("only this site (repeatable)", "仅此数据中心（可重复）"))
]
TryOut = Annotated[
    bool,
    typer.Option(
        "--try",
        help=_help(
            "also build one small server at each site, enter it and take it away",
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
        help=_help("this line, as `lab status` calls it (repeatable)", "此线路，名称见 `lab status`（可重复）"),
    ),
]
HitCarriers = Annotated[
    list[str],
    typer.Option(
        "--carrier", metavar="C", help=_help("all lines of this carrier (repeatable)", "该运营商的所有线路（可重复）")
    ),
]
HitHosts = Annotated[
    list[str],
    typer.Option("--host", metavar="H", help=_help("this booted server (repeatable)", "此已启动的服务器（可重复）")),
]
OffOrOn = Annotated[
    Literal["off", "on"], typer.Argument(metavar="off|on", help=_help("take it, or give it back", "断电或供电"))
]
HitFeeds = Annotated[
    list[str], typer.Option("--feed", metavar="F", help=_help("all sites of this feed", "此供电的所有数据中心"))
]
Somewhere = Annotated[str, typer.Argument(metavar="NAME", help=_help("a host or a site", "主机或数据中心"))]
Words = Annotated[
    list[str], typer.Argument(metavar="[-- COMMAND...]", help=_help("instead of a shell", "代替交互式命令行"))
]
AddedLatency = Annotated[
    float,
    typer.Option("--latency", metavar="MS", min=0, max=10000, help=_help("ms added each way", "单程增加的毫秒数")),
]
Loss = Annotated[
    float, typer.Option("--loss", metavar="PERCENT", min=0, max=100, help=_help("packets lost", "丢包率（百分比）"))
]
Ceiling = Annotated[
    float | None,
    typer.Option("--bandwidth", metavar="MBPS", min=0.1, help=_help("no more than this", "带宽上限（Mbit/s）")),
]
Yes = Annotated[bool, typer.Option("--yes", "-y", help=_help("do not ask", "不再询问"))]
Shape = Annotated[Format, typer.Option("--format", help=_help("how to print the answer", "结果的输出格式"))]
AnswerFiles = Annotated[
    list[Path],
    typer.Option(
        "--to",
        metavar="FILE",
        help=_help(
            "write it there, too, in the format of its ending: .json, .sarif, .xml (JUnit), .md (repeatable)",
            "同时写入此文件，格式由后缀决定：.json、.sarif、.xml（JUnit）、.md（可重复）",
        ),
    ),
]
Strict = Annotated[bool, typer.Option("--strict", help=_help("warnings fail, too", "警告也视为不通过"))]
Base = Annotated[
    str | None,
    typer.Option(
        "--base",
        metavar="REV",
        help=_help("only what changed since this git revision", "仅显示自该 git 版本以来的变化"),
    ),
]
Open = Annotated[bool, typer.Option("--open", help=_help("show the page in the browser", "在浏览器中打开页面"))]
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
    typer.Option("--engine", help=_help("auto: the one a stack was first built with", "auto：沿用该栈首次使用的引擎")),
]
Refresh = Annotated[
    bool,
    typer.Option("--refresh", help=_help("look at the sites even where nothing changed", "未变更的部分也到现网核对")),
]
RefreshAll = Annotated[
    bool,
    typer.Option(
        "--refresh",
        help=_help(
            "look at sites and hosts even where nothing changed; remove additions",
            "未变更的部分也到现网和主机核对，并删除未声明的内容",
        ),
    ),
]
MoveData = Annotated[
    bool,
    typer.Option(
        "--move-data",
        help=_help(
            "take databases and backups that lie on root disks to their volumes, server by server",
            "将仍在系统盘上的数据库与备份逐台迁移到数据卷",
        ),
    ),
]
Replace = Annotated[
    list[str], typer.Option("--replace", metavar="URN", help=_help("allow this replacement", "允许替换此资源"))
]
Delete = Annotated[
    list[str],
    typer.Option("--delete", metavar="URN|STACK", help=_help("allow this deletion", "允许删除此资源或整个栈")),
]
Parallel = Annotated[
    int,
    typer.Option(
        "--parallel", metavar="N", min=1, max=64, help=_help("calls at once per site", "每个数据中心的并发调用数")
    ),
]
OwnKeys = Annotated[
    list[Path],
    typer.Option(
        "--key",
        metavar="FILE",
        help=_help(
            "a private key that servers let in, in the place of lost ones (repeatable)",
            "服务器接受的私钥，用于代替丢失的私钥（可重复）",
        ),
    ),
]
ScenarioName = Annotated[
    str, typer.Argument(metavar="SCENARIO", help=_help("its name, or a file *.yaml", "场景名称，或 *.yaml 文件"))
]
ScenarioOrDrill = Annotated[
    str,
    typer.Argument(
        metavar="SCENARIO", help=_help("its name, a file, or a declared drill", "场景名、文件或已声明的演练")
    ),
]
DrillLevel = Annotated[
    Literal["tabletop", "functional", "full"] | None,
    typer.Option("--level", help=_help("plan only, one service, or all (default)", "仅推演、单个服务或全部（默认）")),
]
OneSite = Annotated[str, typer.Option("--site", metavar="S", help=_help("the site that suffers", "受影响的数据中心"))]
OneLink = Annotated[str, typer.Option("--link", metavar="L", help=_help("the line that suffers", "受影响的线路"))]
OneCarrier = Annotated[
    str, typer.Option("--carrier", metavar="C", help=_help("the carrier that suffers", "受影响的运营商"))
]
OneFeed = Annotated[str, typer.Option("--feed", metavar="F", help=_help("the power feed that fails", "失效的供电"))]
OneServer = Annotated[str, typer.Option("--host", metavar="H", help=_help("the host that suffers", "受影响的主机"))]
OneService = Annotated[str, typer.Option("--service", metavar="N", help=_help("the database service", "数据库服务"))]
ApprovalFile = Annotated[
    Path | None,
    typer.Option(
        "--approval",
        metavar="PATH",
        help=_help(
            "a second person's, see `drill approve`; of a folder, the one of this plan",
            "第二人的批准，见 `drill approve`；若为目录，取其中针对本计划的一份",
        ),
    ),
]
ApprovedPlan = Annotated[
    str, typer.Option("--plan", metavar="SHA256", help=_help("what `drill plan` ends with", "`drill plan` 末行的摘要"))
]
ApproverName = Annotated[
    str, typer.Option("--as", metavar="NAME", help=_help("your name in the approvers file", "您在批准人文件中的名称"))
]
ApproverKey = Annotated[
    Path, typer.Option("--key", metavar="FILE", help=_help("your private key of OpenSSH", "您的 OpenSSH 私钥"))
]
ApprovalTo = Annotated[
    Path | None,
    typer.Option("--to", metavar="PATH", help=_help("the file, or a folder for it", "写入的文件，或其目录")),
]
SeenOff = Annotated[
    list[Path],
    typer.Option(
        "--vouched",
        metavar="PATH",
        help=_help(
            "who saw a lost site off, see `drill vouch`; may be repeated",
            "确认失效中心已关闭的作证，见 `drill vouch`；可重复",
        ),
    ),
]
VouchedSite = Annotated[
    str, typer.Option("--site", metavar="NAME", help=_help("which you saw off", "您确认已关闭的中心"))
]
MayLose = Annotated[bool, typer.Option("--allow-data-loss", help=_help("rows may be lost", "允许丢失数据"))]
PlanDigest = Annotated[
    str, typer.Option("--plan", metavar="SHA256", help=_help("only this plan, see `drill plan`", "仅执行此计划"))
]
ToLead = Annotated[
    str, typer.Option("--to", metavar="S", help=_help("the site that shall lead", "将成为主库所在的数据中心"))
]
PlanOnly = Annotated[
    bool,
    typer.Option("--plan-only", help=_help("show what would be done, and touch nothing", "仅显示方案，不做任何操作")),
]
WaitForWay = Annotated[
    bool,
    typer.Option("--watch", help=_help("wait until there is something to put right", "持续观察，直至需要恢复")),
]
Window = Annotated[
    str,
    typer.Option("--window", metavar="SECONDS/CALENDAR", help=_help("refuse to begin outside", "窗口之外拒绝开始")),
]
DrillRun = Annotated[str, typer.Argument(metavar="RUN", help=_help("see `drill history`", "见 `drill history`"))]
TimerFolder = Annotated[Path, typer.Option("--to", metavar="DIR", help=_help("where to write", "写入的目录"))]
MaybeBoot = Annotated[
    Literal["services", "all"] | None,
    typer.Option("--boot", help=_help("which servers become hosts; kept", "哪些服务器真正启动；会被记住")),
]
FetchAgain = Annotated[
    bool,
    typer.Option(
        "--refresh", help=_help("make it again: newer packages, or it is damaged", "重新收集：更新软件包，或目录已损坏")
    ),
]
Keep = Annotated[
    bool, typer.Option("--keep", help=_help("keep the databases for the next `up`", "保留数据库供下次 up 使用"))
]
ImportEngine = Annotated[
    ImportedBy,
    typer.Option("--engine", help=_help("the engine that keeps the state", "由哪个引擎保存状态")),
]
Listing = Annotated[bool, typer.Option("--list", help=_help("every group and host", "所有主机组与主机"))]
MaybeHost = Annotated[
    str | None, typer.Option("--host", metavar="NAME", help=_help("the variables of one host", "一台主机的变量"))
]
ByHandFolder = Annotated[
    Path | None,
    typer.Option(
        "--out",
        metavar="DIR",
        help=_help(
            "write a new folder with addresses, private keys and ssh settings, to enter hosts without this tool",
            "写入新目录：地址、私钥与 ssh 配置，用于在没有本工具时登录主机",
        ),
    ),
]
RunName = Annotated[str, typer.Argument(metavar="RUN", help=_help("a run's id, or its folder", "演练编号或其目录"))]
PageFile = Annotated[
    Path | None, typer.Option("--html", metavar="FILE", help=_help("write the page there too", "同时把页面写入此文件"))
]
Evidence = Annotated[
    Path, typer.Argument(metavar="PATH", help=_help("a run's folder, or a journal", "演练目录或日志文件"))
]
BreakGlass = Annotated[
    bool,
    typer.Option(
        "--break-glass",
        help=_help("go on where the sites have no majority; two must sign", "仲裁失去多数时接管；需两人签名"),
    ),
]
SignedBy = Annotated[
    list[Path], typer.Option("--signed", metavar="FILE", help=_help("see `drill approve`", "见 `drill approve`"))
]
HeadFrom = Annotated[
    str | None,
    typer.Option(
        "--head-from",
        metavar="PLACE",
        help=_help("who keeps heads of it: etcd, or an address", "保存其链头之处：etcd 或地址"),
    ),
]
SupervisorKey = Annotated[
    Path | None,
    typer.Option(
        "--supervisor",
        metavar="FILE",
        help=_help("the public key of who must have listed the approvers", "应签署批准人名单者的公钥"),
    ),
]
HeadFile = Annotated[
    Path | None,
    typer.Option("--head", metavar="FILE", help=_help("a head that another site kept of it", "异地保存的该日志的链头")),
]
Watch = Annotated[
    bool, typer.Option("--watch", help=_help("look again every 5 s until Ctrl-C", "每 5 秒刷新，直至 Ctrl-C"))
]
RestoreAt = Annotated[
    str | None,
    typer.Option(
        "--at", metavar="TIME", help=_help("a time with its zone, or '10m ago'", "带时区的时刻，或 '10m ago'")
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
    bool, typer.Option("--put-back", help=_help("make it live; what it replaces is kept", "放回现网；保留被替换的数据"))
]
KeepCopy = Annotated[
    bool, typer.Option("--keep", help=_help("keep the scratch copy for 4 hours", "临时副本保留 4 小时"))
]
Rebuild = Annotated[
    bool,
    typer.Option("--rebuild", help=_help("no copy is left: make all anew from backups", "副本全部丢失：从备份重建")),
]
Rehearse = Annotated[
    bool, typer.Option("--rehearse", help=_help("test a restore from every repository", "演练从每个备份库恢复"))
]
Calendar = Annotated[
    str | None,
    typer.Option("--schedule", metavar="CALENDAR", help=_help("write a timer for the rehearsal", "生成演练的定时器")),
]
MaybeTimerFolder = Annotated[
    Path | None, typer.Option("--to", metavar="DIR", help=_help("where to write the timer", "定时器写入的目录"))
]
