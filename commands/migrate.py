"""`govcloud migrate`: rehearses, carries out or cancels the move of an application's data."""

from __future__ import annotations

from dataclasses import asdict
from pathlib import Path

from commands.maintenance import Maintenance
from commands.plays import play_terminal
from govcloud.console import Table, Voice
from govcloud.errors import WrongUsage
from govcloud.text import Text

HEADS = (Text("table", "表"), Text("rows, equal on both sides", "行数（两端一致）"))


def migrate(voice: Voice, path: Path, app: str, to: str, *, cut_over: bool, cancel: bool, yes: bool) -> None:
    from operations.maintenance import migrate as steps

    if cut_over and cancel:
        raise WrongUsage(Text("--cut-over and --cancel do not go together", "--cut-over 与 --cancel 不能同时使用"))
    with steps.open_databases(path, app, to, voice.note) as (old, new):
        source = old.service.name
        answer = {"ok": True, "exit_code": 0, "from": source, "to": to, "cut_over": cut_over}
        if cancel:
            steps.cancel(old, new)
            voice.say(Text(f"{source} is open to {app}", f"{source} 已对 {app} 开放"))
            voice.document(answer)
            return
        if cut_over:
            stops = Text(f"{app} stops serving until the next deployment", f"{app} 将停止服务，直至下次部署")
            Maintenance(path, play_terminal(voice), yes).confirm(stops)
        copied = (steps.cut_over if cut_over else steps.rehearse)(old, new)
    voice.table(Table(HEADS, tuple((table, f"{rows:,}") for table, rows in copied.rows.items())))
    voice.say(Text(f"copied and compared in {copied.seconds:g} s", f"复制并比对用时 {copied.seconds:g} 秒"))
    for name in copied.kept:
        voice.say(Text(f"what it replaced is kept as {name}", f"被替换的数据保留为 {name}"))
    finish = Text(
        f"now write {to} for {source} in services.{app}.uses, and run: govcloud deploy {path}",
        f"请将 services.{app}.uses 中的 {source} 改为 {to}，然后执行：govcloud deploy {path}",
    )
    voice.say(finish if cut_over else Text("this was a rehearsal; next: --cut-over", "本次为演练；下一步：--cut-over"))
    voice.document(answer | asdict(copied))
