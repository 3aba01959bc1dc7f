"""Tries an application's probe against a URL, for `govcloud app probe`. It needs no deployed cloud."""

import json
import re
import secrets
import ssl
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from urllib.parse import urlsplit

from govcloud.errors import InputInvalid, WrongUsage
from govcloud.parallel import NoAnswer, NotReached
from govcloud.text import NOTHING, Text
from health.probes.credentials import ProbeCredentials
from health.probes.http_client import DEFAULT_PORTS
from health.probes.step_timeouts import WARM_UP_S
from health.probes.step_values import can_delete_by_mark, list_kept_names, list_placeholders
from health.probes.transaction import Presence, RunOnHost, StepObserver, TransactionProbe, WriteReceipt
from health.verdicts import Verdict
from inventories.applications import ApplicationInstance, DeployedApplication
from playbooks.host.applications.cache_keys import read_cache_key
from topology.model.applications import Application, Probe, ProbeStep

_USE_LAB = Text("try `sql` and `command` steps by deploying to a lab", "请部署到实验环境以试验 sql 与 command 步骤")
TRIAL_CHECKS = {
    "ready": Text("the application is ready", "应用已就绪"),
    "write": Text("a test record is written", "写入测试记录"),
    "read": Text("the record is read back", "读回该记录"),
    "control": Text("a record that was never written is missing", "从未写入的记录被判为缺失"),
    "cleanup": Text("the record is deleted", "删除该记录"),
    "deleted": Text("the deleted record is missing", "已删除的记录被判为缺失"),
}


@dataclass(frozen=True)
class TrialResult:
    """The result of one of TRIAL_CHECKS. `reason` is empty if it passed."""

    check: str
    verdict: Verdict = Verdict.PASS
    reason: Text = NOTHING


class ProbeTrial:
    """One run of a probe against a URL. Raises WrongUsage or InputInvalid before anything is sent."""

    def __init__(
        self,
        spec: Application,
        url: str,
        given: Mapping[str, str],
        ca_file: Path | None,
        observe: StepObserver,
        cache: str = "",
    ) -> None:
        whole = spec.probe or Probe()
        self._spec = probe = _select_local_steps(whole, given, has_cache=bool(cache))
        caches = [key for key, need in spec.needs.items() if need.cache][:1]
        replaced = list_kept_names(whole.login) - list_kept_names(probe.login)
        declared = [*(key for key, need in spec.needs.items() if need.secret), *caches, *replaced]
        _require_secrets(probe, declared, given)
        read_cache = _create_cache_reader(cache, given.get(caches[0], "")) if cache and caches else None
        host, port, is_tls = _parse_url(url)
        self._instance = ApplicationInstance(host, "", host, active=True)
        application = DeployedApplication(
            name=host, title=NOTHING, tier=spec.tier, is_managed=False, is_single_instance=False, dns_service="",
            dns_name=host, port=port, tls=is_tls, user="", instances=(self._instance,), databases={},
            secret_names={key: key for key in declared}, services=(), probe=probe,
        )  # fmt: skip
        credentials = ProbeCredentials(_read_authorities(ca_file) if is_tls else "", passwords=given)
        self._probe = TransactionProbe(application, credentials, read_cache, observe, warm_up_s=WARM_UP_S)
        self.mark = f"govcloud-trial-{secrets.token_hex(8)}"

    def run_checks(self) -> Iterator[TrialResult]:
        """Yield the result of each check. The test record is deleted also after a failure or an interruption."""
        probe, instance = self._probe, self._instance
        yield (ready := _attempt("ready", partial(probe.check_ready, instance)))
        if ready.verdict is not Verdict.PASS or not self._spec.write:
            return
        try:
            receipt = probe.write(instance, self.mark)
        except (NoAnswer, KeyboardInterrupt) as error:
            if not isinstance(error, NotReached) and can_delete_by_mark(self._spec):
                _attempt("cleanup", partial(probe.clean_up, instance, WriteReceipt(self.mark, {})))
            if isinstance(error, KeyboardInterrupt):
                raise
            yield TrialResult("write", Verdict.FAIL, error.what)
            return
        try:
            yield TrialResult("write")
            yield self._expect("read", receipt, Presence.PRESENT)
            unwritten = replace(receipt, mark=f"govcloud-trial-{secrets.token_hex(8)}")
            yield self._expect("control", unwritten, Presence.MISSING)
        finally:
            cleanup = _attempt("cleanup", partial(probe.clean_up, instance, receipt))
        if self._spec.cleanup:
            yield cleanup
            if cleanup.verdict is Verdict.PASS:
                yield self._expect("deleted", receipt, Presence.MISSING)

    def _expect(self, check: str, receipt: WriteReceipt, wanted: Presence) -> TrialResult:
        found = self._probe.read(self._instance, receipt)
        # Many applications keep the file of a deleted record for a while.
        states = {found.record} if check == "deleted" else {found.record, found.file or found.record}
        if states == {wanted}:
            return TrialResult(check)
        reason = Text(found.reason, found.reason) if found.reason else Text("the probe found it", "探针找到了该记录")
        return TrialResult(check, Verdict.UNKNOWN if Presence.UNKNOWN in states else Verdict.FAIL, reason)


