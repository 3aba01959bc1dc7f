"""Parsing of HAProxy's statistics page."""

import pytest

from govcloud.parallel import NoAnswer
from health.probes.proxy import parse_proxy_stats

PAGE = """\
# pxname,svname,qcur,status,weight,
status,FRONTEND,,OPEN,,
db-write,FRONTEND,,OPEN,,
db-write,db-a-1,0,MAINT,1,
db-write,db-b-1,0,UP 1/2,1,
db-write,db-c-1,0,DOWN,1,
db-write,BACKEND,0,UP,1,
db-read,db-a-1,0,UP,1,
db-read,db-b-1,0,no check,1,
db-read,BACKEND,0,UP,1,
"""


def test_statistics_list_only_servers_that_are_up() -> None:
    """Servers that are down or in maintenance, and summary rows, are left out."""
    assert parse_proxy_stats(PAGE).backends == {"db-write": ("db-b-1",), "db-read": ("db-a-1",)}


@pytest.mark.parametrize("text", ["", "<html>no</html>\n<p>\n"])
def test_other_page_raises_no_answer(text: str) -> None:
    """Such a page says nothing about where the proxy routes."""
    with pytest.raises(NoAnswer) as caught:
        parse_proxy_stats(text)
    assert caught.value.code == "proxy-stats-invalid"
