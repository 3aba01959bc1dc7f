"""Deduplicates stack errors into one message per site and cause."""

from collections.abc import Iterable, Iterator

from govcloud.errors import GateRefused, GovcloudError, InputInvalid, SiteUnreachable
from govcloud.text import Text


def deduplicate_errors(failed: Iterable[tuple[str, GovcloudError]]) -> Iterator[GovcloudError]:
    """Yield each distinct error among (site, error) pairs once, with the number of affected stacks if above one.

    An error in an input file is reported once for all sites. No count is added to a GateRefused error that several
    stacks share, because its message already names them.
    """
    refusals: set[int] = set()
    groups: dict[tuple[str, str], list[tuple[str, GovcloudError]]] = {}
    for site, error in failed:
        if id(error) in refusals:
            continue
        if isinstance(error, GateRefused):
            refusals.add(id(error))
        groups.setdefault((_error_location(site, error), error.what.en), []).append((site, error))
    for (location, _), group in groups.items():
        yield _combine_errors(location, [site for site, _ in group], group[0][1])


def _error_location(site: str, error: GovcloudError) -> str:
    """Return the location of an error: the file if it is an input error, otherwise the site."""
    return error.where if isinstance(error, InputInvalid) and error.where else site


def _combine_errors(location: str, stacks: list[str], error: GovcloudError) -> GovcloudError:
    """Merge identical errors of several stacks into one error. `stacks` holds the site of each affected stack."""
    if len(stacks) == len(set(stacks)) or isinstance(error, SiteUnreachable):
        return error
    what = Text(f"{error.what.en} ({len(stacks)} stacks)", f"{error.what.zh}（共 {len(stacks)} 个堆栈）")
    return type(error)(what, code=error.code, where=location, fix=error.fix)
