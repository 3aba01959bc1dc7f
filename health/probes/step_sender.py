"""Sends one step of an application's probe to an instance: an HTTP request, SQL statement, command or cache read."""

import json
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from urllib.parse import urlencode

from urllib3 import encode_multipart_formdata

from govcloud.parallel import NoAnswer, NotReached
from govcloud.text import Text
from health.probes.credentials import ProbeCredentials
from health.probes.http_client import RequestTimeouts
from health.probes.step_http import (
    HttpRequest,
    HttpTarget,
    create_application_tls_context,
    open_tcp_connection,
    send_request,
)
from health.probes.step_sql import list_proxy_logins, run_statement
from health.probes.step_uploads import MEDIA_TYPES, build_upload
from health.probes.step_values import PLACEHOLDER, StepResponse, StepValues
from inventories.applications import ApplicationInstance, DeployedApplication
from playbooks.host.applications.stated_errors import parse_object
from topology.model.applications import HTTP_METHODS, Probe, ProbeStep, UploadFormat

RunOnHost = Callable[[str, Sequence[str], str, float], str]
"""Takes a host name, argv, stdin and a timeout in seconds; runs the command as root and returns its stdout.

It raises NoAnswer if the command fails, or NotReached if the command was certainly not started.
"""
EXEC_COMMAND = ("/usr/local/sbin/govcloud-application", "exec")
CACHE_COMMAND = (EXEC_COMMAND[0], "cache")
CACHE_UNAVAILABLE = Text("the cache is unavailable", "缓存不可用")
CACHE_PROBLEMS = {
    "missing": Text("the cache has no such key", "缓存中没有该键"),
    "denied": Text("the cache's password is wrong or missing", "缓存的密码错误或缺失"),
    "not-text": Text(
        "the cached value is not a short text; read it with a `command` step",
        "缓存的值不是短文本；请改用 `command` 步骤读取",
    ),
}
SSH_ALLOWANCE_S = 10.0
"""Time to log in to a host, in addition to the timeout of the command itself."""
MULTIPART = "multipart/form-data"


class CommandFailed(NoAnswer):
    """A probe command failed on a host. The message omits the command's output, so it is safe to print."""

    code = "probe-command-failed"


