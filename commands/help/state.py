"""The help texts of the commands that repair and move a state backend."""

from __future__ import annotations

from commands.help.command_help import EXAMPLE_TOPOLOGY, CommandHelp
from govcloud.text import Text

STATE_BACKEND_COMMAND_HELP: dict[str, CommandHelp] = {
    "state sync": CommandHelp(
        Text(
            "Repair a state backend. Use it if the backend is empty, restored from a backup or has diverged.",
            "修复为空、已从备份恢复或与本机状态分叉的状态后端。",
        ),
        (f"govcloud state sync {EXAMPLE_TOPOLOGY}", f"govcloud state sync {EXAMPLE_TOPOLOGY} --prefer local"),
    ),
    "state adopt": CommandHelp(
        Text(
            "Replace the local state with the state in the backend. The local files are backed up first.",
            "用状态后端中的状态替换本机状态；本机文件会先行备份。",
        ),
        (f"govcloud state adopt {EXAMPLE_TOPOLOGY}",),
    ),
    "state move": CommandHelp(
        Text(
            "Move a cloud's state to another backend, or add or replace replicas of the backend.",
            "将云的状态迁移到另一个状态后端，或增加、替换状态后端的副本。",
        ),
        (f"govcloud state move {EXAMPLE_TOPOLOGY} --to s3://govcloud/state",),
    ),
}
