"""`govcloud migrate`: rehearse, perform or cancel the migration of an application's data."""

from dataclasses import asdict
from pathlib import Path

from commands.terminal import create_terminal
from govcloud.console import Console, Table
from govcloud.errors import WrongUsage
from govcloud.text import Text

COLUMNS = (Text("table", "表"), Text("rows, equal on both sides", "行数（两端一致）"))


def migrate(console: Console, path: Path, app: str, to: str, *, cut_over: bool, cancel: bool, yes: bool) -> None:
    from operations.maintenance import migrate as steps
    from operations.maintenance.online_migration import choose_actions, find_migration_flow, migrate_online
    from playbooks.controller.deployed_cloud import open_cloud
    from stacks.rollout.terminal import confirm_action

    if cut_over and cancel:
        raise WrongUsage(
            Text("--cut-over cannot be combined with --cancel", "--cut-over 与 --cancel 不能同时使用"),
            code="options-conflict",
        )
    deployed = open_cloud(path, console.note)
    source, database, need_path = steps.find_source_database(deployed.cloud, app)
    document = {"ok": True, "exit_code": 0, "from": source, "to": to, "cut_over": cut_over}

    def confirm_downtime() -> None:
        if cut_over:
            downtime_warning = Text(f"{app} will be down until the next deployment", f"{app} 将停止服务，直至下次部署")
            confirm_action(create_terminal(console), downtime_warning, yes=yes)

    if flow := find_migration_flow(deployed.cloud, database, {source, to}):
        confirm_downtime()
        with deployed:
            copied = migrate_online(deployed, flow, choose_actions(flow, to, cut_over=cut_over, cancel=cancel))
    else:
        with deployed, steps.open_databases(deployed, app, to) as (old, new):
            confirm_downtime()
            if cancel:
                steps.cancel_migration(old, new)
            else:
                copied = (steps.cut_over if cut_over else steps.copy_snapshot)(old, new)
    if cancel:
        console.say(Text(f"{app} can access {source} again", f"{source} 已对 {app} 开放"))
        console.print_document(document)
        return
    console.print_table(Table(COLUMNS, tuple((table, f"{rows:,}") for table, rows in copied.rows.items())))
    console.say(Text(f"copied and compared in {copied.seconds:g} s", f"复制并比对用时 {copied.seconds:g} 秒"))
    for name in copied.kept:
        console.say(Text(f"the replaced data is kept as {name}", f"被替换的数据保留为 {name}"))
    key = f"{need_path}.database" if need_path else f"services.{app}.uses"
    deploy = f"govcloud deploy {path}" + (f" --retire-data {database}" if need_path else "")
    next_step = Text(
        f"now replace {source} with {to} in {key}, then run: {deploy}",
        f"请将 {key} 中的 {source} 改为 {to}，然后执行：{deploy}",
    )
    console.say(
        next_step
        if cut_over
        else Text("this was a trial run; to migrate, add --cut-over", "本次为演练；正式迁移请加上 --cut-over")
    )
    console.print_document(document | asdict(copied))
