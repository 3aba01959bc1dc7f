"""The table of checks behind `status --readiness`, and their report."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any, NamedTuple

from govcloud.errors import GovcloudError, convert_os_error
from govcloud.text import Text
from health.verdicts import Verdict, combine_verdicts, exit_code_for
from operations.readiness import access, data, routine
from operations.readiness.evidence import ReadinessProblem, RecoveryEvidence
from operations.readiness.restore_times import RestorePrediction, predict_restores


class ReadinessCheck(NamedTuple):
    """One condition for a recovery. `name` appears in JSON and in metrics, so it cannot change."""

    name: str
    find_problems: Callable[[RecoveryEvidence], Iterator[ReadinessProblem]]
    requirement: Text


CHECKS = tuple(
    ReadinessCheck(name, find_problems, Text(en, zh))
    for name, find_problems, en, zh in (
        ("backend", access.check_backend, "Every replica of the state backend is current.", "状态后端的副本均为最新。"),
        ("topology", access.check_topology, "This topology is the deployed one.", "本机的拓扑即已部署的拓扑。"),
        ("secrets", access.check_secrets, "This machine can decrypt the secrets.", "本机能够解密密钥。"),
        ("approvers", access.check_approvers, "Two people besides the operator can sign.", "除操作员外有两人能签名。"),
        ("power-off", access.check_power_off, "A lost site can be confirmed to be off.", "能确认失联中心已断电。"),
        ("ssh", access.check_ssh, "This machine can log in to the DR site's hosts.", "本机能登录灾备中心的主机。"),
        ("nova", access.check_nova, "This machine can use the DR site's Nova.", "本机能使用灾备中心的 Nova。"),
        ("replicas", data.check_dr_services, "The DR site's replicas are healthy.", "灾备中心的副本健康。"),
        ("backups", data.check_backups, "The DR site has fresh backups.", "灾备中心有最新的备份。"),
        ("restores", data.check_restore_tests, "Those backups were restored lately.", "这些备份近期做过恢复测试。"),
        ("space", data.check_diverged_space, "There is room to save diverged writes.", "有空间保存分叉的写入。"),
        ("protection", data.check_protection, "Every application is protected.", "每个应用均已保护。"),
        ("renewal", routine.check_renewal, "The timer renews the certificates.", "定时器按时续期证书。"),
        ("drills", routine.check_drills, "Drills run on schedule and pass.", "演练按时执行并通过。"),
        ("alerts", routine.check_alerts, "Alerts reach their receivers.", "告警能送达接收方。"),
    )
)


class ReadinessResult(NamedTuple):
    check: ReadinessCheck
    problems: tuple[ReadinessProblem, ...]

    @property
    def verdict(self) -> Verdict:
        worst = combine_verdicts(problem.verdict for problem in self.problems)
        return Verdict.WARNING if self.problems and worst is Verdict.PASS else worst


@dataclass(frozen=True)
class ReadinessReport:
    """The result of `govcloud status --readiness`. As in `status`, a warning does not change the exit code."""

    cloud: str
    results: tuple[ReadinessResult, ...]
    restore_times: tuple[RestorePrediction, ...] = ()

    @property
    def exit_code(self) -> int:
        return exit_code_for(result.verdict for result in self.results)

    def document(self) -> dict[str, Any]:
        checks = {
            result.check.name: {
                "verdict": str(result.verdict),
                "requirement": result.check.requirement._asdict(),
                "problems": [
                    {"verdict": str(verdict), "where": where, "message": message._asdict(), "fix": fix._asdict()}
                    for verdict, where, message, fix in result.problems
                ],
            }
            for result in self.results
        }
        return {
            "ok": not self.exit_code,
            "exit_code": self.exit_code,
            "cloud": self.cloud,
            "checks": checks,
            "restore_times": [one.document() for one in self.restore_times],
        }


def judge_readiness(evidence: RecoveryEvidence) -> ReadinessReport:
    results = tuple(run_check(check, evidence) for check in CHECKS)
    return ReadinessReport(evidence.workspace.cloud.name, results, predict_restores(evidence))


def run_check(check: ReadinessCheck, evidence: RecoveryEvidence) -> ReadinessResult:
    """Run one check. If it cannot finish, it is unknown, and keeps the problems that it has already found."""
    problems: list[ReadinessProblem] = []
    try:
        problems.extend(check.find_problems(evidence))
    except (GovcloudError, OSError) as cause:
        error = convert_os_error(cause) if isinstance(cause, OSError) else cause
        problems.append(ReadinessProblem(Verdict.UNKNOWN, error.where, error.what, error.fix))
    return ReadinessResult(check, tuple(dict.fromkeys(problems)))
