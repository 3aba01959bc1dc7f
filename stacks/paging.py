"""Reads all pages of an OpenStack listing without following the address in its paging links.

Behind a TLS proxy or NAT, a service builds its links from the scheme and host that it sees itself. A request to such a
link would send the token unencrypted or to another host, so only the link's query is used.
"""

from collections.abc import Callable, Iterator, Mapping
from typing import Any
from urllib.parse import parse_qs, urlsplit

from govcloud.errors import OutsideFailed
from govcloud.text import Text

Query = Mapping[str, Any]
"""The query parameters of a listing request. A list value becomes a repeated parameter."""
MAX_PAGES = 1000


def list_all_pages(get_page: Callable[[Query], Any], key: str, query: Query | None = None) -> Iterator[Any]:
    """Yield the objects under `key` from every page of an OpenStack listing. `get_page` fetches one page by query.

    Raises OutsideFailed if pagination never ends, so that a partial list is never mistaken for a complete one.
    """
    current = dict(query or {})
    for _ in range(MAX_PAGES):
        page = get_page(current)
        yield from page[key]
        link = _find_next_link(page, key)
        if not link:
            return
        following = {**(query or {}), **parse_qs(urlsplit(link).query, keep_blank_values=True)}
        if following == current:
            break
        current = following
    raise OutsideFailed(
        Text(
            f"the site's API keeps returning a next page when listing {key}",
            f"列出 {key} 时，该数据中心的 API 不断返回下一页",
        ),
        code="site-listing-endless",
        fix=Text(
            "check that the proxy in front of the API forwards query parameters",
            "请检查 API 前端的代理是否转发查询参数",
        ),
    )


def _find_next_link(page: Mapping[str, Any], key: str) -> str:
    """Return the link to the next page, or "". Nova, Neutron and Cinder use one format, Keystone and Glance others."""
    links = [link["href"] for link in page.get(f"{key}_links") or () if link["rel"] == "next"]
    return str(links[0] if links else (page.get("links") or {}).get("next") or page.get("next") or "")
