"""The gate's judgement of changes to network flows and external systems."""

import pytest

from tests.topology.change_rules.prefecture import name_findings, review_edits

FLOW = {"source": "county", "target": "land-maps", "ports": [443, "8000-8010"]}
WIDER, LOST = "T726 network_flows.maps", "T707 network_flows.maps"


def build_edits(flows, networks=("192.0.2.0/25",)):
    return {"external_systems": {"county": {"networks": list(networks)}}, "network_flows": flows}


@pytest.mark.parametrize(
    ("edits", "expected"),
    [
        (build_edits({}), [LOST]),
        (build_edits({"maps": FLOW | {"ports": [443, "8000-8009"]}}), [LOST]),
        (build_edits({"maps": FLOW | {"ports": [443, "8000-8011"]}}), [WIDER]),
        (build_edits({"maps": FLOW | {"protocol": "udp"}}), [LOST, WIDER]),
        (build_edits({"maps": FLOW | {"target": "land"}}), [WIDER]),
        (build_edits({"maps": FLOW}, ["192.0.2.0/24"]), [WIDER]),
        (build_edits({"maps": FLOW}, ["192.0.2.0/26"]), [LOST]),
        (build_edits({"maps": FLOW}, ["192.0.2.0/26", "192.0.2.64/26"]), []),
        (build_edits({"web": FLOW | {"ports": [443]}, "api": FLOW | {"ports": ["8000-8005", "8006-8010"]}}), []),
        (build_edits({"maps": FLOW, "tenant": FLOW | {"source": "tax"}}), []),
        (
            build_edits({"maps": FLOW, "tenant": FLOW | {"source": "land-deeds"}}),
            ["T706 departments.land.applications.deeds"],
        ),
    ],
)
def test_change_is_judged_by_what_it_opens_and_closes(tmp_path, edits, expected) -> None:
    """Renaming or splitting a flow is harmless. A new source application moves to fixed addresses."""
    assert sorted(name_findings(review_edits(tmp_path, edits, build_edits({"maps": FLOW})))) == expected
