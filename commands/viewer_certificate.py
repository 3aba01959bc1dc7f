"""`govcloud secrets viewer`: issues the client certificate with which people and Grafana log in to monitoring."""

from __future__ import annotations

from datetime import UTC, datetime
from pathlib import Path
from typing import Annotated

from commands import options as o
from commands import secrets_group
from commands.help.command_help import EXAMPLE_TOPOLOGY, CommandHelp
from commands.parameters import build_option
from commands.registration import command
from govcloud.console import Console
from govcloud.files import write_atomically
from govcloud.text import Text

VIEWER = "monitoring-viewer"
secrets = secrets_group.secrets
_HELP = CommandHelp(
    Text(
        "Write a client certificate and key for Prometheus and Alertmanager.",
        "生成用于登录 Prometheus 和 Alertmanager 的客户端证书及私钥。",
    ),
    (f"govcloud secrets viewer {EXAMPLE_TOPOLOGY} --output viewer.pem",),
)
Output = Annotated[Path, build_option("--output", "the file to write (PEM)", "要写入的文件（PEM）", "FILE")]


@command(secrets, "viewer", "secrets", about=_HELP)
def viewer(console: Console, path: o.Topology, output: Output = Path("viewer.pem")) -> None:
    from inventories.certificates import HOST_DAYS, NO_ETCD, issue_certificate
    from playbooks.controller.deployed_cloud import open_cloud

    authority = secrets_group.load_credentials(open_cloud(path, console.note)).authority
    pair = issue_certificate(authority, VIEWER, (NO_ETCD,), datetime.now(UTC))
    write_atomically(output, pair.certificate + pair.key, create_parents=False)
    console.say(Text(f"Wrote {output}, valid for {HOST_DAYS} days.", f"已写入 {output}，有效期 {HOST_DAYS} 天。"))
    console.print_document({"ok": True, "exit_code": 0, "file": str(output)})
