"""`govcloud-mysql ACTION [JSON]`: what Ansible, the controller and operators run on a MySQL host.

Each action prints one line of JSON with a `result` or an `error`.
"""

from __future__ import annotations

import json
import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import asdict
from pathlib import Path
from typing import Any

import pymysql

from playbooks.host.files import hold_lock, set_marker
from playbooks.host.mysql import accounts, copies, group, install, member, records, restore
from playbooks.host.mysql.group import MemberStatus
from playbooks.host.mysql.server import Server
from playbooks.host.mysql.settings import UNIT, Settings, ToolFailed, load_settings, write_record
from playbooks.host.mysql.time_zones import load_time_zones
from playbooks.host.systemd import systemctl

IDLE_TIMEOUT_S = 180
"""How long a wait for the group may go without any member receiving or copying data."""
MAX_POLL_INTERVAL_S = 6


def _wait_for(settings: Settings, find_obstacle: Callable[[dict[str, MemberStatus]], str]) -> dict[str, MemberStatus]:
    seen, since, began = None, time.monotonic(), time.monotonic()
    while obstacle := find_obstacle(statuses := member.ask_agents(settings.members)):
        joining = [(one.executed, one.copied) for one in statuses.values() if one.state != group.ONLINE]
        if joining != seen:
            seen, since = joining, time.monotonic()
        if time.monotonic() - since > IDLE_TIMEOUT_S:
            raise ToolFailed("group", obstacle)
        # The agents run at a higher priority than MySQL, so constant requests delay its start on a slow host.
        time.sleep(min(max(0.5, (time.monotonic() - began) / 10), MAX_POLL_INTERVAL_S))
    return statuses


def _describe_handover_obstacle(statuses: dict[str, MemberStatus], successor: str) -> str:
    if (one := group.find_handover_obstacle(statuses, successor)) is None:
        return ""
    why = f"{one.name} is {one.lag_s:.0f} s behind" if one.name == successor else f"{one.locked_table} is locked"
    return f"a switchover would stop all clients, because {why}; repeat when that has ended"


def show_status(settings: Settings) -> dict[str, Any]:
    return {name: asdict(status) for name, status in member.ask_agents(settings.members).items()}


def admit_members(settings: Settings) -> bool:
    """On the primary, create the account of a new site's member before that starts. Return whether any changed."""
    own = member.ask_agents({settings.name: settings.members[settings.name]}).get(settings.name)
    if not (own and own.is_serving):
        return False
    with Server(timeout=60) as server:
        return member.update_recovery_accounts(server, settings)


def apply_accounts(settings: Settings, *, if_empty: str = "create") -> bool:
    """Wait until this member is in a group that serves. The primary then applies the time zones and accounts.

    An empty service may have lost its data. `if_empty` is then "skip" to keep the applications out, "check" to let
    them in unless there are backups, or "create" to let them in.
    """
    own = _wait_for(settings, lambda found: group.describe_absent(found, [settings.name]))[settings.name]
    with Server() as server:
        is_empty = accounts.is_empty(server, settings)
        if is_empty and if_empty == "check":
            restore.require_no_lost_history(settings)
        if not own.is_serving:
            return False
        is_changed = load_time_zones(server)
        return is_changed if is_empty and if_empty == "skip" else accounts.apply_accounts(server, settings) | is_changed


def restart_if_changed(settings: Settings, *, may_be_primary: bool) -> bool:
    """Restart the server if its settings have changed, while the other two members serve."""
    if not install.needs_restart():
        return False
    statuses = _wait_for(settings, lambda found: group.describe_absent(found, list(settings.members)))
    if (own := statuses[settings.name]).is_primary:
        if not may_be_primary:
            return False
        successor = next(name for name in settings.members if name != settings.name)
        _wait_for(settings, lambda found: _describe_handover_obstacle(found, successor))
        # MySQL refuses to hand over to a newer version. The restart then causes an election.
        if statuses[successor].version == own.version:
            with hold_lock(member.LOCK), Server() as server:
                member.hand_over(server, settings.members[successor])
    systemctl("restart", UNIT)
    time.sleep(1)  # until the agent has seen the restarted server
    _wait_for(settings, lambda found: group.describe_absent(found, list(settings.members)))
    return True


def become_primary(settings: Settings) -> None:
    """Move the primary to this member without losing a write."""
    if obstacle := _describe_handover_obstacle(member.ask_agents(settings.members), settings.name):
        raise ToolFailed("group", obstacle)
    with hold_lock(member.LOCK), Server() as server:
        if settings.is_dr:
            write_record(records.PERMITS, [group.AT_DR])
        member.hand_over(server, settings.members[settings.name])


def hold(_settings: Settings) -> None:
    """Keep this member out of every group until it is released. A server that restarts is outside the group."""
    if not records.HOLD.exists() or records.WAS_RUNNING.exists():
        write_record(records.HOLD, value=True)
        write_record(records.PERMITS, [])
        with suppress(subprocess.CalledProcessError):  # it has no process
            systemctl("kill", "--signal=KILL", UNIT)
        records.WAS_RUNNING.unlink(missing_ok=True)


def release(_settings: Settings) -> None:
    set_marker(records.HOLD, exists=False)


def take_over(settings: Settings) -> None:
    """Let this member form a group of its own. The other two must be held or off, and later save what it lacks.

    MySQL applies the member's relay log before the new group accepts a write.
    """
    with hold_lock(member.LOCK), Server() as server:
        own = MemberStatus(settings.name, **records.read_records(), **member.read_server(server, settings)[0])
        if own.has_taken_over and own.is_in_group:
            return
        server.run("STOP GROUP_REPLICATION")
        time.sleep(1)  # the agent must not record the old view afterwards
        write_record(records.LAST_VIEW, [settings.name])
        write_record(records.PERMITS, [group.ALONE, *([group.AT_DR] if settings.is_dr else [])])
        records.ONCE_EXECUTED.unlink(missing_ok=True)
        set_marker(records.HOLD, exists=False)
        records.WAS_RUNNING.touch()


ACTIONS: dict[str, Callable[..., Any]] = {
    "status": show_status,
    "install": install.install_program,
    "check-configuration": lambda settings, path: install.check_configuration(settings, Path(path)),
    "prepare-start": install.prepare_start,
    "admit": admit_members,
    "accounts": apply_accounts,
    "restart": restart_if_changed,
    "become-primary": become_primary,
    "hold": hold,
    "release": release,
    "take-over": take_over,
    "backup": restore.back_up,
    "dump": copies.dump,
    "load": copies.load,
}


def main(argv: list[str]) -> int:
    if not 0 < len(argv) < 3 or argv[0] not in ACTIONS:
        sys.exit(f"usage: govcloud-mysql {'|'.join(ACTIONS)} [JSON]")
    answer: dict[str, Any] = {}
    try:
        answer["result"] = ACTIONS[argv[0]](load_settings(), **json.loads(argv[1]) if argv[1:] else {})
    except ToolFailed as error:
        answer = {"error": error.code, "detail": error.detail}
    except (pymysql.Error, OSError) as error:
        answer = {"error": "server", "detail": str(error)[:600]}
    print(json.dumps(answer), flush=True)
    if "error" in answer:
        print(answer["detail"], file=sys.stderr)
    return int("error" in answer)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