def _attempt(check: str, action: Callable[[], None]) -> TrialResult:
    try:
        action()
    except NoAnswer as error:
        return TrialResult(check, Verdict.FAIL, error.what)
    return TrialResult(check)


def _create_cache_reader(address: str, password: str) -> RunOnHost:
    """Return a function that answers `cache` steps as a host does, from the server at HOST:PORT. Raises WrongUsage."""
    found = re.fullmatch(r"([\w.-]+|\[[0-9a-fA-F:]+\]):([0-9]{1,5})", address)
    if not found or not 0 < int(found[2]) < 1 << 16:
        what = Text("write HOST:PORT, such as 127.0.0.1:6379", "请写 HOST:PORT，例如 127.0.0.1:6379")
        fix = Text("give any password with --secret NEED=FILE", "如有密码，请用 --secret 依赖名=文件 提供")
        raise WrongUsage(what, code="probe-trial-invalid", where="--cache", fix=fix)
    server = (found[1].strip("[]"), int(found[2]))

    def read_key(_host: str, _argv: Sequence[str], stdin: str, _seconds: float) -> str:
        request = json.loads(stdin)
        return json.dumps(read_cache_key(server, password, request["key"], request["timeout"]))

    return read_key


def _select_login_steps(probe: Probe, given: Mapping[str, str], *, has_cache: bool) -> Iterator[ProbeStep]:
    """Yield the login steps that can run here. Raises InputInvalid for another step, unless its values are given."""
    for number, step in enumerate(probe.login, 1):
        if step.is_http or (step.cache and has_cache):
            yield step
        elif not step.keep or step.keep.keys() - given.keys():
            options = "--cache HOST:PORT" if step.cache else " ".join(f"--secret {name}=FILE" for name in step.keep)
            what = Text(f"login step {number} does not use HTTP", f"login 第 {number} 步不使用 HTTP")
            fix = Text(f"give {options}, or deploy to a lab", f"请提供 {options}，或部署到实验环境")
            raise InputInvalid(what, code="probe-trial-unsupported", where="probe", fix=fix if options else _USE_LAB)


def _select_local_steps(probe: Probe, given: Mapping[str, str], *, has_cache: bool) -> Probe:
    """Return the probe, without its cleanup if that needs a database or a host. Raises InputInvalid for other steps."""
    phases = {phase for phase, _, step in probe.list_steps() if not step.is_http} - {"login"}
    if phases - {"cleanup"} or not (probe.write or probe.ready):
        what = Text("the application has no probe that uses only HTTP", "该应用没有仅使用 HTTP 的探针")
        raise InputInvalid(what, code="probe-trial-unsupported", where="probe", fix=_USE_LAB)
    login = tuple(_select_login_steps(probe, given, has_cache=has_cache))
    return probe.model_copy(update={"login": login, "cleanup": () if phases else probe.cleanup})


def _require_secrets(probe: Probe, declared: list[str], given: Mapping[str, str]) -> None:
    steps = (*(step for _, _, step in probe.list_steps()), ProbeStep(headers=probe.headers))
    used = {name for step in steps for name in list_placeholders(step)}.intersection(declared)
    if wrong := sorted((used - given.keys()) | (given.keys() - set(declared))):
        names = ", ".join(sorted(used)) or "-"
        what = Text(f"a secret is missing or not declared: {wrong[0]}", f"密钥缺失或未声明：{wrong[0]}")
        fix = Text(f"give --secret NAME=FILE for each of: {names}", f"请为以下各项提供 --secret 名称=文件：{names}")
        raise WrongUsage(what, code="probe-trial-invalid", where="--secret", fix=fix)


def _parse_url(url: str) -> tuple[str, int, bool]:
    with suppress(ValueError):
        parts = urlsplit(url)
        is_origin = not (parts.path.strip("/") or parts.query or parts.username)
        if parts.scheme in DEFAULT_PORTS and parts.hostname and is_origin:
            port = parts.port or DEFAULT_PORTS[parts.scheme]
            return parts.hostname.encode("idna").decode(), port, parts.scheme == "https"
    what = Text("the URL needs a scheme and a host, and no account or path", "URL 须含协议与主机，且不含账号与路径")
    fix = Text("for example http://127.0.0.1:8000", "例如 http://127.0.0.1:8000")
    raise WrongUsage(what, code="probe-trial-invalid", where="--url", fix=fix)


def _read_authorities(ca_file: Path | None) -> str:
    """Return the certificates in a file, by default those that this machine trusts, as PEM."""
    try:
        context = ssl.create_default_context(cafile=ca_file)
    except OSError as error:
        what = Text("this is not a readable file of PEM certificates", "这不是可读的 PEM 证书文件")
        raise WrongUsage(what, code="probe-trial-invalid", where=f"--ca-file {ca_file}") from error
    if ca_file:
        return ca_file.read_text(encoding="ascii", errors="ignore")
    return "".join(map(ssl.DER_cert_to_PEM_cert, context.get_ca_certs(binary_form=True)))
