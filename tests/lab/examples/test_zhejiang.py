"""A slice of Zhejiang: the portal, both of its databases and five offices."""

import pytest

from tests.lab.examples.profiles import open_example

pytestmark = [pytest.mark.lab, pytest.mark.city, pytest.mark.timeout(1800)]


@pytest.fixture(scope="module")
def city():
    with open_example("zhejiang") as opened:
        yield opened


def test_site_loss_loses_nothing_that_the_portal_accepted(city):
    """Cases and payments belong to different departments, and both leave the lost site."""
    site = city.find_primary("cases").site

    report = city.run_drill("site-network-loss", "--service", "cases", "--site", site)

    assert report["ledger"]["acknowledged"] > 0
    assert report["ledger"]["lost"] == 0
    assert site not in {city.find_primary(service).site for service in ("cases", "payments")}
