"""`govcloud status --readiness`: whether the cloud could be recovered today."""

from collections import Counter
from typing import TYPE_CHECKING

from govcloud.console import Console, Table
from govcloud.durations import format_duration
from govcloud.errors import WrongUsage
from govcloud.text import Text, abbreviate_names, join_texts

if TYPE_CHECKING:
    from operations.readiness.checks import ReadinessReport
    from playbooks.controller.deployed_cloud import DeployedCloud

_LABELS = {
    "fail": Text("FAIL", "未通过"),
    "unknown": Text("unknown", "未知"),
    "warning": Text("warning", "警告"),
    "pass": Text("pass", "通过"),
}
_VERDICT_BY_EXIT_CODE = {
    0: Text("READY to recover", "已具备恢复条件"),
    1: Text("NOT READY to recover", "不具备恢复条件"),
    5: Text("UNKNOWN whether it could recover", "无法确定能否恢复"),
}
_COLUMNS = (Text("check", "检查项"), Text("result", "结果"), Text("requirement", "要求"))
_TIME_TITLE = Text("\nPredicted restore times, from the last restore tests", "\n预计恢复用时（依据最近的恢复测试）")
_TIME_COLUMNS = (
    Text("application", "应用"),
    Text("restore and compare", "恢复并比对"),
    Text("put back", "回写"),
    Text("files", "文件"),
    Text("RTO", "RTO"),
    Text("within RTO", "满足 RTO"),
)
_WITHIN_RTO = {True: Text("yes", "是"), False: Text("NO", "否"), None: _LABELS["unknown"]}
_SCOPE = Text(
    "\nThis result holds for this machine. Run the check on the machine at the DR site too.",
    "\n此结果仅针对本机。请同时在灾备中心的机器上执行本检查。",
)


def require_valid_options(*, readiness: bool, isolation: bool, publish: bool) -> None:
    if readiness and isolation:
        what = Text("--readiness and --isolation cannot be used together", "--readiness 与 --isolation 不能同时使用")
        raise WrongUsage(what, code="options-conflict")
    if publish and not readiness:
        raise WrongUsage(
            Text("--publish needs --readiness", "--publish 须与 --readiness 同用"), code="options-conflict"
        )


def show_readiness(console: Console, cloud: DeployedCloud, *, publish: bool) -> int:
    """Run the readiness checks, print the result and return the exit code."""
    from operations.readiness.checks import judge_readiness
    from operations.readiness.evidence import collect_evidence
    from operations.readiness.publish import publish_readiness

    evidence = collect_evidence(cloud)
    report = judge_readiness(evidence)
    if publish:
        publish_readiness(cloud, evidence, report)
    return print_readiness(console, report)


def print_readiness(console: Console, report: ReadinessReport) -> int:
    counts, verdict = Counter(str(one.verdict) for one in report.results), _VERDICT_BY_EXIT_CODE[report.exit_code]
    totals = join_texts(
        *(Text(f"{counts[key]} {key}", f"{counts[key]} 项{label.zh}") for key, label in _LABELS.items() if counts[key])
    )
    console.limit_width()
    console.print_document(report.document())
    console.say(Text(f"{report.cloud}: {verdict.en} ({totals.en})\n", f"{report.cloud}：{verdict.zh}（{totals.zh}）\n"))
    rows = ((one.check.name, _LABELS[one.verdict], one.check.requirement) for one in report.results)
    console.print_table(Table(_COLUMNS, tuple(rows)))
    _print_problems(console, report)
    _print_restore_times(console, report)
    console.say(_SCOPE)
    return report.exit_code


def _print_restore_times(console: Console, report: ReadinessReport) -> None:
    rows = tuple(
        (
            one.application,
            _format_seconds(one.compare_s),
            _format_seconds(one.put_back_s, is_estimate=one.is_estimate),
            _LABELS["unknown"] if one.has_files else "-",
            "-" if one.rto_s is None else _format_seconds(one.rto_s),
            _WITHIN_RTO[one.is_within_rto],
        )
        for one in report.restore_times
    )
    if rows:
        console.print_table(Table(_TIME_COLUMNS, rows, _TIME_TITLE))


def _format_seconds(seconds: float | None, *, is_estimate: bool = False) -> Text | str:
    if seconds is None:
        return _LABELS["unknown"]
    shown = format_duration(seconds)
    return Text(f"{shown} (estimate)", f"{shown}（估算）") if is_estimate else shown


def _print_problems(console: Console, report: ReadinessReport) -> None:
    """Print each problem once, with all the checks and places that have it, and the most serious first."""
    alike: dict[tuple[Text, Text], list[tuple[str, str]]] = {}
    problems = ((result.check.name, problem) for result in report.results for problem in result.problems)
    for name, problem in sorted(problems, key=lambda pair: list(_LABELS).index(pair[1].verdict)):
        alike.setdefault((problem.message, problem.fix), []).append((name, problem.where))
    for (message, fix), found in alike.items():
        checks = ", ".join(dict.fromkeys(name for name, _ in found))
        places = abbreviate_names(dict.fromkeys(where for _, where in found if where), 3)
        head = Text(f"{checks} ({places.en})", f"{checks}（{places.zh}）") if places.en else Text(checks, checks)
        console.say(Text(f"\n{head.en}: {message.en}", f"\n{head.zh}：{message.zh}"))
        if fix.en:
            console.say(Text(f"  -> {fix.en}", f"  -> {fix.zh}"))
