"""All preflight checks, ordered so that fixing the earlier ones first saves the most time."""

from __future__ import annotations

from health.preflight.check import Check
from health.preflight.rows.entry import ENTRY_CHECKS
from health.preflight.rows.images import IMAGE_CHECKS
from health.preflight.rows.network import NETWORK_CHECKS, RANGES_CHECK
from health.preflight.rows.room import ROOM_CHECKS
from health.preflight.rows.ways import WAY_CHECKS

CHECKS: tuple[Check, ...] = (*ENTRY_CHECKS, *NETWORK_CHECKS, *ROOM_CHECKS, *IMAGE_CHECKS, *WAY_CHECKS)
QUICK = tuple(sorted((*(check for check in CHECKS if check.quick), RANGES_CHECK), key=lambda check: check.id))
"""The checks that every deployment runs before it creates resources."""
