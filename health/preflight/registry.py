"""All preflight checks, ordered so that fixing the earlier ones first saves the most time."""

from health.preflight.check import PreflightCheck
from health.preflight.checks.capacity import CAPACITY_CHECKS
from health.preflight.checks.images import IMAGE_CHECKS
from health.preflight.checks.login import LOGIN_CHECKS
from health.preflight.checks.network import NETWORK_CHECKS, RANGES_CHECK
from health.preflight.checks.operator_access import ACCESS_CHECKS, FORWARDING_CHECK
from health.preflight.checks.security_groups import SECURITY_GROUP_CHECK
from health.preflight.checks.site_settings import SETTINGS_CHECK

CHECKS: tuple[PreflightCheck, ...] = (
    *LOGIN_CHECKS,
    *NETWORK_CHECKS,
    *CAPACITY_CHECKS,
    *IMAGE_CHECKS,
    *ACCESS_CHECKS,
    SECURITY_GROUP_CHECK,
    SETTINGS_CHECK,
)
QUICK_CHECKS = tuple(
    sorted((*(check for check in CHECKS if check.quick), RANGES_CHECK, FORWARDING_CHECK), key=lambda check: check.id)
)
"""The checks that every deployment runs before it creates resources."""
