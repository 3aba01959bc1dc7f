"""The arguments and options for patches, images, secrets and migrations."""

from enum import StrEnum
from typing import Annotated

import typer

from commands.parameters import build_option
from commands.registration import LANG
from govcloud.text import Text


class Secret(StrEnum):
    CERTIFICATES = "certificates"
    AUTHORITY = "authority"
    PASSWORDS = "passwords"
    SSH_KEY = "ssh-key"
    ALL = "all"


_WHAT = Text(
    f"{', '.join(Secret)}; default: renew expiring secrets and finish any unfinished rotation",
    f"{'、'.join(Secret)}；不填则处理到期或未完成的",
)
Secrets = Annotated[list[Secret] | None, typer.Argument(metavar="[WHAT]...", help=_WHAT.say(LANG))]
OneStage = Annotated[
    bool,
    build_option("--step", "run only the next of the three stages of a secret rotation", "三个轮换阶段中只执行一个"),
]
OnlyDue = Annotated[
    bool,
    build_option(
        "--due",
        "renew only certificates that expire soon; do not continue an unfinished secret rotation",
        "仅续期即将到期的；不进入轮换的下一阶段",
    ),
]
Reimage = Annotated[
    bool,
    build_option(
        "--reimage",
        "rebuild service hosts whose image differs from the topology, one at a time",
        "逐台重建镜像与声明不符的服务主机",
    ),
]
NoPatch = Annotated[
    bool, build_option("--no-patch", "do not update packages on running hosts", "不更新运行中主机的软件包")
]
RetireData = Annotated[
    list[str],
    build_option(
        "--retire-data",
        "stop using this database or S3 account, which the topology no longer declares; its data is kept (repeatable)",
        "停用拓扑中不再声明的数据库或 S3 账户；其数据保留（可重复）",
        "NAME",
    ),
]
RetireSite = Annotated[
    list[str],
    build_option(
        "--retire-site",
        "give up this lost or stopped site, which the topology no longer declares; nothing is deleted there",
        "放弃拓扑中不再声明的已损毁或已停机的中心；不删除该中心的任何资源",
        "SITE",
    ),
]
_MIGRATED = Text(
    "an application with one database, a database name, or a service of kind app",
    "只有一个数据库的应用、数据库名，或 app 类型的服务",
)
Application = Annotated[str, typer.Argument(metavar="APP", help=_MIGRATED.say(LANG))]
ToDatabase = Annotated[str, build_option("--to", "the target database service", "目标数据库服务", "SERVICE")]
CutOver = Annotated[
    bool,
    build_option(
        "--cut-over", "block access to the old database and make the final copy", "关闭原数据库的访问并正式复制"
    ),
]
Cancel = Annotated[
    bool, build_option("--cancel", "restore access to the old database after --cut-over", "切换后重新开放原数据库")
]
