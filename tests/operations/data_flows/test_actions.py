"""The cut-over window of a wave."""

from datetime import datetime

import pytest

from govcloud.errors import GateRefused
from operations.data_flows.actions import measure_open_window
from tests.topology.flow_town import build_flow_topology
from topology.model import Cloud


def test_window_is_in_the_clouds_time_zone():
    """It may also reach past midnight."""
    wave = {"databases": {"one": "province/db"}, "schedule": "Sat 22:00", "window": "4h"}
    cloud = Cloud.model_validate(build_flow_topology() | {"time_zone": "Asia/Shanghai", "waves": {"a": wave}})

    assert measure_open_window(cloud, "a", datetime.fromisoformat("2027-01-03T01:00+08:00")) == 3600
    for closed in ("2027-01-02T21:59+08:00", "2027-01-03T02:01+08:00"):
        with pytest.raises(GateRefused):
            measure_open_window(cloud, "a", datetime.fromisoformat(closed))
