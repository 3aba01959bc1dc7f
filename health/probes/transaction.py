"""Runs an application's probe: checks readiness, writes a test record, reads it back and deletes it."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from enum import StrEnum

from pydantic import JsonValue

from govcloud.parallel import NoAnswer, NotReached
from govcloud.text import Text
from health.probes.application_agent import InstanceState, read_agent
from health.probes.credentials import ProbeCredentials
from health.probes.http_client import RequestTimeouts
from health.probes.step_http import HttpRequest, open_tcp_connection, send_request
from health.probes.step_sender import RunOnHost, StepSender
from health.probes.step_values import StepResponse, StepValues, extract_value, format_value, list_placeholders
from inventories.applications import ApplicationInstance, DeployedApplication
from inventories.connections import is_forwarded
from topology.model.applications import Probe, ProbeStep

__all__ = [
    "Presence",
    "ReadResult",
    "RunOnHost",
    "StepRejected",
    "TransactionProbe",
    "WriteReceipt",
    "can_delete_by_mark",
]

CONNECT_TIMEOUT_S = 2.0
GONE_STATUSES = frozenset({404, 410})
COOKIE = re.compile(r"\s*([!#-'*+.0-9A-Z^-z|~-]{1,256})=([ -:<-~]{0,4096})(?:;|$)")
MAX_COOKIES = 50
TEXT_ABSENT = Text("the response lacks the text that `contains` expects", "响应中没有 `contains` 所要求的文本")
MIN_SECRET_LENGTH, MIN_LOGIN_TOKEN_LENGTH = 8, 16
"""Minimum lengths at which a secret or login token is searched for in values extracted from responses.