class StepSender:
    """Sends the steps of one application's probe. It has no mutable state."""

    def __init__(
        self, application: DeployedApplication, credentials: ProbeCredentials, run_on_host: RunOnHost | None
    ) -> None:
        self._application, self._credentials, self._run_on_host = application, credentials, run_on_host
        self._probe = application.probe or Probe()
        self._tls = create_application_tls_context(credentials.ca_certificate) if application.tls else None

    def find_target(self, instance: ApplicationInstance) -> HttpTarget:
        """Return where HTTP requests for an instance go. Raises NotReached if the application has no port."""
        application = self._application
        if application.port is None or not instance.address:
            raise _unsupported_error(Text("the application has no port", "该应用没有端口"))
        return HttpTarget(instance.address, application.port, application.dns_name, self._tls)

    def send_step(
        self,
        instance: ApplicationInstance,
        step: ProbeStep,
        values: StepValues,
        cookies: Mapping[str, str],
        timeouts: RequestTimeouts,
        *,
        writes: bool,
    ) -> StepResponse:
        """Send a step and return its response. Raises NotReached if it was not sent, and otherwise NoAnswer."""
        if step.sql is not None:
            database = next(iter(self._application.databases.values()), None)
            if database is None:
                raise _unsupported_error(Text("the application has no database", "该应用没有数据库"))
            logins = list_proxy_logins(database, instance.site)
            return run_statement(logins, self._credentials, values.bind_sql(step.sql), timeouts, writes=writes)
        if step.command is not None:
            if not self._application.is_managed:
                raise _unsupported_error(Text("the application is self-managed", "该应用由部门自行管理"))
            argv = [values.fill_text(word) for word in step.command]
            output = self._call_host(instance, EXEC_COMMAND, {"argv": argv}, timeouts)
            return StepResponse(200, output, output)
        if step.cache is not None:
            key = values.fill_text(step.cache)
            result = parse_object(self._call_host(instance, CACHE_COMMAND, {"key": key}, timeouts))
            if not isinstance(value := result.get("value"), str):
                raise CommandFailed(CACHE_PROBLEMS.get(str(result.get("problem")), CACHE_UNAVAILABLE))
            return StepResponse(200, value, value)
        return send_request(self.find_target(instance), self._build_request(step, values, cookies), timeouts)

    def _build_request(self, step: ProbeStep, values: StepValues, cookies: Mapping[str, str]) -> HttpRequest:
        method = next(method for method in HTTP_METHODS if getattr(step, method) is not None)
        body, content_type = _encode_body(step, values)
        headers = {"User-Agent": "govcloud-probe", "Accept": "*/*"}
        if body is not None:
            headers["Content-Type"] = content_type
        if cookies:
            headers["Cookie"] = "; ".join(f"{name}={value}" for name, value in cookies.items())
        # A header for all steps, such as `Authorization: Bearer {token}`, is left out until its value has been kept.
        pending = values.declared.difference(values.known, self._application.secret_names)
        shared = {
            name: text for name, text in self._probe.headers.items() if pending.isdisjoint(PLACEHOLDER.findall(text))
        }
        for name, text in (*shared.items(), *step.headers.items()):
            headers = {other: value for other, value in headers.items() if other.lower() != name.lower()}
            lacks_boundary = text == MULTIPART and content_type.startswith(MULTIPART)
            headers[name] = content_type if lacks_boundary else values.fill_header(text)
        return HttpRequest(method.upper(), values.fill_path(getattr(step, method)), headers, body)

    def _call_host(
        self,
        instance: ApplicationInstance,
        command: Sequence[str],
        request: Mapping[str, object],
        timeouts: RequestTimeouts,
    ) -> str:
        if self._run_on_host is None:
            raise _unsupported_error(Text("this command has no SSH access to the hosts", "本命令无法通过 SSH 访问主机"))
        if self._application.port:
            # SSH takes several seconds to give up on a host that is cut off, which a drill would count as an outage.
            try:
                open_tcp_connection(instance.address, self._application.port, timeouts.connect_s).close()
            except NotReached as error:
                if not error.is_refused:
                    raise
        # The arguments can hold secrets, so they travel on stdin and not on the command lines of ssh and sudo.
        stdin = json.dumps({**request, "timeout": round(timeouts.total_s)})
        try:
            return self._run_on_host(instance.name, command, stdin, timeouts.total_s + SSH_ALLOWANCE_S)
        except NotReached, CommandFailed:
            raise
        except NoAnswer:  # its message may quote the command's output
            raise CommandFailed(
                Text("the command failed, or its host did not answer", "命令执行失败，或其主机没有应答")
            ) from None


def _encode_body(step: ProbeStep, values: StepValues) -> tuple[bytes | None, str]:
    if step.json_body is not None:
        return json.dumps(values.fill_json(step.json_body)).encode(), "application/json"
    fields = {name: values.fill_bytes(text) for name, text in step.form.items()}
    if step.files or (fields and MULTIPART in step.headers.values()):
        files = {
            name: (
                values.fill_header(file.name),
                _fill_upload(file.format, file.content, values),
                file.type or MEDIA_TYPES[file.format],
            )
            for name, file in step.files.items()
        }
        return encode_multipart_formdata([*fields.items(), *files.items()])
    if fields:
        return urlencode(fields, encoding=values.encoding).encode(), "application/x-www-form-urlencoded"
    body = None if step.body is None else _fill_upload(step.body_format, step.body, values)
    return body, MEDIA_TYPES["png" if step.body_format == "png" else "binary"]


def _fill_upload(file_format: UploadFormat, template: str, values: StepValues) -> bytes:
    encoded = replace(values, encoding="utf-8") if file_format == "png" else values
    return build_upload(file_format, encoded.fill_bytes(template))


def _unsupported_error(reason: Text) -> NotReached:
    return NotReached(
        Text(f"the probe step cannot run, because {reason.en}", f"无法执行该探测步骤：{reason.zh}"),
        code="probe-step-unsupported",
    )
