"""English and Chinese descriptions of the objects and keys that permit drills on production."""

from govcloud.text import Text

CONSENT_KEY_DESCRIPTION = Text(
    "The opt-in to drills on production. Without it, drills that affect this workload run only in a lab.",
    "对生产环境演练的许可。未填写时，会影响它的演练只能在实验环境中执行。",
)

REHEARSAL_OBJECT_DESCRIPTIONS: dict[str, Text] = {
    "Rehearsals": Text(
        "Permission to run drills on production, and the times at which they may run.",
        "在生产环境执行演练的许可，以及允许执行的时间。",
    ),
    "RehearsalWindow": Text("A recurring period in which drills may run.", "允许执行演练的周期性时间窗口。"),
    "Blackout": Text(
        "Days on which no drill runs, such as public holidays.", "禁演期：不执行演练的日期，如法定节假日。"
    ),
    "DrillConsent": Text(
        "The opt-in of a service or application to drills on production.", "服务或应用对生产环境演练的许可。"
    ),
}

REHEARSAL_KEY_DESCRIPTIONS: dict[str, dict[str, Text]] = {
    "Rehearsals": {
        "windows": Text(
            "When faults may be injected; at any time if empty. A drill must fit before its window ends.",
            "允许注入故障的时间窗口；为空表示不限。演练须能在窗口结束前完成。",
        ),
        "blackouts": Text(
            "The days without drills. They also apply to switchover drills and test failovers.",
            "禁演期；同样适用于切换演练和隔离切换测试。",
        ),
    },
    "RehearsalWindow": {
        "schedule": Text(
            "When the window opens: a systemd calendar expression, in `time_zone` unless it ends with its own.",
            "窗口开启的时间，systemd 日历表达式；末尾未写时区时按 `time_zone` 计。",
        ),
        "window": Text("How long the window stays open.", "窗口持续的时长。"),
    },
    "Blackout": {
        "start": Text("The first day, in `time_zone`.", "第一天，按 `time_zone` 计。"),
        "until": Text("The last day, inclusive.", "最后一天（含当天）。"),
        "reason": Text("Why no drill may run; shown when a drill is refused.", "禁演的原因；演练被拒绝时显示。"),
    },
    "DrillConsent": {
        "allow": Text(
            "The kinds of drill that may affect the workload: an isolated copy (`test-failover`), "
            "a failed process (`service`), "
            "server (`host`), connection between sites (`partition`) or whole site (`site`). None implies another.",
            "允许影响它的演练类别：隔离切换测试（`test-failover`）、进程故障（`service`）、服务器故障（`host`）、"
            "中心间网络分区（`partition`）或整个中心故障（`site`）。各类别互不包含。",
        ),
        "stop_if_down": Text(
            "A drill is stopped when the workload has been unavailable for this long; default: the RTO of its tier.",
            "客户端无法使用它达到该时长即中止演练；默认为其等级的 RTO。",
        ),
    },
}
