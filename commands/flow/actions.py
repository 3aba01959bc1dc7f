"""`govcloud flow compare`, `resync` and `password`."""

from collections.abc import Collection
from pathlib import Path
from typing import TYPE_CHECKING, Any

from commands.app.secrets import print_stored, read_secret_option
from commands.restore import finish_report
from govcloud.console import Console
from govcloud.errors import GovcloudError, InputInvalid
from govcloud.text import Text
from topology.derived.data_flows import list_data_flows

if TYPE_CHECKING:
    from operations.restore.report import RestoreReport


def compare_flows(console: Console, path: Path, name: str) -> int:
    """Compare the source's and target's rows of one data flow, or of all in `data_flows`. Return 1 if any differ."""
    from operations.data_flows.actions import perform_action
    from operations.restore.service import RestoreService
    from playbooks.controller.deployed_cloud import open_cloud

    results: dict[str, Any] = {}
    failures = []
    with open_cloud(path, console.note) as deployed:
        if name or not deployed.cloud.data_flows:
            require_choice("FLOW", name, [flow.name for flow in list_data_flows(deployed.cloud)])
        for flow in [name] if name else deployed.cloud.data_flows:
            try:
                rows = perform_action(RestoreService(deployed, flow), flow, "compare")["rows"]
                results[flow] = {"rows": rows}
                console.say(Text(f"{flow}: {rows:,} rows, equal at both ends", f"{flow}：{rows:,} 行，两端一致"))
            except GovcloudError as error:
                results[flow] = {"error": error.document(console.lang)}
                console.note(error.say(console.lang))
                failures.append(error.exit_code)
    code = min(failures, default=0)
    console.print_document({"ok": not code, "exit_code": code, "flows": results})
    return code


def resynchronise_flow(console: Console, path: Path, name: str, approval: Path | None) -> int:
    from operations.data_flows.actions import overwrite_target
    from operations.restore.service import RestoreService
    from playbooks.controller.deployed_cloud import open_cloud

    with open_cloud(path, console.note) as deployed:
        require_choice("FLOW", name, [flow.name for flow in list_data_flows(deployed.cloud)])
        return print_changes(console, overwrite_target(RestoreService(deployed, name), approval))


def store_password(console: Console, path: Path, system: str, file: Path) -> None:
    from inventories.application_access import store_secret
    from inventories.settings.data_flows import build_external_secret_name
    from playbooks.controller.deployed_cloud import open_cloud

    loaded = open_cloud(path, console.note).inventory
    require_choice("SYSTEM", system, [name for name, one in loaded.cloud.external_systems.items() if one.postgresql])
    password = read_secret_option(console, file, rotate=False)
    if not (password and password.isprintable()):
        what = Text("the password is empty or has a control character", "密码为空或含有控制字符")
        fix = Text("write the password as a single line", "请将密码写成一行")
        raise InputInvalid(what, code="secret-input-invalid", where=str(file), fix=fix)
    services = {flow.runner for flow in list_data_flows(loaded.cloud) if system in {end.system for end in flow.ends}}
    hosts = store_secret(loaded, build_external_secret_name(system), password, services, console.note)
    print_stored(console, path, hosts)


def print_changes(console: Console, report: RestoreReport) -> int:
    from dr_drills.evidence.report.words import CHANGE_STATES, change

    for entry in report.changes:
        state, what = CHANGE_STATES[entry.state], change(entry.document())
        console.say(Text(f"{state.en}: {what.en}", f"{state.zh}：{what.zh}"))
    return finish_report(console, report)


def require_choice(argument: str, name: str, names: Collection[str]) -> None:
    from operations.restore.service import build_choice_error

    if name not in names:
        raise build_choice_error(argument, list(names))
