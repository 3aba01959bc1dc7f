"""The commands under `govcloud secrets`."""

import os
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from commands import options as o
from commands.deploy import options as m
from commands.help.command_help import EXAMPLE_TOPOLOGY, CommandHelp
from commands.parameters import build_option
from commands.registration import LANG, command, create_group
from govcloud.console import Console, Table
from govcloud.errors import GateRefused, WrongUsage
from govcloud.files import write_atomically
from govcloud.text import Text

if TYPE_CHECKING:
    from inventories.credentials import CloudSecrets
    from playbooks.controller.deployed_cloud import DeployedCloud

secrets = create_group("secrets")
_COLUMNS = (Text("certificate", "证书"), Text("expires", "到期日"), Text("days left", "剩余天数"))
_FOLLOW_UP_NOTES = {
    "authority": Text(
        "clients outside the cloud need the new CA certificate: `govcloud secrets authority PATH`",
        "云外客户端需要新的 CA 证书：`govcloud secrets authority PATH`",
    ),
    "ssh-key": Text(
        "directories written by `govcloud inventory --output` must be regenerated",
        "由 `govcloud inventory --output` 生成的目录须重新生成",
    ),
}
VIEWER = "monitoring-viewer"
_VIEWER_HELP = CommandHelp(
    Text(
        "Write a client certificate and key for Prometheus and Alertmanager.",
        "生成用于登录 Prometheus 和 Alertmanager 的客户端证书及私钥。",
    ),
    (f"govcloud secrets viewer {EXAMPLE_TOPOLOGY} --output viewer.pem",),
)
_RECEIVER_HELP = CommandHelp(
    Text(
        "Store the secret of a receiver of alerts or metrics. It is the URL, with a robot's signing key on a second "
        "line, or the password or token.",
        "保存告警或指标接收方的密钥。即其 URL（机器人的签名密钥写在第二行），或密码、令牌。",
    ),
    (f"govcloud secrets receiver {EXAMPLE_TOPOLOGY} duty --from-file robot.txt",),
)
ReceiverName = Annotated[
    str, typer.Argument(help=Text("its name in the monitoring service", "其在监控服务中的名称").say(LANG))
]
ReceiverFile = Annotated[
    Path, build_option("--from-file", "read it from this file, or - for stdin", "从此文件读取，- 表示标准输入", "FILE")
]
ViewerFile = Annotated[Path, build_option("--output", "the file to write (PEM)", "要写入的文件（PEM）", "FILE")]


@command(secrets, "list", "secrets")
def listing(console: Console, path: o.Topology) -> None:
    from inventories.certificates import days_left
    from playbooks.controller.deployed_cloud import open_cloud

    credentials, now = load_credentials(open_cloud(path, console.note)), datetime.now(UTC)
    pairs = dict(zip(("authority", "other authority"), credentials.authorities, strict=False)) | dict(credentials.hosts)
    left = sorted((days_left(pair.certificate, now), name) for name, pair in pairs.items())
    rows = tuple((name, f"{now + timedelta(days=days):%Y-%m-%d}", str(int(days))) for days, name in left)
    console.print_table(Table(_COLUMNS, rows))
    ends = {name: day for name, day, _ in rows}
    console.print_document(
        {"ok": True, "exit_code": 0, "ends": ends, "stage": credentials.renewal and credentials.renewal.stage}
    )
    _warn_unfinished_rotation(console, credentials, path)


@command(secrets, "authority", "secrets")
def authority(console: Console, path: o.Topology) -> None:
    from playbooks.controller.deployed_cloud import open_cloud

    trusted = load_credentials(open_cloud(path, console.note)).ca_bundle
    if console.as_json:
        console.print_document({"ok": True, "exit_code": 0, "certificates": trusted})
    else:
        console.print_json_text(trusted)


