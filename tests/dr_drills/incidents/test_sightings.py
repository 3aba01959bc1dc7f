"""The first sighting of an outage is kept until the service is seen to work."""

import pytest

from dr_drills.incidents import sightings
from govcloud.home import get_state_directory
from topology.planning.cluster_state import Tristate


@pytest.mark.parametrize("content", ["{}", "[", "[1]", '{"db": null}'])
def test_first_sighting_stays_until_the_service_works(tmp_path, monkeypatch, content):
    """A damaged file counts as empty."""
    home = get_state_directory("town", {"GOVCLOUD_HOME": str(tmp_path)})
    home.folder.mkdir(parents=True)
    (home.folder / sightings.SIGHTINGS_FILE).write_text(content, encoding="utf-8")
    seen = []
    for now, served in enumerate(("unknown", "no", "no", "unknown", "yes", "no")):
        monkeypatch.setattr(sightings.time, "time", lambda now=now: float(now))
        seen.append(sightings.record_sightings(home, {"db": Tristate(served)}).get("db"))

    assert seen == [None, 1, 1, 1, None, 5]
