"""Recording without a lab. tests/lab/test_usage.py records from a real OpenStack."""

import threading
import time
from functools import partial
from http.server import HTTPServer, SimpleHTTPRequestHandler
from pathlib import Path

import pytest

from govcloud.errors import OutsideFailed
from govcloud.parallel import Unknown
from health.probes import exporter
from operations.usage.readings import MeteredResource
from operations.usage.record import _read_storage, record_usage
from operations.usage.store import open_usage_store
from playbooks.host.database.patroni_limits import DatabaseRole, DatabaseUsage, format_metrics
from tests.operations.usage.county import build_county, record_servers


def test_database_size_is_billed_to_the_application_department(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The metrics come from the hosts' own code. One host is down, and one database is not reported."""
    sizes = format_metrics([DatabaseUsage(DatabaseRole("health_desk_db", True, 1, None, {}), 5 << 30, None)])
    (tmp_path / "metrics").write_text(f"{sizes}node_time_seconds {time.time()}\n")
    service = {"kind": "postgresql", "department": "roads", "placement": {"east": 2}}
    cloud = build_county({"services.db": service, "departments.health.applications.desk.needs.db.database": "db"})
    hosts = {str(n): MeteredResource(f"db-east-{n}", "roads", "east", {}, address=f"127.0.0.{n}") for n in (1, 2)}
    with HTTPServer(("127.0.0.2", 0), partial(SimpleHTTPRequestHandler, directory=tmp_path)) as server:
        monkeypatch.setattr(exporter, "PORT", server.server_port)
        threading.Thread(target=server.handle_request, daemon=True).start()
        found = _read_storage(cloud, hosts, {})

    (database,) = found["db:health_desk_db"].resources.values()
    assert (database.department, database.amounts) == ("health", {"database_gb_month": 5120})
    assert isinstance(found["db:roads_desk_db"], Unknown)


def test_clock_that_went_back_records_nothing(tmp_path: Path) -> None:
    """The same hour would otherwise be billed twice."""
    with open_usage_store(tmp_path / "usage" / "county.sqlite", for_recording=True) as store:
        record_servers(store, int(time.time()) + 3600)

    with pytest.raises(OutsideFailed, match="behind the last reading"):
        record_usage(build_county(), {"GOVCLOUD_HOME": str(tmp_path)})
