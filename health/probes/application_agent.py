"""Reads the state of a managed application's instance from its agent."""

import json
import re
from dataclasses import dataclass
from enum import StrEnum

from govcloud.parallel import NoAnswer
from govcloud.text import Text, make_printable
from health.probes.http_client import RequestTimeouts
from health.probes.step_http import HttpRequest, HttpTarget, send_request
from topology.derived.applications import HEALTH_PORT

MAX_REASON_CHARACTERS = 200
JOB_NAME = re.compile(r"[a-z][a-z0-9-]{0,62}")


class InstanceState(StrEnum):
    """The state of an application instance. STANDBY is a healthy `run: one` instance that does not hold the lease."""

    READY = "ready"
    STANDBY = "standby"
    STARTING = "starting"
    FAILED = "failed"


@dataclass(frozen=True)
class JobRun:
    """The last run of a scheduled job. `started`, and `missed` for a later run that no host started, are ISO times."""

    name: str
    started: str
    has_succeeded: bool
    missed: str = ""


@dataclass(frozen=True)
class InstanceReading:
    """The state of one instance, the reason for it, and the last finished run of each job."""

    state: InstanceState
    reason: str = ""
    jobs: tuple[JobRun, ...] = ()


def read_agent(address: str, timeouts: RequestTimeouts) -> InstanceReading:
    """Query the application agent at an address and return its instance's state. Raises NoAnswer."""
    response = send_request(HttpTarget(address, HEALTH_PORT, address), HttpRequest("GET", "/health"), timeouts)
    try:
        document = json.loads(response.text)
        jobs = tuple(
            JobRun(name, _format_field(job["last_run"]), job["ok"] is True, _format_field(job.get("missed")))
            for name, job in (document.get("jobs") or {}).items()
            if JOB_NAME.fullmatch(name) and job["ok"] is not None
        )
        return InstanceReading(InstanceState(document["state"]), _format_field(document.get("reason")), jobs)
    except ValueError, LookupError, TypeError, AttributeError, RecursionError:
        raise NoAnswer(
            Text(
                f"the agent's response (HTTP {response.status}) is not a health report",
                f"代理程序的响应（HTTP {response.status}）不是健康报告",
            ),
            code="probe-response-not-json",
        ) from None


def _format_field(value: object) -> str:
    return make_printable(str(value or ""), MAX_REASON_CHARACTERS)


def describe_instance_state(reading: InstanceReading) -> Text:
    """Describe an instance that is not in the expected state."""
    state = f"{reading.state} ({reading.reason})" if reading.reason else reading.state
    return Text(f"the instance's state is {state}", f"实例状态为 {state}")
