"""Health rules and smoke tests for the departments' applications."""

from __future__ import annotations

from health.service_checks import ServiceChecks

KIND = ServiceChecks((), ())
