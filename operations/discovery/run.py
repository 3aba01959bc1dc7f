"""Reads the sites, compares them with the estate file, and adds the new servers to the topology."""

import stat
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

from govcloud.errors import GovcloudError, OutcomeUnknown, WrongUsage
from govcloud.files import write_atomically
from govcloud.parallel import BackgroundCalls
from govcloud.text import Text
from operations.discovery.listings import SiteListings, list_site
from topology.derived.estate import LISTINGS, SiteEstate, estate_path, read_estate, write_estate
from topology.editing.add_application import hold_folder_lock
from topology.editing.estate_draft import add_new_servers, start_draft
from topology.language.source import read_sources
from topology.load import load_cloud

PAGE_TIMEOUT_S = 60
"""The least timeout of a request. A page of 1,000 servers takes Nova much longer than the usual limit."""


class EstateChange(NamedTuple):
    """A resource that `appeared`, `changed` or `vanished`. `fields` has the old and new value of each changed field."""

    site: str
    listing: str
    id: str
    name: str
    change: str
    fields: dict[str, tuple[Any, Any]]


@dataclass(frozen=True)
class DiscoveryReport:
    """The result of `govcloud discover`. `added` names the new applications; `messages` are the unknown listings."""

    path: Path
    sites: Mapping[str, SiteEstate]
    changes: tuple[EstateChange, ...]
    added: tuple[str, ...]
    messages: tuple[GovcloudError, ...]

    @property
    def exit_code(self) -> int:
        return OutcomeUnknown.exit_code if self.messages else 0

    def count(self, site: str, listing: str) -> int | None:
        """Return the size of a listing, or None if it is unknown."""
        return None if listing in self.sites[site].unknown else len(getattr(self.sites[site], listing))

    def document(self) -> dict[str, Any]:
        return {
            "ok": not self.exit_code,
            "exit_code": self.exit_code,
            "topology": str(self.path),
            "estate": str(estate_path(self.path)),
            "sites": {
                site: {"counts": {name: self.count(site, name) for name in LISTINGS}, "unknown": dict(found.unknown)}
                for site, found in self.sites.items()
            },
            "changes": [change._asdict() for change in self.changes],
            "added": list(self.added),
        }


def discover(path: Path, given: Mapping[str, str], note: Callable[[Text], None]) -> DiscoveryReport:
    """Read the `given` sites, or all of the topology's, and write the topology and the estate file.

    `given` maps site names to clouds.yaml entries, which may be empty. If `path` does not exist, a draft is created.
    """
    is_new, folder = not path.exists(), path if path.is_dir() else path.parent
    folder.stat()  # a mistyped folder must fail before the sites are read
    entries = _choose_sites(path, given, is_new=is_new)
    listed = _list_sites(entries, note, is_new=is_new)
    # Both files are read only now, so that what the operator edited in the meantime is kept.
    with hold_folder_lock(folder):
        before = {} if is_new else read_estate(path)
        found = {site: _merge(before.get(site), listed[site]) for site in entries}
        if path.exists():
            sources = read_sources(path)
        else:
            sources = (start_draft(path, {site: (entries[site][0], found[site], listed[site].free) for site in found}),)
        addition = add_new_servers(path, sources, before, found)
        # The estate file records which servers were offered, so it comes last: an interruption must not hide any.
        for source in addition.sources:
            target = source.path.resolve()
            if not target.exists() or source not in sources:
                mode = stat.S_IMODE(target.stat().st_mode) if target.exists() else 0o644
                write_atomically(target, source.content, mode)
        write_estate(path, {site: one for site, one in {**before, **found}.items() if site in addition.sites})
    changes = (change for site in found if site in before for change in _compare(site, before[site], found[site]))
    messages = (error for site in found for error in _explain_unknown(site, listed[site].unknown))
    return DiscoveryReport(path, found, tuple(changes), addition.applications, tuple(messages))