Shorter strings, such as a user id, would match by chance.
"""


@dataclass(frozen=True)
class WriteReceipt:
    """An acknowledged probe write: its unique marker and the values extracted from the responses, without secrets."""

    mark: str
    kept: Mapping[str, JsonValue]


class Presence(StrEnum):
    """Whether a test record or file was found. MISSING needs a response from the application; errors give UNKNOWN."""

    PRESENT = "present"
    MISSING = "missing"
    UNKNOWN = "unknown"


@dataclass(frozen=True)
class ReadResult:
    """The result of reading back a test record and its file.

    `file` is None if the probe checks no file. `reason` is empty if everything is present.
    """

    record: Presence
    file: Presence | None
    reason: str


class StepRejected(NoAnswer):
    """The application answered, but not with what the probe expects."""

    code = "probe-step-rejected"


@dataclass
class _ProbeSession:
    """The values and cookies shared by consecutive probe steps against one instance. It is not thread-safe."""

    instance: ApplicationInstance
    timeouts: RequestTimeouts
    values: dict[str, JsonValue]
    cookies: dict[str, str] = field(default_factory=dict)


class TransactionProbe:
    """Runs one application's probe steps. It is thread-safe, and its messages never contain secrets or responses."""

    def __init__(
        self, application: DeployedApplication, credentials: ProbeCredentials, run_on_host: RunOnHost | None = None
    ) -> None:
        self._application, self._probe = application, application.probe or Probe()
        self._sender = StepSender(application, credentials, run_on_host)
        names = application.secret_names
        self._secrets = {
            key: credentials.passwords[name] for key, name in names.items() if name in credentials.passwords
        }
        steps = (*self._probe.login, *self._probe.write, *self._probe.read, *self._probe.cleanup)
        self._declared = frozenset({"mark", *names, *_list_kept_names(steps)})
        self._logins: dict[str, tuple[Mapping[str, JsonValue], Mapping[str, str]]] = {}
        """The values and cookies of the last login, by instance. An entry is replaced, but never changed."""

    def check_ready(self, instance: ApplicationInstance) -> None:
        """Check that an instance serves clients. Raises NoAnswer if it does not.

        Without a readiness path, the agent of a managed application decides. A self-managed application must accept
        a connection on its port or, if it has none, in its database.
        """
        timeouts = RequestTimeouts(CONNECT_TIMEOUT_S, self._probe.timeout)
        if self._probe.ready and self._application.port:
            target = self._sender.find_target(instance)
            status = send_request(target, HttpRequest("GET", self._probe.ready), timeouts).status
            if status // 100 != 2:
                path = self._probe.ready
                raise StepRejected(Text(f"{path} answered HTTP {status}", f"{path} 返回 HTTP {status}"))
        elif self._application.is_managed:
            reading = read_agent(instance.address, timeouts)
            if reading.state is not InstanceState.READY:
                state = f"{reading.state} ({reading.reason})" if reading.reason else reading.state
                raise StepRejected(Text(f"the instance's state is {state}", f"实例状态为 {state}"))
        elif self._application.port and is_forwarded(instance.address):
            # A forwarded port accepts connections even if the host is down, so only a response proves anything.
            send_request(self._sender.find_target(instance), HttpRequest("GET", "/"), timeouts)
        elif self._application.port:
            open_tcp_connection(instance.address, self._application.port, timeouts.connect_s).close()
        else:
            self._send(_ProbeSession(instance, timeouts, {}), ProbeStep(sql="SELECT 1"), writes=False)

    def write(
        self, instance: ApplicationInstance, mark: str, connect_timeout_s: float = CONNECT_TIMEOUT_S
    ) -> WriteReceipt:
        """Write a test record with the unique marker `mark`, and return its receipt once all write steps have
        succeeded.

        Raises NotReached if no write step was sent, so that another instance can be tried. After any other NoAnswer,
        the record may or may not exist.
        """
        if not self._probe.write:
            raise NotReached(Text("the probe has no write steps", "探针没有写入步骤"), code="probe-step-unsupported")
        try:
            session = self._start_session(instance, {"mark": mark}, connect_timeout_s)
        except NoAnswer as error:
            raise NotReached(error.what, code=error.code, is_refused=error.is_refused) from None
        for number, step in enumerate(self._probe.write, 1):
            try:
                self._accept_response(session, step, self._send_logged_in(session, step, writes=True))
            except NoAnswer as error:
                kind = NoAnswer if isinstance(error, NotReached) and number > 1 else type(error)
                raise _add_step_to_error(error, "write", number, kind) from None
        return WriteReceipt(mark, self._select_receipt_values(session))

    def read(self, instance: ApplicationInstance, receipt: WriteReceipt) -> ReadResult:
        """Look for a written record and its file through an instance. A failure makes the result unknown."""
        try:
            session = self._start_session(instance, {**receipt.kept, "mark": receipt.mark})
        except NoAnswer as error:
            return self._summarize_read([], error.what.en)
        return self._summarize_read(*self._run_read_steps(session))

    def clean_up(self, instance: ApplicationInstance, receipt: WriteReceipt) -> None:
        """Delete a written record; one that is already gone is not an error. Raises NoAnswer."""
        if not self._probe.cleanup:
            return
        session = self._start_session(instance, {**receipt.kept, "mark": receipt.mark})
        needed = {name for step in self._probe.cleanup for name in list_placeholders(step)}
        if needed & _list_kept_names(self._probe.read) - set(receipt.kept):
            found, _ = self._run_read_steps(session)
            if found and found[0] is Presence.MISSING:
                return
        for number, step in enumerate(self._probe.cleanup, 1):
            try:
                if number == 1 and _is_lookup(step):
                    if self._explain_absence(session, step) and not step.keep.keys() <= receipt.kept.keys():
                        return
                    continue
                response = self._send_logged_in(session, step, writes=True)
                if response.status not in GONE_STATUSES:
                    self._accept_response(session, step, response)
            except NoAnswer as error:
                raise _add_step_to_error(error, "cleanup", number, type(error)) from None

    def _start_session(
        self, instance: ApplicationInstance, values: Mapping[str, JsonValue], connect_s: float = CONNECT_TIMEOUT_S
    ) -> _ProbeSession:
        timeouts = RequestTimeouts(connect_s, self._probe.timeout)
        session = _ProbeSession(instance, timeouts, {**values, **self._secrets})
        if login := self._logins.get(instance.name):
            session.values.update(login[0])
            session.cookies.update(login[1])
        else:
            self._log_in(session)
        return session

    def _log_in(self, session: _ProbeSession) -> None:
        names = _list_kept_names(self._probe.login)
        session.cookies.clear()
        for name in names:
            session.values.pop(name, None)
        for number, step in enumerate(self._probe.login, 1):
            try:
                self._accept_response(session, step, self._send(session, step, writes=True))
            except NoAnswer as error:
                raise _add_step_to_error(error, "login", number, type(error)) from None
        values = {name: session.values[name] for name in names}
        self._logins[session.instance.name] = (values, dict(session.cookies))

    def _send_logged_in(self, session: _ProbeSession, step: ProbeStep, *, writes: bool) -> StepResponse:
        response = self._send(session, step, writes=writes)
        if response.status == 401 and self._probe.login:
            self._logins.pop(session.instance.name, None)
            self._log_in(session)
            response = self._send(session, step, writes=writes)
        return response

    def _send(self, session: _ProbeSession, step: ProbeStep, *, writes: bool) -> StepResponse:
        values, cookies = StepValues(self._declared, session.values), session.cookies
        response = self._sender.send_step(session.instance, step, values, cookies, session.timeouts, writes=writes)
        for found in filter(None, map(COOKIE.match, response.list_headers("Set-Cookie"))):
            cookies.pop(found[1], None)
            if found[2] and len(cookies) < MAX_COOKIES:
                cookies[found[1]] = found[2]
        return response

    def _accept_response(self, session: _ProbeSession, step: ProbeStep, response: StepResponse) -> None:
        """Check the response to a login, write or cleanup step, and keep its values. Raises NoAnswer."""
        if response.status // 100 not in {2, 3}:
            raise self._reject_response(session, response, _describe_status(response))
        if not self._has_expected_text(session, step, response):
            raise self._reject_response(session, response, TEXT_ABSENT)
        for name, place in step.keep.items():
            if (value := extract_value(response, place)) is None:
                reason = Text(f"the response has no value at {place}", f"响应中 {place} 处没有值")
                raise self._reject_response(session, response, reason)
            session.values[name] = value

    def _reject_response(self, session: _ProbeSession, response: StepResponse, reason: Text) -> StepRejected:
        # Many applications answer an expired session with 403 or a redirect, so the next transaction logs in again.
        if response.status < 500:
            self._logins.pop(session.instance.name, None)
        return StepRejected(reason)

    def _has_expected_text(self, session: _ProbeSession, step: ProbeStep, response: StepResponse) -> bool:
        values = StepValues(self._declared, session.values)
        return step.contains is None or values.fill_text(step.contains) in response.text

    def _run_read_steps(self, session: _ProbeSession) -> tuple[list[Presence], str]:
        """Run the probe's read steps until one fails. Return each step's result, and the reasons for any absence."""
        found: list[Presence] = []
        reasons: list[str] = []
        absent: set[str] = set()
        for number, step in enumerate(self._probe.read, 1):
            try:
                if lacking := sorted(absent & list_placeholders(step)):
                    reason = f"an earlier step found no value for {{{lacking[0]}}}"
                else:
                    reason = self._explain_absence(session, step)
            except NoAnswer as error:
                reasons.append(f"read step {number}: {error.what.en}")
                break
            found.append(Presence.MISSING if reason else Presence.PRESENT)
            reasons += [f"read step {number}: {reason}"] if reason else []
            absent |= set(step.keep) - set(session.values)
        return found, "; ".join(reasons)

    def _explain_absence(self, session: _ProbeSession, step: ProbeStep) -> str:
        """Run a read step and return why the record is missing, or "" if it is present. Raises NoAnswer."""
        response = self._send_logged_in(session, step, writes=False)
        if response.status in GONE_STATUSES:
            return _describe_status(response).en
        if response.status // 100 != 2:
            raise self._reject_response(session, response, _describe_status(response))
        if response.body is None:
            return "the statement returned no row"
        if not self._has_expected_text(session, step, response):
            return TEXT_ABSENT.en
        kept = {name: extract_value(response, place) for name, place in step.keep.items()}
        session.values.update({name: value for name, value in kept.items() if value is not None})
        return ""

    def _summarize_read(self, found: list[Presence], reason: str) -> ReadResult:
        steps = self._probe.read
        padded = [*found, *[Presence.UNKNOWN] * (len(steps) - len(found))]
        record, file = (
            _combine_presences([one for step, one in zip(steps, padded, strict=True) if step.counts == counts])
            for counts in ("record", "file")
        )
        return ReadResult(record or file or Presence.UNKNOWN, file, reason if steps else "the probe has no read steps")

    def _select_receipt_values(self, session: _ProbeSession) -> dict[str, JsonValue]:
        """Return the values extracted by the write steps, except any that contain a secret, cookie or login token."""
        logins = (format_value(session.values[name]) for name in _list_kept_names(self._probe.login))
        private = [text for text in (*logins, *session.cookies.values()) if len(text) >= MIN_LOGIN_TOKEN_LENGTH]
        private += [secret for secret in self._secrets.values() if len(secret) >= MIN_SECRET_LENGTH]
        kept = {name: session.values[name] for name in sorted(_list_kept_names(self._probe.write))}
        return {
            name: value
            for name, value in kept.items()
            if value not in self._secrets.values() and not any(text in format_value(value) for text in private)
        }


