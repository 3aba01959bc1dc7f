"""Smoke-tests every service of a cloud after it has been configured."""

from collections.abc import Collection
from dataclasses import dataclass
from typing import Any

from govcloud.errors import AnswerNo, GovcloudError, OutsideFailed
from govcloud.text import Text
from health.probes.credentials import ProbeCredentials
from health.probes.http_client import ProbeClient
from health.probes.step_sender import RunOnHost
from health.service_checks import load_service_checks
from health.smoke_tests.context import SmokeTestContext
from health.smoke_tests.runner import run_smoke_tests
from health.verdicts import CheckResult, Verdict, exit_code_for
from inventories.fleet import Fleet, HostVariables

REQUEST_TIMEOUT_S = 5.0
"""Timeout for a single request of a smoke test."""
SMOKE_TEST_TIMEOUT_S = 60.0
"""Timeout for all smoke tests together; after a change, health checks and replicas need time to converge."""
SMOKE_TESTS = tuple(
    sorted((rule for kind in load_service_checks() for rule in kind.smoke_tests), key=lambda rule: rule.id)
)


@dataclass(frozen=True)
class VerifyReport:
    """The results of the smoke tests, ordered by rule id."""

    rows: tuple[CheckResult, ...]

    @property
    def exit_code(self) -> int:
        """1 if a smoke test failed, 5 if none failed but a result is unknown, and otherwise 0."""
        return exit_code_for(result.verdict for result in self.rows)

    @property
    def messages(self) -> tuple[GovcloudError, ...]:
        """Return one error for each smoke test that failed or has an unknown result."""
        return tuple(_to_error(result) for result in self.rows if result.verdict in {Verdict.FAIL, Verdict.UNKNOWN})

    def document(self) -> dict[str, Any]:
        return {
            "ok": self.exit_code == 0,
            "exit_code": self.exit_code,
            "rows": [result.document() for result in self.rows],
        }


def verify_services(
    hosts: HostVariables,
    keys: ProbeCredentials,
    seconds: float = SMOKE_TEST_TIMEOUT_S,
    only: Collection[str] = (),
    run_on_host: RunOnHost | None = None,
) -> VerifyReport:
    """Run the smoke tests of a deployed cloud in parallel, delete their test data, and return the results.

    `hosts` holds each host's Ansible variables, and `keys` the certificates and passwords that the tests use. Failing
    tests are retried for about `seconds`.

    `only` limits the tests to the named services. Naming a `dns` service also selects the self-managed applications
    (those that departments install themselves) that use it. `run_on_host` runs a command on a host, and is needed to
    test an application whose probe is a command.
    """
    fleet = Fleet.from_variables(hosts)
    tools = SmokeTestContext(
        fleet, keys, ProbeClient(keys, REQUEST_TIMEOUT_S), REQUEST_TIMEOUT_S, run_on_host=run_on_host
    )
    subjects = {
        *only,
        *(one.name for one in fleet.list_applications() if not one.is_managed and one.dns_service in only),
    }
    tests = [test for rule in SMOKE_TESTS for test in rule.evaluate(tools) if not only or test.subject in subjects]
    results = run_smoke_tests(tuple(tests), seconds)
    return VerifyReport((*results, *tools.delete_test_data()))


def _to_error(result: CheckResult) -> GovcloudError:
    where = f"{result.subject} ({result.where})" if result.where else result.subject
    fix = Text(
        "run govcloud status to find the cause, then deploy again", "请用 govcloud status 查明原因，然后重新执行 deploy"
    )
    kind = AnswerNo if result.verdict is Verdict.FAIL else OutsideFailed
    return kind(
        Text(f"{result.rule} {result.message.en}", f"{result.rule} {result.message.zh}"),
        code="smoke-test-not-passed",
        where=where,
        fix=fix,
    )