def _choose_sites(path: Path, given: Mapping[str, str], *, is_new: bool) -> dict[str, tuple[str, int]]:
    """Return the clouds.yaml entry and the request timeout of each site to read."""
    if is_new and given:
        return {site: (entry or site, PAGE_TIMEOUT_S) for site, entry in given.items()}
    if is_new:
        what = Text("the topology does not exist yet, and no site was given", "拓扑尚不存在，且未指定数据中心")
        fix = Text("pass --site NAME=ENTRY for each site", "请为每个中心给出 --site 名称=条目")
        raise WrongUsage(what, code="discovery-sites-invalid", where=str(path), fix=fix)
    sites = load_cloud(path).sites
    for name, entry in given.items():
        if name not in sites or entry not in {"", sites[name].openstack}:
            shown = f"{name}={entry}".rstrip("=")
            what = Text(f"the topology has no site {shown}", f"拓扑中没有数据中心 {shown}")
            fix = Text("add or change the site under `sites` first", "请先在 `sites` 下添加或修改该中心")
            raise WrongUsage(what, code="discovery-sites-invalid", where=str(path), fix=fix)
    return {name: (sites[name].openstack, max(PAGE_TIMEOUT_S, sites[name].limits.api)) for name in given or sites}


def _list_sites(
    entries: Mapping[str, tuple[str, int]], note: Callable[[Text], None], *, is_new: bool
) -> dict[str, SiteListings]:
    note(Text(f"reading {', '.join(entries)}", f"正在读取 {'、'.join(entries)}"))
    calls = BackgroundCalls({site: partial(list_site, site, *entries[site], with_capacity=is_new) for site in entries})
    listed = {}
    for site, result in iter(partial(calls.take_next, None), None):
        if isinstance(result, SiteListings):
            listed[site] = result
            note(Text(f"{site}: done", f"{site}：已完成"))
        elif not isinstance(result, GovcloudError):
            raise result
        elif is_new:  # a draft with a mistyped entry would have to be corrected by hand
            result.where = result.where or site
            raise result
        else:
            listed[site] = SiteListings(unknown=dict.fromkeys(LISTINGS, result.what))
    return listed


def _merge(before: SiteEstate | None, listed: SiteListings) -> SiteEstate:
    """Return a site's estate without govcloud's own resources. Only a complete listing can remove a record."""
    records = {
        name: {**(getattr(before, name) if before and name in listed.unknown else {}), **listed.records[name]}
        for name in LISTINGS
    }
    managed = {key for key, project in records["projects"].items() if project.managed}
    for name in ("networks", "subnets", "servers", "volumes"):
        records[name] = {key: one for key, one in records[name].items() if one.project not in managed}
    servers = records["servers"].keys()
    records["ports"] = {key: one for key, one in records["ports"].items() if one.server in servers}
    records["groups"] = {key: one for key, one in records["groups"].items() if not servers.isdisjoint(one.members)}
    records["backups"] = {key: at for key, at in records["backups"].items() if key in records["volumes"]}
    unknown = {name: reason.en for name, reason in listed.unknown.items()}
    return SiteEstate(read_at=datetime.now(UTC).replace(microsecond=0), unknown=unknown, **records)


def _compare(site: str, before: SiteEstate, after: SiteEstate) -> Iterator[EstateChange]:
    for listing in LISTINGS:
        if listing == "backups":  # they change every day
            continue
        old, new = getattr(before, listing), getattr(after, listing)
        for key in sorted(key for key in old.keys() | new.keys() if old.get(key) != new.get(key)):
            was = old[key].model_dump(mode="json") if key in old else {}
            now = new[key].model_dump(mode="json") if key in new else {}
            fields = {name: (was[name], now[name]) for name in was if now and was[name] != now[name]}
            shown = now or was
            name = shown.get("name") or shown.get("cidr") or " ".join(shown.get("addresses", ()))
            change = "changed" if fields else "appeared" if now else "vanished"
            yield EstateChange(site, listing, key, name, change, fields)


def _explain_unknown(site: str, unknown: Mapping[str, Text]) -> Iterator[GovcloudError]:
    fix = Text("earlier results were kept; remove the cause and run it again", "先前的结果已保留；请排除原因后重新执行")
    for reason in dict.fromkeys(unknown.values()):
        names = ", ".join(name for name in unknown if unknown[name] == reason)
        what = Text(f"unknown {names}: {reason.en}", f"{names} 未知：{reason.zh}")
        yield OutcomeUnknown(what, code="site-listing-incomplete", where=site, fix=fix)
