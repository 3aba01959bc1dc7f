"""The errors raised when another govcloud process holds the drill lock."""

from __future__ import annotations

from govcloud.errors import GateRefused
from govcloud.text import Text


class Held(GateRefused):
    """Another govcloud process, named by `holder`, holds the lock that allows one drill at a time per cloud."""

    code = "drill-lock-held"

    def __init__(self, holder: object, where: str) -> None:
        super().__init__(
            Text(f"another controller holds this cloud's drill lock: {holder}", f"另一个控制端正在操作该云：{holder}"),
            where=where,
            fix=Text("wait for that govcloud process to finish, or for its lock to expire", "请等待其结束或租约到期"),
        )
        self.holder = holder


class Superseded(GateRefused):
    """Raised when another govcloud process has taken over the drill. This process must not even undo faults."""

    code = "controller-superseded"

    def __init__(self, holder: object, where: str) -> None:
        super().__init__(
            Text(f"another controller has taken over this drill: {holder}", f"另一个控制端已接管该演练：{holder}"),
            where=where,
            fix=Text(
                "the other govcloud process continues the drill and undoes the faults; this process has stopped",
                "由该控制端继续演练并撤除故障；本控制端已停止操作",
            ),
        )
