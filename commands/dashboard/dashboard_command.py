"""The options and the help of `govcloud dashboard`."""

from pathlib import Path
from typing import Annotated

import typer

from commands import options as o
from commands.help.command_help import EXAMPLE_TOPOLOGY, CommandHelp
from commands.parameters import build_option
from commands.registration import command
from govcloud.console import Console
from govcloud.text import Text

commands = typer.Typer()

_HELP = CommandHelp(
    Text(
        "Serve a live, read-only web page of health, drills and reports.\n\n"
        "The printed address contains a new token. With --token-file, viewers instead log in with any user name, and "
        "that token as the password. Any address but loopback needs --token-file, --tls-cert and --tls-key.",
        "提供实时只读网页，显示健康状况、演练和报告。\n\n"
        "输出的地址中含有新生成的令牌。若给出 --token-file，则改为登录：用户名任意，密码为该令牌。"
        "监听回环地址以外的地址时，必须给出 --token-file、--tls-cert 和 --tls-key。",
    ),
    (
        f"govcloud dashboard {EXAMPLE_TOPOLOGY}",
        "govcloud dashboard --listen 0.0.0.0 --token-file token --tls-cert tls.crt --tls-key tls.key",
    ),
)
Listen = Annotated[str, build_option("--listen", "the IP address to listen on", "监听的 IP 地址", "ADDRESS")]
Port = Annotated[
    int, build_option("--port", "the port; 0 takes a free one", "端口；0 表示任选空闲端口", "PORT", min=0, max=65535)
]
TokenFile = Annotated[
    Path | None, build_option("--token-file", "a file with the viewers' token", "保存访问令牌的文件", "FILE")
]
Certificate = Annotated[
    Path | None, build_option("--tls-cert", "the server's certificate (PEM)", "服务器证书（PEM）", "FILE")
]
Key = Annotated[Path | None, build_option("--tls-key", "its private key (PEM)", "该证书的私钥（PEM）", "FILE")]


@command(commands, "dashboard", about=_HELP)
def dashboard(
    console: Console,
    path: o.Topology,
    listen: Listen = "127.0.0.1",
    port: Port = 8470,
    token_file: TokenFile = None,
    certificate: Certificate = None,
    key: Key = None,
) -> None:
    from commands.dashboard.access import check_access_options
    from commands.dashboard.server import serve_dashboard

    serve_dashboard(console, path, check_access_options(listen, port, token_file, certificate, key))