@command(secrets, "renew", "secrets")
def renew(
    console: Console,
    path: o.Topology,
    what: m.Secrets = None,
    step: m.OneStage = False,
    due: m.OnlyDue = False,
    yes: o.Yes = False,
) -> int:
    from commands.deploy.plays import configure_tables, create_play_terminal
    from inventories.credentials import RenewalStage
    from inventories.renewal import SECRET_KINDS
    from operations.deploy import run_smoke_tests
    from operations.readiness.routine import record_renewal_run
    from playbooks.controller.configure import configure
    from playbooks.controller.deployed_cloud import open_cloud
    from playbooks.controller.find_bundle import find_bundle
    from playbooks.controller.selection import ConfigureOptions
    from stacks.rollout.terminal import confirm_action

    if due and (what or step):
        raise WrongUsage(
            Text("--due cannot be combined with WHAT or --step", "--due 不能与 WHAT 或 --step 同时使用"),
            code="options-conflict",
        )
    cloud = open_cloud(path, console.note, find_bundle)
    load_credentials(cloud)
    terminal, requested = create_play_terminal(console), set(what or ())
    names = tuple(name for name in SECRET_KINDS if requested & {name, m.Secret.ALL})
    if names:
        for name in _FOLLOW_UP_NOTES.keys() & names:
            console.note(_FOLLOW_UP_NOTES[name])
        confirm_action(terminal, Text(f"renew {', '.join(names)}", f"轮换 {'、'.join(names)}"), yes=yes)
    stages = 0 if due or names == ("certificates",) else 1 if step else len(RenewalStage)
    done = configure(
        cloud, ConfigureOptions(yes=yes or bool(names), secrets_only=True, renew=names, stages=stages), terminal
    )
    verified = run_smoke_tests(cloud) if done.plays and not done.exit_code else None
    code, credentials = verified.exit_code if verified else done.exit_code, load_credentials(cloud)
    if due and not code:
        record_renewal_run(cloud.home, console.note)
    more = {"stage": credentials.renewal and credentials.renewal.stage, "verify": verified and verified.document()}
    console.print_document({**done.document(), **more, "ok": not code, "exit_code": code})
    for table in configure_tables(done):
        console.print_table(table)
    for error in (*done.messages, *(verified.messages if verified else ())):
        console.note(error.say(console.lang))
    _warn_unfinished_rotation(console, credentials, path)
    return code


def load_credentials(cloud: DeployedCloud) -> CloudSecrets:
    from inventories.operator_credentials import read_cloud_secrets

    credentials = read_cloud_secrets(cloud.home, os.environ, cloud.note)
    if credentials is None:
        fix = Text(f"`govcloud deploy {cloud.path}` generates the secrets", f"由 `govcloud deploy {cloud.path}` 生成")
        raise GateRefused(
            Text("this machine has no secrets for this cloud", "本机没有该云的密钥"),
            code="secrets-not-generated",
            where=cloud.cloud.name,
            fix=fix,
        )
    return credentials


def _warn_unfinished_rotation(console: Console, credentials: CloudSecrets, path: Path) -> None:
    if credentials.renewal:
        stage, resume_command = credentials.renewal.stage, f"govcloud secrets renew {path}"
        console.note(
            Text(
                f"a rotation is unfinished (stage {stage}), so old secrets may still work."
                f" To finish it: {resume_command}",
                f"轮换处于 {stage} 阶段，旧密钥可能仍然有效。完成轮换：{resume_command}",
            )
        )


@command(secrets, "receiver", "secrets", about=_RECEIVER_HELP)
def receiver(console: Console, path: o.Topology, name: ReceiverName, from_file: ReceiverFile = Path("-")) -> None:
    from commands.app.secrets import print_stored, read_secret_option
    from inventories.application_access import store_secret
    from inventories.receivers import list_secret_holders, name_receiver_secret, parse_receiver_secret
    from playbooks.controller.deployed_cloud import open_cloud

    deployed = open_cloud(path, console.note)
    holders = list_secret_holders(deployed.cloud)
    if name not in holders:
        names = ", ".join(holders) or "-"
        what = Text("the topology has no such receiver with a secret", "拓扑中没有需要密钥的该接收方")
        fix = Text(f"choose one of: {names}", f"请从中选择：{names}")
        raise WrongUsage(what, code="receiver-unknown", where=name, fix=fix)
    text = read_secret_option(console, from_file, rotate=False) or ""
    service, holder = holders[name]
    secret = parse_receiver_secret(name, holder, text)
    hosts = store_secret(deployed.inventory, name_receiver_secret(name), secret, {service}, console.note)
    print_stored(console, path, hosts)


@command(secrets, "viewer", "secrets", about=_VIEWER_HELP)
def viewer(console: Console, path: o.Topology, output: ViewerFile = Path("viewer.pem")) -> None:
    from inventories.certificates import HOST_DAYS, NO_ETCD, issue_certificate
    from playbooks.controller.deployed_cloud import open_cloud

    authority = load_credentials(open_cloud(path, console.note)).authority
    pair = issue_certificate(authority, VIEWER, (NO_ETCD,), datetime.now(UTC))
    write_atomically(output, pair.certificate + pair.key, create_parents=False)
    console.say(Text(f"Wrote {output}, valid for {HOST_DAYS} days.", f"已写入 {output}，有效期 {HOST_DAYS} 天。"))
    console.print_document({"ok": True, "exit_code": 0, "file": str(output)})
