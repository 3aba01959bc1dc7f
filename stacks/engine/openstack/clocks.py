"""Decides whether an object's creation time matches an interrupted create, allowing for clock skew."""

from collections.abc import Mapping
from datetime import UTC, datetime
from email.utils import parsedate_to_datetime

from stacks.engine.provider import CreationWindow

SKEW_MARGIN_S = 60.0
"""The clock skew, in seconds, allowed when checking an object's creation time after the skew was measured.

It covers differences between a service's hosts and later adjustments of their clocks.
"""
UNKNOWN_SKEW_MARGIN_S = 300.0
"""Clock skew tolerance in seconds if the service's time is unknown. A larger skew would break Keystone tokens."""
SLOW_RESPONSE_S = 15.0
"""A response that takes more seconds than this is too slow to measure clock skew from its Date header."""


def measure_clock_skew(headers: Mapping[str, str], sent: float, received: float) -> float | None:
    """Return the seconds by which the server's clock is ahead of ours, or None if the response has no Date.

    Also returns None for a slow response, because its Date could have been set at any point during the request.
    """
    if received - sent > SLOW_RESPONSE_S:
        return None
    try:
        return parsedate_to_datetime(headers["date"]).timestamp() - received
    except KeyError, TypeError, ValueError:
        return None


def is_outside_window(window: CreationWindow, timestamp: str, clock_ahead: float | None) -> bool:
    """Return whether an object's creation timestamp is certainly outside the period of an interrupted create.

    Returns False if the timestamp is missing or invalid.
    """
    try:
        at = datetime.fromisoformat(timestamp)
    except ValueError:
        return False
    # OpenStack timestamps are UTC even when they have no time zone.
    moment = (at if at.tzinfo else at.replace(tzinfo=UTC)).timestamp() - (clock_ahead or 0.0)
    margin = UNKNOWN_SKEW_MARGIN_S if clock_ahead is None else SKEW_MARGIN_S
    return not window.since - margin <= moment <= window.until + margin
