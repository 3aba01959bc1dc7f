"""Runs an application's probe: checks readiness, writes a test record, reads it back and deletes it."""

import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from functools import partial
from urllib.parse import unquote

from pydantic import JsonValue

from govcloud.parallel import NoAnswer, NotReached
from govcloud.polling import poll
from govcloud.text import Text
from health.probes import step_responses as responses
from health.probes.application_agent import InstanceState, read_agent
from health.probes.credentials import ProbeCredentials
from health.probes.http_client import RequestTimeouts
from health.probes.step_http import HttpRequest, open_tcp_connection, send_request
from health.probes.step_sender import RunOnHost, StepSender
from health.probes.step_timeouts import StepTimeouts
from health.probes.step_values import (
    StepResponse,
    StepValues,
    format_value,
    is_lookup,
    list_kept_names,
    list_placeholders,
)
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
]

CONNECT_TIMEOUT_S = 2.0
GONE_STATUSES = frozenset({404, 410})
CONFIRM_PAUSE_S = 0.5
_TOKEN_PLACES = ("cookie:", "html:", "after:")
TEXT_ABSENT = Text("the response lacks the text that `contains` expects", "响应中没有 `contains` 所要求的文本")
REDIRECTED_TO_LOGIN = Text("the application redirected to its login page", "应用重定向到了登录页")
EMPTY_FILE = Text("the response is empty, so the file may only be unreadable", "响应为空，文件可能只是无法读取")
NOT_UNDERSTOOD = Text(
    "the response has neither the record nor a sign that it is missing (see the step's `missing`)",
    "响应中既没有该记录，也未表明其不存在（见步骤的 `missing`）",
)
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


def summarize_read(steps: Sequence[ProbeStep], found: list[Presence], reason: str) -> ReadResult:
    """Combine the results of the read steps. Those that did not run are unknown."""
    padded = [*found, *[Presence.UNKNOWN] * (len(steps) - len(found))]
    record, file = (
        _combine_presences([one for step, one in zip(steps, padded, strict=True) if step.counts == counts])
        for counts in ("record", "file")
    )
    return ReadResult(record or file or Presence.UNKNOWN, file, reason if steps else "the probe has no read steps")


def _combine_presences(found: list[Presence]) -> Presence | None:
    return next((one for one in (Presence.MISSING, Presence.UNKNOWN, Presence.PRESENT) if one in found), None)


class StepRejected(NoAnswer):
    """The application answered, but not with what the probe expects."""

    code = "probe-step-rejected"


@dataclass
class _ProbeSession:
    """The values and cookies shared by consecutive probe steps against one instance. It is not thread-safe."""

    instance: ApplicationInstance
    connect_s: float
    values: dict[str, JsonValue]
    cookies: dict[str, str] = field(default_factory=dict)
    is_login_new: bool = False


StepObserver = Callable[[ProbeStep, int | NoAnswer, float], None]
"""Takes each step that was sent, with its status or its error, and its duration in seconds."""