def can_delete_by_mark(probe: Probe) -> bool:
    """Return whether the cleanup steps need no receipt, so that they can delete a write that was never answered."""
    unknown = _list_kept_names((*probe.write, *probe.read))
    for step in probe.cleanup:
        if unknown & list_placeholders(step):
            return False
        if _is_lookup(step):
            unknown -= step.keep.keys()
    return any("mark" in list_placeholders(step) for step in probe.cleanup)


def _is_lookup(step: ProbeStep) -> bool:
    """Return whether a cleanup step searches for the record by its mark, and saves values such as its ID."""
    return bool(step.get and step.keep) and "{mark}" in (step.contains or "")


def _list_kept_names(steps: Iterable[ProbeStep]) -> set[str]:
    return {name for step in steps for name in step.keep}


def _combine_presences(found: list[Presence]) -> Presence | None:
    return next((one for one in (Presence.MISSING, Presence.UNKNOWN, Presence.PRESENT) if one in found), None)


def _describe_status(response: StepResponse) -> Text:
    return Text(f"the application answered HTTP {response.status}", f"应用返回 HTTP {response.status}")


def _add_step_to_error(error: NoAnswer, phase: str, number: int, kind: type[NoAnswer]) -> NoAnswer:
    what = Text(f"{phase} step {number}: {error.what.en}", f"{phase} 第 {number} 步：{error.what.zh}")
    return kind(what, code=error.code, is_refused=error.is_refused)
