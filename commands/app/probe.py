"""`govcloud app probe`: tries an application's probe against a URL, and prints each step."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any

from commands.app.secrets import read_secret_option
from govcloud.console import Console
from govcloud.errors import AnswerNo, OutcomeUnknown, TopologyInvalid, WrongUsage
from govcloud.parallel import NoAnswer
from govcloud.text import Text
from topology.checks.application_probes import check_probe
from topology.derived.applications import DeclaredApplication, find_application, list_applications
from topology.editing.application_folder import read_application_folder
from topology.language.suggestions import suggest_value
from topology.load import load_cloud
from topology.model.applications import HTTP_METHODS, Application, Probe, ProbeStep

_SLOW_STEP = Text(
    "this step took longer than `probe.timeout`; raise that if it happens again, because drills allow no warm-up",
    "该步骤耗时超过 `probe.timeout`；演练不留预热时间，若再次出现请调大该值",
)
_VERDICTS = {"pass": Text("pass", "通过"), "fail": Text("FAIL", "失败"), "unknown": Text("UNKNOWN", "未知")}


def try_probe(
    console: Console, source: Path, name: str, url: str, secret_options: Sequence[str], ca_file: Path | None, cache: str
) -> int:
    """Return 0 if every check passes, 1 if one fails, and otherwise 6."""
    from health.probes.trial import TRIAL_CHECKS, ProbeTrial
    from health.verdicts import Verdict

    spec = _read_application(source, name)
    probe = spec.probe or Probe()
    places = {id(step): (phase, index + 1) for phase, index, step in probe.list_steps()}
    steps: list[dict[str, Any]] = []

    def print_step(step: ProbeStep, outcome: int | NoAnswer, seconds: float) -> None:
        # The path keeps its placeholders, because their values may be secrets.
        request = next(f"{key.upper()} {path}" for key in (*HTTP_METHODS, "cache") if (path := getattr(step, key)))
        (phase, number), status = places[id(step)], outcome if isinstance(outcome, int) else None
        steps.append({"phase": phase, "step": number, "request": request, "status": status, "seconds": seconds})
        console.say(f"  {phase} {number}: {request} -> {status or '-'} ({seconds * 1000:.0f} ms)")
        if status and seconds > probe.timeout:
            console.note(_SLOW_STEP)

    trial = ProbeTrial(spec, url, _read_secrets(console, secret_options), ca_file, print_step, cache)
    results = []
    for result in trial.run_checks():
        results.append(result)
        parts = (_VERDICTS[result.verdict], TRIAL_CHECKS[result.check], result.reason)
        console.say(Text(": ".join(one.en for one in parts if one.en), "：".join(one.zh for one in parts if one.zh)))
    verdicts = {one.check: one.verdict for one in results}
    if "write" in verdicts and verdicts.get("deleted") is not Verdict.PASS:
        console.note(Text(f"a test record may remain: {trial.mark}", f"可能留有测试记录：{trial.mark}"))
    codes = {Verdict.FAIL: AnswerNo.exit_code, Verdict.UNKNOWN: OutcomeUnknown.exit_code}
    code = min((codes[verdict] for verdict in verdicts.values() if verdict in codes), default=0)
    checks = [{"check": one.check, "verdict": one.verdict, "reason": one.reason.say(console.lang)} for one in results]
    console.print_document({"ok": not code, "exit_code": code, "mark": trial.mark, "checks": checks, "steps": steps})
    return code


def _read_application(source: Path, name: str) -> Application:
    if not name:
        folder = read_application_folder(source)
        if findings := check_probe(DeclaredApplication("", "", folder.spec), folder.places):
            raise TopologyInvalid(findings)
        return folder.spec
    cloud = load_cloud(source)
    if application := find_application(cloud, name):
        return application.spec
    what = Text(f"there is no application {name!r}", f"没有名为 {name!r} 的应用")
    fix = suggest_value(name, [one.current_name for one in list_applications(cloud)])
    raise WrongUsage(what, code="probe-trial-invalid", where="APP", fix=fix)


def _read_secrets(console: Console, options: Sequence[str]) -> dict[str, str]:
    given = {}
    for key, _, file in (option.partition("=") for option in options):
        # The option is not quoted in the error, because someone may have written the secret itself.
        if file != "-" and not (file and Path(file).exists()):
            what = Text("write NAME=FILE, with a file that holds the secret", "请写 名称=文件，密钥须保存在该文件中")
            raise WrongUsage(what, code="probe-trial-invalid", where="--secret")
        given[key] = read_secret_option(console, Path(file), rotate=False) or ""
    return given
