"""Finds sharp cuts in servers, connection limits, storage limits, quotas and capacity, and undeclared size limits."""

from collections.abc import Iterable, Iterator

from govcloud.text import Text
from topology.changes.change import Harm, TopologyChange, is_sharp_cut, pair_entries
from topology.changes.rules import SHARP_CUT, UNLIMITED_STORAGE
from topology.derived.applications import list_applications
from topology.derived.protection import list_data_needs
from topology.derived.size_limits import compute_size_limit_gb
from topology.diagnostics.rules import Path
from topology.model import Capacity, Quota, Strict


def find_sharp_cuts(change: TopologyChange) -> Iterator[Harm]:
    """Yield a warning for each flavor, limit, quota or capacity that a topology change cuts by half or more.

    Disks cannot shrink at all, which another rule reports.
    """
    for pair in change.workloads:
        for key in ("vcpus", "ram_gb") if pair.keeps_servers else ():
            was, now = getattr(pair.old.spec.flavor, key), getattr(pair.new.spec.flavor, key)
            if is_sharp_cut(was, now):
                yield _describe_cut(pair.new.name, pair.locate("flavor", key), key, was, now)
    for name, old_service, new_service in change.pair_services():
        yield from _compare_keys(name, ("services", name), old_service, new_service, ["connections"])
    for old, new in change.pair_applications():
        for key, old_need, new_need in pair_entries(old.spec.needs, new.spec.needs):
            owner, path = f"{new.current_name} ({key})", (*new.path, "needs", key)
            yield from _compare_keys(owner, path, old_need, new_need, ["connections", "size_gb", "history_gb"])
    for name, old_owner, new_owner in pair_entries(change.before.departments, change.after.departments):
        shown, path = change.after.current_names.translate_department(name), ("departments", name, "quota")
        # A quota that no longer covers the declared servers is an error of its own.
        cuts = _compare_keys(shown, path, old_owner.quota, new_owner.quota, Quota.model_fields)
        yield from (cut._replace(rule=SHARP_CUT.as_note()) for cut in cuts)
    for name, old_site, new_site in change.pair_sites():
        path = ("sites", name, "capacity")
        yield from _compare_keys(name, path, old_site.capacity, new_site.capacity, Capacity.model_fields)


def _compare_keys(owner: str, path: Path, old: Strict, new: Strict, keys: Iterable[str]) -> Iterator[Harm]:
    for key in keys:
        was, now = getattr(old, key), getattr(new, key)
        if was is not None and now is not None and is_sharp_cut(was, now):
            yield _describe_cut(owner, (*path, key), key, was, now)


def _describe_cut(owner: str, path: Path, key: str, was: int, now: int) -> Harm:
    message = Text(f"the {key} of {owner} is cut from {was} to {now}", f"{owner} 的 {key} 由 {was} 削减为 {now}")
    return Harm(SHARP_CUT, path, message)


def find_unlimited_storage(change: TopologyChange) -> Iterator[Harm]:
    """Yield a warning for each database, bucket or folder that now relies on the default size limit.

    A new bucket or folder is named only in a store whose other accounts have one.
    """
    had_limit = {
        (need.service, need.storage_name): need.spec.size_gb is not None
        for application in list_applications(change.before)
        for need in list_data_needs(application)
    }
    needs = [(one, need) for one in list_applications(change.after) for need in list_data_needs(one)]
    users: dict[str | None, set[str]] = {}
    for application, need in needs:
        if need.spec.database or need.spec.size_gb:
            users.setdefault(need.service, set()).add(application.name)
    advice = Text("set `size_gb` in this `needs` entry", "请在该需求中设置 `size_gb`")
    for application, need in needs:
        key, name, service = (need.service, need.storage_name), application.current_name, need.service
        is_shared = any(other != application.name for other in users.get(service, ()))
        if need.spec.size_gb is None and had_limit.get(key, is_shared):
            limit = compute_size_limit_gb(change.after, need)
            message = Text(
                f"{name} ({need.key}) has no size_gb, so it gets the default limit of {limit:,} GiB in {service}",
                f"{name}（{need.key}）未设置 size_gb，因此在 {service} 中采用默认上限 {limit:,} GiB",
            )
            rule = UNLIMITED_STORAGE.as_note(when=key not in had_limit)
            yield Harm(rule, (*application.path, "needs", need.key), message, advice)
