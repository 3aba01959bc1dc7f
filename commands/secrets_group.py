"""The commands under `govcloud secrets`."""

from __future__ import annotations

import os
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import TYPE_CHECKING

from commands import maintenance_options as m
from commands import options as o
from commands.frame import command, group
from govcloud.console import Table, Voice
from govcloud.errors import GateRefused, WrongUsage
from govcloud.text import Text

if TYPE_CHECKING:
    from inventories.credentials import Credentials

secrets = group("secrets")
_HEADS = (Text("certificate", "证书"), Text("expires", "到期日"), Text("days left", "剩余天数"))
_AFTERWARDS = {
    "authority": Text(
        "clients outside the cloud need the new CA certificate: `govcloud secrets authority PATH`",
        "云外客户端需要新的 CA 证书：`govcloud secrets authority PATH`",
    ),
    "ssh-key": Text(
        "directories written by `govcloud inventory --out` must be regenerated",
        "由 `govcloud inventory --out` 生成的目录须重新生成",
    ),
}


@command(secrets, "list", "secrets")
def listing(voice: Voice, path: o.Topology) -> None:
    from inventories.authority import days_left

    kept, now = _kept(voice, path), datetime.now(UTC)
    pairs = dict(zip(("authority", "other authority"), kept.authorities, strict=False)) | dict(kept.hosts)
    left = sorted((days_left(pair.certificate, now), name) for name, pair in pairs.items())
    rows = tuple((name, f"{now + timedelta(days=days):%Y-%m-%d}", str(int(days))) for days, name in left)
    voice.table(Table(_HEADS, rows))
    ends = {name: day for name, day, _ in rows}
    voice.document({"ok": True, "exit_code": 0, "ends": ends, "stage": kept.renewal and kept.renewal.stage})
    _tell_stage(voice, kept, path)


@command(secrets, "authority", "secrets")
def authority(voice: Voice, path: o.Topology) -> None:
    trusted = _kept(voice, path).trusted
    if voice.as_json:
        voice.document({"ok": True, "exit_code": 0, "certificates": trusted})
    else:
        voice.raw(trusted)


@command(secrets, "renew", "secrets")
def renew(
    voice: Voice,
    path: o.Topology,
    what: m.Secrets = None,
    step: m.OneStage = False,
    due: m.OnlyDue = False,
    yes: o.Yes = False,
) -> int:
    from commands.deployment import prove
    from commands.maintenance import Maintenance
    from commands.plays import configure_tables, play_terminal
    from inventories.credentials import Stage
    from inventories.renewal import SECRETS
    from playbooks.controller.configure import configure
    from playbooks.controller.selection import Options

    if due and (what or step):
        raise WrongUsage(
            Text("--due cannot be combined with WHAT or --step", "--due 不能与 WHAT 或 --step 同时使用"),
            code="options-conflict",
        )
    _kept(voice, path)
    terminal, asked = play_terminal(voice), set(what or ())
    names = tuple(name for name in SECRETS if asked & {name, m.Secret.ALL})
    if names:
        for name in _AFTERWARDS.keys() & names:
            voice.note(_AFTERWARDS[name])
        Maintenance(path, terminal, yes).confirm(Text(f"renew {', '.join(names)}", f"轮换 {'、'.join(names)}"))
    stages = 0 if due or names == ("certificates",) else 1 if step else len(Stage)
    done = configure(path, Options(yes=yes or bool(names), secrets_only=True, renew=names, stages=stages), terminal)
    proven = prove(path, terminal) if done.plays and not done.exit_code else None
    code, kept = proven.exit_code if proven else done.exit_code, _kept(voice, path)
    more = {"stage": kept.renewal and kept.renewal.stage, "verify": proven and proven.document()}
    voice.document({**done.document(), **more, "ok": not code, "exit_code": code})
    for table in configure_tables(done):
        voice.table(table)
    for error in (*done.messages, *(proven.messages if proven else ())):
        voice.note(error.say(voice.lang))
    _tell_stage(voice, kept, path)
    return code


@command(secrets, "schedule", "secrets")
def schedule(voice: Voice, path: o.Topology, to: o.MaybeTimerFolder = None) -> None:
    from commands.timers import caller, write_units
    from dr_drills.drills.timers import service_unit, timer_unit
    from topology.load import load_cloud

    name, note = load_cloud(path).name, "# Written by `govcloud secrets schedule`.\n"
    line = ["secrets", "renew", str(path.absolute()), "--due", "--yes"]
    units = {
        f"govcloud-secrets-{name}.service": service_unit(f"renewal of {name}", line, caller(), note),
        f"govcloud-secrets-{name}.timer": timer_unit(f"renewal of {name}", "*-*-* 04:00", note),
    }
    write_units(voice, units, (to or Path()).absolute())


def _kept(voice: Voice, path: Path) -> Credentials:
    from govcloud.home import home_of
    from inventories.keys import read_credentials
    from topology.load import load_cloud

    name = load_cloud(path).name
    kept = read_credentials(home_of(name, os.environ), os.environ, voice.note)
    if kept is None:
        fix = Text(f"`govcloud deploy {path}` generates them", f"由 `govcloud deploy {path}` 生成")
        raise GateRefused(
            Text("this machine has no secrets for this cloud", "本机没有该云的密钥"),
            code="secrets-not-generated",
            where=name,
            fix=fix,
        )
    return kept


def _tell_stage(voice: Voice, kept: Credentials, path: Path) -> None:
    if kept.renewal:
        stage, go_on = kept.renewal.stage, f"govcloud secrets renew {path}"
        voice.note(
            Text(
                f"a rotation is unfinished (stage {stage}), so old secrets may still work. To finish it: {go_on}",
                f"轮换处于 {stage} 阶段，旧密钥可能仍然有效。完成轮换：{go_on}",
            )
        )