class TransactionProbe:
    """Runs one application's probe steps. It is thread-safe, and its messages never contain secrets or responses."""

    def __init__(
        self,
        application: DeployedApplication,
        credentials: ProbeCredentials,
        run_on_host: RunOnHost | None = None,
        observe: StepObserver = lambda *_: None,
        *,
        warm_up_s: float = 0.0,
    ) -> None:
        self._application, self._probe, self._observe = application, application.probe or Probe(), observe
        self._sender = StepSender(application, credentials, run_on_host)
        self._timeouts = StepTimeouts(self._probe.timeout, warm_up_s)
        names = application.secret_names
        self._secrets = {
            key: credentials.passwords[name] for key, name in names.items() if name in credentials.passwords
        }
        steps = (step for _, _, step in self._probe.list_steps())
        self._declared = frozenset({"mark", *names, *list_kept_names(steps)})
        self._logins: dict[str, tuple[Mapping[str, JsonValue], Mapping[str, str]]] = {}
        """The values and cookies of the last login, by instance. An entry is replaced, but never changed."""

    def check_ready(self, instance: ApplicationInstance) -> None:
        """Check that an instance serves clients. Raises NoAnswer if it does not.

        Without a readiness path, the agent of a managed application decides. A self-managed application must accept
        a connection on its port or, if it has none, in its database.
        """
        timeouts = RequestTimeouts(CONNECT_TIMEOUT_S, self._probe.timeout)
        if self._probe.ready and self._application.port:
            send = partial(send_request, self._sender.find_target(instance), HttpRequest("GET", self._probe.ready))
            response = self._timeouts.run_step(instance.name, CONNECT_TIMEOUT_S, send)
            if reason := responses.find_unready_reason(self._probe.ready, response):
                raise StepRejected(reason)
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
            self._send(_ProbeSession(instance, CONNECT_TIMEOUT_S, {}), ProbeStep(sql="SELECT 1"), writes=False)

    def write(
        self, instance: ApplicationInstance, mark: str, connect_timeout_s: float = CONNECT_TIMEOUT_S
    ) -> WriteReceipt:
        """Write a test record with the unique marker `mark`, and return its receipt once it is known to be stored.

        Raises NotReached if no write step was sent, so that another instance can be tried. After any other NoAnswer,
        the record may or may not exist.
        """
        if not self._probe.write:
            raise NotReached(Text("the probe has no write steps", "探针没有写入步骤"), code="probe-step-unsupported")
        try:
            session = self._start_session(instance, {"mark": mark}, connect_timeout_s)
        except NoAnswer as error:
            raise NotReached(error.what, code=error.code, is_refused=error.is_refused) from None
        if (doubtful := self._run_write_steps(session)) and self._probe.read:
            self._confirm_write(session, next(filter(responses.read_stated_error, doubtful), doubtful[-1]))
        return WriteReceipt(mark, self._select_receipt_values(session))

    def read(self, instance: ApplicationInstance, receipt: WriteReceipt) -> ReadResult:
        """Look for a written record and its file through an instance. A failure makes the result unknown."""
        try:
            session = self._start_session(instance, {**receipt.kept, "mark": receipt.mark})
        except NoAnswer as error:
            return summarize_read(self._probe.read, [], error.what.en)
        return summarize_read(self._probe.read, *self._run_read_steps(session))

    def clean_up(self, instance: ApplicationInstance, receipt: WriteReceipt) -> None:
        """Delete a written record; one that is already gone is not an error. Raises NoAnswer."""
        if not self._probe.cleanup:
            return
        session = self._start_session(instance, {**receipt.kept, "mark": receipt.mark})
        needed = {name for step in self._probe.cleanup for name in list_placeholders(step)}
        if needed & list_kept_names(self._probe.read) - set(receipt.kept):
            found, _ = self._run_read_steps(session)
            if found and found[0] is Presence.MISSING:
                return
        for number, step in enumerate(self._probe.cleanup, 1):
            try:
                if number == 1 and is_lookup(step):
                    if self._explain_absence(session, step) and not step.keep.keys() <= receipt.kept.keys():
                        return
                    continue
                response = self._send(session, step, writes=True)
                is_refused = responses.is_logged_out(response) or responses.read_stated_error(response)
                if is_refused and self._renew_login(session):
                    response = self._send(session, step, writes=True)
                if response.status not in GONE_STATUSES:
                    self._accept_response(session, step, response)
            except NoAnswer as error:
                raise _add_step_to_error(error, "cleanup", number, type(error)) from None

    def _start_session(
        self, instance: ApplicationInstance, values: Mapping[str, JsonValue], connect_s: float = CONNECT_TIMEOUT_S
    ) -> _ProbeSession:
        session = _ProbeSession(instance, connect_s, {**values, **self._secrets})
        if login := self._logins.get(instance.name):
            session.values.update(login[0])
            session.cookies.update(login[1])
        else:
            self._log_in(session)
        return session

    def _log_in(self, session: _ProbeSession) -> None:
        names = list_kept_names(self._probe.login)
        session.cookies.clear()
        for name in names:
            session.values.pop(name, None)
        for number, step in enumerate(self._probe.login, 1):
            try:
                response = self._send(session, step, writes=True, is_login=True)
                self._accept_response(session, step, response, is_login=True)
                if number == len(self._probe.login) and responses.is_failed_login(step, response):
                    raise self._reject_response(session, response, responses.describe_status(response))
            except NoAnswer as error:
                raise _add_step_to_error(error, "login", number, type(error)) from None
        values = {name: session.values[name] for name in names}
        self._logins[session.instance.name] = (values, dict(session.cookies))
        session.is_login_new = True

    def _renew_login(self, session: _ProbeSession) -> bool:
        """Log in again, unless there are no login steps or this session has just done so. Return whether it did."""
        if session.is_login_new or not self._probe.login:
            return False
        self._logins.pop(session.instance.name, None)
        self._log_in(session)
        return True

    def _run_write_steps(self, session: _ProbeSession) -> list[StepResponse]:
        """Run the write steps, and return the responses that do not prove the write. Raises NoAnswer."""
        steps, doubtful = self._probe.write, []
        for number, step in enumerate(steps, 1):
            try:
                response = self._send(session, step, writes=True)
                if responses.is_logged_out(response) and self._renew_login(session):
                    # The earlier steps may have fetched a CSRF token, which belonged to the old session.
                    for earlier in (one for one in steps[: number - 1] if one.get and one.keep):
                        self._accept_response(session, earlier, self._send(session, earlier, writes=True))
                    response = self._send(session, step, writes=True)
                self._accept_response(session, step, response)
            except NoAnswer as error:
                kind = NoAnswer if isinstance(error, NotReached) and number > 1 else type(error)
                raise _add_step_to_error(error, "write", number, kind) from None
            if not ((step.get and number < len(steps)) or responses.proves_write(step, response)):
                doubtful.append(response)
        return doubtful

    def _confirm_write(self, session: _ProbeSession, response: StepResponse) -> None:
        """Read back a write whose responses could also have been errors. Raises StepRejected unless it is found."""
        reason = ""
        for _ in poll(self._probe.timeout, CONFIRM_PAUSE_S):
            found, reason = self._run_read_steps(session)
            if not reason:
                return
            if len(found) < len(self._probe.read):
                break
        answered = responses.add_stated_code(Text("the write was answered", "写入已有应答"), response)
        raise StepRejected(
            Text(f"{answered.en}, but could not be read back: {reason}", f"{answered.zh}，但未能读回：{reason}")
        )

    def _send(self, session: _ProbeSession, step: ProbeStep, *, writes: bool, is_login: bool = False) -> StepResponse:
        values, began = StepValues(self._declared, session.values, self._probe.encoding), time.monotonic()
        send = partial(self._sender.send_step, session.instance, step, values, session.cookies, writes=writes)
        try:
            response = self._timeouts.run_step((session.instance.name, id(step)), session.connect_s, send)
        except NoAnswer as error:
            self._observe(step, error, time.monotonic() - began)
            raise
        self._observe(step, response.status, time.monotonic() - began)
        responses.update_cookies(session.cookies, response)
        return response if is_login else responses.apply_stated_refusal(step, response, str(session.values.get("mark")))

    def _accept_response(
        self, session: _ProbeSession, step: ProbeStep, response: StepResponse, *, is_login: bool = False
    ) -> None:
        """Check the response to a login, write or cleanup step, and keep its values. Raises NoAnswer."""
        if response.status // 100 not in {2, 3}:
            raise self._reject_response(session, response, responses.describe_status(response))
        if not is_login and responses.is_logged_out(response):
            raise self._reject_response(session, response, REDIRECTED_TO_LOGIN)
        if step.contains and not self._has_text(session, response, step.contains):
            raise self._reject_response(session, response, TEXT_ABSENT)
        for name, place in step.keep.items():
            if (value := responses.extract_value(response, place, session.cookies, self._probe.encoding)) is None:
                reason = Text(f"the response has no value at {place}", f"响应中 {place} 处没有值")
                raise self._reject_response(session, response, reason)
            session.values[name] = value

    def _reject_response(self, session: _ProbeSession, response: StepResponse, reason: Text) -> StepRejected:
        # Many applications answer an expired session with 403 or a redirect, so the next transaction logs in again.
        if response.status < 500:
            self._logins.pop(session.instance.name, None)
        return StepRejected(responses.add_stated_code(reason, response))

    def _has_text(self, session: _ProbeSession, response: StepResponse, template: str) -> bool:
        return responses.has_text(response, StepValues(self._declared, session.values).fill_text(template))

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
        response = self._send(session, step, writes=False)
        data = responses.remove_quoted_path(response) if step.is_http else response
        is_found = response.status // 100 == 2 and self._has_text(session, data, step.contains or "")
        # Without a session, an application may answer with any status or page.
        is_doubtful = not is_found or (not step.contains and responses.read_stated_error(response))
        if is_doubtful and response.status < 500 and step.is_http and self._renew_login(session):
            return self._explain_absence(session, step)
        if response.status in GONE_STATUSES:
            return responses.describe_status(response).en
        if response.status // 100 != 2:
            raise self._reject_response(session, response, responses.describe_status(response))
        return self._judge_body(session, step, response, is_found=is_found)

    def _judge_body(self, session: _ProbeSession, step: ProbeStep, response: StepResponse, *, is_found: bool) -> str:
        """Keep the values of a successful read step, or return why the record is missing. Raises NoAnswer."""
        if response.body is None:
            return "the statement returned no row"
        is_plain = bool(step.sql) or responses.read_stated_error(response) in {0, *GONE_STATUSES}
        is_understood = self._has_text(session, response, step.missing) if step.missing else is_plain
        if not is_found:
            if step.counts == "file" and step.is_http and not response.text.strip():
                raise StepRejected(EMPTY_FILE)
            if not is_understood:
                raise self._reject_response(session, response, NOT_UNDERSTOOD)
            return TEXT_ABSENT.en
        for name, place in step.keep.items():
            if (value := responses.extract_value(response, place, session.cookies, self._probe.encoding)) is not None:
                session.values[name] = value
            elif not (step.contains or is_plain or is_understood):
                raise self._reject_response(session, response, NOT_UNDERSTOOD)
        return ""

    def _select_receipt_values(self, session: _ProbeSession) -> dict[str, JsonValue]:
        """Return the values extracted by the write steps, except any that contain a secret, cookie or login token."""
        logins = (format_value(session.values[name]) for name in list_kept_names(self._probe.login))
        private = [text for text in (*logins, *session.cookies.values()) if len(text) >= MIN_LOGIN_TOKEN_LENGTH]
        private += [unquote(text) for text in private]
        private += [secret for secret in self._secrets.values() if len(secret) >= MIN_SECRET_LENGTH]
        # A hidden field or a cookie is usually a CSRF token, which is kept only if a later phase needs it.
        later = {name for step in (*self._probe.read, *self._probe.cleanup) for name in list_placeholders(step)}
        places = {name: place for step in self._probe.write for name, place in step.keep.items()}
        names = (name for name in sorted(places) if name in later or not places[name].startswith(_TOKEN_PLACES))
        kept = {name: session.values[name] for name in names}
        return {
            name: value
            for name, value in kept.items()
            if value not in self._secrets.values() and not any(text in format_value(value) for text in private)
        }


def _add_step_to_error(error: NoAnswer, phase: str, number: int, kind: type[NoAnswer]) -> NoAnswer:
    what = Text(f"{phase} step {number}: {error.what.en}", f"{phase} 第 {number} 步：{error.what.zh}")
    return kind(what, code=error.code, is_refused=error.is_refused)
