"""The options that choose what `govcloud status` checks."""

from typing import Annotated

from commands.parameters import build_option

Isolation = Annotated[
    bool,
    build_option(
        "--isolation",
        "check which tenants reach each other, instead of the health",
        "检查租户之间的连通情况，而非健康状态",
    ),
]
Readiness = Annotated[
    bool,
    build_option(
        "--readiness",
        "check whether this machine could recover the cloud today, instead of the health",
        "检查本机现在能否恢复该云，而非健康状态",
    ),
]
Publish = Annotated[
    bool,
    build_option(
        "--publish",
        "send the result of --readiness to the monitoring servers, as its timer does",
        "将 --readiness 的结果发送到监控服务器（供定时器使用）",
        hidden=True,
    ),
]
