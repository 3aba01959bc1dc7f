"""Derives how often each tier must have its failure drills repeated."""

from topology.model import Tier

DEFAULT_INTERVAL_DAYS = {1: 365, 2: 365, 3: 180, 4: 180, 5: 90, 6: 90}
"""The default of a tier's `rehearse_every`, by GB/T 20988 level. These are govcloud's values, not the standard's."""


def get_rehearsal_interval_s(tier: Tier | None) -> int:
    """Return how long a passed drill stays valid for a tier, in seconds; without a tier, as for GB/T 20988 level 1."""
    if tier and tier.rehearse_every is not None:
        return tier.rehearse_every
    return DEFAULT_INTERVAL_DAYS[tier.gbt20988 if tier else 1] * 86400
