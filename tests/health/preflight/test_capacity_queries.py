"""Cinder pools are counted as Cinder's capacity filter counts them."""

from typing import Any

import pytest

from health.preflight.queries import parse_cinder_pool

THICK = {"total_capacity_gb": 100, "free_capacity_gb": 90, "allocated_capacity_gb": 10}
THIN = {**THICK, "thin_provisioning_support": True, "provisioned_capacity_gb": 300}


@pytest.mark.parametrize(
    ("capabilities", "free_gb"),
    [
        (THICK, 90),
        ({**THICK, "reserved_percentage": 20}, 70),
        ({**THICK, "free_capacity_gb": 40}, 40),
        (THIN, 1700),
        ({**THIN, "max_over_subscription_ratio": "4.0", "reserved_percentage": 10}, 60),
        ({**THIN, "max_over_subscription_ratio": 2}, 0),
        ({**THIN, "max_over_subscription_ratio": "auto", "free_capacity_gb": 1}, 100),
        ({**THICK, "free_capacity_gb": "infinite"}, None),
        ({**THICK, "total_capacity_gb": "unknown"}, None),
        ({**THICK, "total_capacity_gb": "unknown", "reserved_percentage": 5}, 0),
    ],
)
def test_pool_offers_the_space_that_the_scheduler_would_give(
    capabilities: dict[str, Any], free_gb: float | None
) -> None:
    """None means that Cinder accepts a volume of any size."""
    assert parse_cinder_pool("pool", capabilities).free_gb == free_gb
